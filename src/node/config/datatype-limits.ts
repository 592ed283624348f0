/** The limits of typed keys, as they follow from the settings. */
import type { DatatypeLimits } from '../../core/datatypes/limits.ts';
import { COLLECTIONS } from '../../core/ring/features.ts';
import type { Config } from './config.ts';

/** The entries of a collection where every operation reads and writes all of them. */
export const MEMBERS_MAX = 10_000;

/** The limits of a key that can have no segments, such as a strong one. */
export const limitsOf = (
  { valueBytesMax, replica }: Config,
  enabled: readonly string[],
): DatatypeLimits => ({
  valueBytesMax,
  membersMax: MEMBERS_MAX,
  resultBytesMax: replica.recordBytesMax,
  lacksCollections: !enabled.includes(COLLECTIONS),
});

/** The limits of an ordinary key in a cluster that has `enabled` these features. */
export const limitsWith = (config: Config, enabled: readonly string[]): DatatypeLimits => {
  if (!enabled.includes(COLLECTIONS)) return limitsOf(config, enabled);
  const { valueBytesMax, replica, collections, links, clientBufferBytesMax } = config;
  return {
    valueBytesMax,
    membersMax: collections.membersMax,
    resultBytesMax: replica.recordBytesMax,
    large: {
      bytesMax: Math.max(collections.bytesMax, valueBytesMax),
      inlineBytesMax: Math.min(collections.inlineBytesMax, valueBytesMax),
      replyBytesMax: Math.min(links.peerFrameBytesMax, clientBufferBytesMax) / 2,
    },
  };
};
