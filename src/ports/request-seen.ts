/** A request that this node has answered, and why it is remembered. */
export type RequestSeen = {
  /** Its name, as `coterie story` takes it: `node.number`. */
  readonly cause: string;
  readonly machine: string;
  /** Of the epoch, ms. */
  readonly bornAtMs: number;
  /** From birth to reply, ms; undefined if it was never answered. */
  readonly replyMs?: number;
  readonly outcome: string;
  readonly why: 'sampled' | 'slow' | 'failed' | 'siblings';
};
