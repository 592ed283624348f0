/** The codes with which one node closes its connection to another. */
export const PEER_CLOSE = {
  duplicate: 4000,
  idle: 4001,
  silent: 4408,
  wrongCluster: 4409,
  /** To one that was removed too long ago to come back (RULES C8): it stops. */
  retired: 4410,
  /** One code and one text for every proof that is missing, wrong, replayed or reflected. */
  unproved: 4401,
  /** To a node that lacks an enabled cluster feature (RULES B6); the reason names the feature. */
  lacksFeature: 4412,
  /** To a second process with the id of a peer that still answers (RULES D4). */
  twin: 4413,
  malformed: 1008,
} as const;
