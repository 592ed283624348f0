/**
 * The messages between a node whose clients watch, the subscriber, and the owners of what they
 * watch (RULES W). They travel in a session, in which each side numbers its messages. A gap in the
 * numbers closes the session, so whatever is heard in one is complete and in order.
 */
import type { Key } from '../core/base/ids.ts';
import type { SortRange } from '../core/base/sort-range.ts';
import type { FailedReply, KeyedRecord, RequestId } from './peer-messages.ts';

/** Who has to answer a read that the owner coordinates, as for a get. */
export type ReadTerms = {
  readonly r?: number | undefined;
  readonly strict: boolean;
  /** Whether one owner may answer while the others are down (A13). */
  readonly degraded: boolean;
  readonly timeoutMs: number;
};

/** Each is answered with the owner's own records. */
export type WatchRead =
  | { readonly type: 'held'; readonly keys: readonly Key[] }
  /** The owner first merges what a get finds into its record. */
  | ({ readonly type: 'get'; readonly key: Key } & ReadTerms)
  /** The same for the next page of a range, whose rows are sent in ascending order. */
  | ({ readonly type: 'page'; readonly group: Key } & Omit<SortRange, 'reverse'> & ReadTerms);

export type WatchAnswer =
  | {
      readonly type: 'records';
      /** Perhaps only the first of those that were asked for. Empty bytes: there is no record. */
      readonly entries: readonly KeyedRecord[];
      readonly degraded: boolean;
      /** The `from` of the next page, if there is one. */
      readonly next?: string | undefined;
    }
  | FailedReply;

/** A topic is a key. That of a row with an empty sort key stands for all rows of its group. */
export type WatchAsk =
  | { readonly type: 'subscribe'; readonly topics: readonly Key[] }
  | { readonly type: 'unsubscribe'; readonly topics: readonly Key[] }
  /** Both sides send it each gossip round: it reveals a gap, and keeps the link in use (D1). */
  | { readonly type: 'renew' }
  | { readonly type: 'read'; readonly request: RequestId; readonly read: WatchRead };

/** `hash` is that of the new record, or NO_HASH if only dead values or a dead record were dropped. */
export type Notification = { readonly key: Key; readonly hash: bigint };

export type WatchTell =
  | { readonly type: 'changed'; readonly notifications: readonly Notification[] }
  /** `isFull`: the owner's disk takes no new values (A14). */
  | { readonly type: 'renew'; readonly isFull: boolean }
  /** The owner has given these partitions away, or lost records of them. */
  | { readonly type: 'lost'; readonly partitions: readonly number[] }
  | { readonly type: 'answer'; readonly request: RequestId; readonly answer: WatchAnswer };

type Numbered = { readonly session: number; readonly sequence: number };

export type Watching =
  | (Numbered & { readonly type: 'watch.ask'; readonly ask: WatchAsk })
  | (Numbered & { readonly type: 'watch.tell'; readonly tell: WatchTell })
  | { readonly type: 'watch.closed'; readonly session: number };
