/** A node closes its connection to a peer with one of these codes. */
export const PEER_CLOSE = {
  duplicate: 4000,
  idle: 4001,
  silent: 4408,
  wrongCluster: 4409,
  /** The peer was removed and may no longer return, so it must stop (RULES C8). */
  retired: 4410,
  /** The peer's proof is missing, wrong, replayed or reflected. All four get the same text. */
  unproved: 4401,
  /** The peer's release is too old, or lacks an enabled cluster feature (RULES B6). */
  lacksFeature: 4412,
  /** The peer is a second process with the id of a node that still answers (RULES D4). */
  twin: 4413,
  malformed: 1008,
} as const;
