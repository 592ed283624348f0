/** The messages of anti-entropy. */
import type { Key, NodeId } from '../core/base/ids.ts';
import type { KeyedHash, KeyedRecord, RequestId, Round } from './peer-messages.ts';

/** Anti-entropy (paper § 4.7): one side asks, the other answers from what it holds. */
export type TreeQuestion =
  | {
      readonly type: 'roots.ask';
      readonly request: RequestId;
      /** Of the asker's roots of all common partitions; absent if it wants all roots, as of now. */
      readonly digest?: Uint8Array;
    }
  | { readonly type: 'branches.ask'; readonly request: RequestId; readonly partition: number }
  | {
      readonly type: 'leaves.ask';
      readonly request: RequestId;
      readonly partition: number;
      readonly branch: number;
    }
  | {
      readonly type: 'records.ask';
      readonly request: RequestId;
      readonly partition: number;
      readonly leaves: readonly number[];
    }
  /** About a part of a large leaf (large-leaves.ts); needs the feature `groups`. */
  | {
      readonly type: 'span.ask';
      readonly request: RequestId;
      readonly partition: number;
      readonly leaf: number;
      /** Names of rows in storage; `until` is included. */
      readonly after?: Uint8Array | undefined;
      readonly until?: Uint8Array | undefined;
      /** The asker's hashes of the span, and of the entire leaf. */
      readonly hash: bigint;
      readonly whole: bigint;
    }
  | { readonly type: 'fetch'; readonly request: RequestId; readonly keys: readonly Key[] };

export type TreeAnswer =
  | {
      readonly type: 'roots';
      readonly request: RequestId;
      /** Partition, `complete` and root of each common partition; absent if all roots are equal. */
      readonly roots?: Uint8Array;
      /**
       * For a node that refills itself: 8 bytes for each that stand for register and history as
       * seen here.
       */
      readonly views?: Uint8Array;
      /** The sender is taking what it has missed, so the asker should catch up later (C11). */
      readonly goesFirst?: boolean;
    }
  | { readonly type: 'hashes'; readonly request: RequestId; readonly hashes: Uint8Array }
  | {
      readonly type: 'records';
      readonly request: RequestId;
      /** How many of the requested leaves the answer covers; the others did not fit. */
      readonly looked: number;
      readonly entries: readonly KeyedHash[];
      /** Whether this side holds all that it ever acknowledged (C7). */
      readonly complete: boolean;
      /** The leaf after those that it covers holds a large group, and has to be asked for in spans. */
      readonly isNextLarge?: boolean;
    }
  | {
      readonly type: 'span';
      readonly request: RequestId;
      readonly found: 'same leaf' | 'same span' | 'other rows';
      readonly complete: boolean;
      /** Empty unless it found other rows. */
      readonly entries: readonly KeyedHash[];
      /** The name up to which it has compared; absent at the end of the leaf. */
      readonly last?: Uint8Array | undefined;
    }
  | {
      readonly type: 'fetched';
      readonly request: RequestId;
      readonly round: Round;
      /** How many of the requested keys the answer covers; the others did not fit. */
      readonly looked: number;
      readonly entries: readonly KeyedRecord[];
    };

/** A demand to compare anew (RULES C11), and the answer once all differences are settled. */
export type CatchUpMessage =
  | {
      readonly type: 'catch-up.ask';
      readonly request: RequestId;
      readonly sources: readonly NodeId[];
      /** The receiver has to compare with all co-owners of its site, too. */
      readonly hasMissedWrites: boolean;
    }
  | { readonly type: 'catch-up.done'; readonly request: RequestId };
