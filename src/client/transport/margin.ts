/** A node's timeout is a little shorter than its client's, so that its answer (who acked) arrives. */

const MARGIN_MS_MAX = 50;

/** Returns the timeout of a try, given the time that its call has left. */
export const tryMsOf = (leftMs: number): number =>
  Math.max(1, Math.floor(leftMs - Math.min(MARGIN_MS_MAX, leftMs / 10)));

/** The inverse of `tryMsOf`, rounded up. */
export const leftMsOf = (tryMs: number): number =>
  Math.ceil(tryMs + 1 + Math.min(MARGIN_MS_MAX, (tryMs + 1) / 9));
