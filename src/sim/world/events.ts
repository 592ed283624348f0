/** What happens in a world, for judges, paths and recordings. */
import type { NodeId } from '../../core/base/ids.ts';
import type { CommitResult, StorageOp } from '../../ports/storage.ts';
import type { HandledReply, HandledRequest } from '../../wire/client-messages.ts';
import type { Loss } from './history.ts';
import type { FrameFate } from '../runtime/network.ts';
import type { Host } from './world.ts';

/** Everything visible from outside. Bytes are lent for the call. */
export type SimEvent =
  /** A line of the transcript. */
  | { readonly type: 'said'; readonly text: string }
  /** Something that has just begun, such as a fault, ends after `ms`. */
  | { readonly type: 'lasts'; readonly ms: number }
  /** One frame between nodes, for `decodePeerFrame`. Simulated clients send no frames. */
  | {
      readonly type: 'frame';
      readonly from: NodeId;
      readonly to: NodeId;
      readonly frame: Uint8Array;
      readonly fate: FrameFate;
    }
  /** The disk ended a commit; `ops` are those of the write log. */
  | { readonly type: 'written'; readonly host: Host; readonly ops: readonly StorageOp[] }
  /** A node begins a commit; `ops` are its own, above the write log. */
  | { readonly type: 'committing'; readonly host: Host; readonly ops: readonly StorageOp[] }
  /** That commit has ended. */
  | {
      readonly type: 'committed';
      readonly host: Host;
      readonly ops: readonly StorageOp[];
      readonly result: CommitResult;
    }
  | { readonly type: 'asked'; readonly host: Host; readonly request: HandledRequest }
  | {
      readonly type: 'answered';
      readonly host: Host;
      readonly request: HandledRequest;
      readonly reply: HandledReply;
    }
  | { readonly type: 'started'; readonly host: Host }
  /** `buffered` changes were only in memory, and `unsynced` commits not yet synced. */
  | {
      readonly type: 'died';
      readonly host: Host;
      readonly buffered: number;
      readonly unsynced: number;
    }
  /** The nodes of a site are about to be lost for good, all at once. */
  | { readonly type: 'destroyed'; readonly nodes: readonly NodeId[] }
  | ({ readonly type: 'lost' } & Loss);

/** Hears every event with its virtual time. */
export type Observer = (event: SimEvent, atMs: number) => void;
