/**
 * The cursor of SCAN: the first 48 bits of a position on the ring. Keys are stored in the order of
 * their positions, so the cursor means the same on every node, and a double holds it exactly.
 */
import { POSITION_BYTES } from '../../core/ring/position.ts';

const CURSOR_BYTES = 6;
/** The end of the ring. Clients are told 0 instead. */
export const CURSOR_END: number = 256 ** CURSOR_BYTES;

/** The cursor of a position, or of a ring key, which begins with one. */
export const cursorOf = (position: Uint8Array): number =>
  position.subarray(0, CURSOR_BYTES).reduce((sum, byte) => sum * 256 + byte, 0);

export const startOfPartition = (partition: number, partitions: number): number =>
  partition * (CURSOR_END / partitions);

/** Where the scan goes on: `after` sorts just before every key with this cursor. */
export const placeOf = (
  cursor: number,
  partitions: number,
): { readonly partition: number; readonly after: Uint8Array | undefined } => {
  const partition = Math.floor(cursor / (CURSOR_END / partitions));
  if (cursor === startOfPartition(partition, partitions)) return { partition, after: undefined };
  const after = new Uint8Array(POSITION_BYTES + 1).fill(0xff);
  for (let at = CURSOR_BYTES - 1, rest = cursor - 1; at >= 0; at--, rest = Math.floor(rest / 256)) {
    after[at] = rest % 256;
  }
  return { partition, after };
};
