/** How a client's requests reach a store: over a socket, or by a call in the same process. */
import type { Key, NodeId } from '../../core/base/ids.ts';
import type { FinalReply, HandledRequest, PartReply } from '../../wire/client-messages.ts';

/** How one try of a request ended. */
export type Ending =
  | { readonly type: 'replied'; readonly reply: FinalReply }
  /** This try gets no answer; another may. */
  | { readonly type: 'lost'; readonly reason: string }
  /** Too many requests wait for a node already. */
  | { readonly type: 'full'; readonly waiting: number }
  /** The transport was closed: no retry can succeed. */
  | { readonly type: 'closed' };

export type Call = {
  /** `unwanted`: the caller lost interest, so the node is not to blame for its silence. */
  cancel(why?: 'unwanted'): void;
  /** The nodes that the request was sent to. Absent if the transport has no other node to ask. */
  asked?(): readonly NodeId[];
};

export type Transport = {
  /**
   * Calls `build` at most once, when the request is about to be sent: until then nothing has left
   * this process. Calls `ended` once, perhaps within this call, unless cancelled first; a request
   * for many keys calls `part` with each answer before that. `key` is set for a get or put of one.
   * `silent` are nodes that still owe an answer to the same request, or have no disk space for it:
   * it waits for another one.
   */
  request(
    build: () => HandledRequest,
    ended: (ending: Ending) => void,
    part?: (part: PartReply) => void,
    key?: Key,
    silent?: readonly NodeId[],
  ): Call;
  /** Whether a request for `key` could be sent now to an owner that is not among `asked`. */
  hasOtherOwner?(key: Key, asked: readonly NodeId[]): boolean;
  /** Why nothing can be sent, in words; undefined if requests only wait for their turn. */
  problem(): string | undefined;
  /** By what the nodes have told so far: false for every key until one has answered. */
  isStrong?(key: Key): boolean;
  close(): void;
};
