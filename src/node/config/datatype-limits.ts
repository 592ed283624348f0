/** The limits of typed keys, as they follow from the settings. */
import type { DatatypeLimits } from '../../core/datatypes/draft.ts';
import type { Config } from './config.ts';

/** Members of a set, and fields of a map. Every operation reads and writes all of them. */
export const MEMBERS_MAX = 10_000;

export const limitsOf = ({ valueBytesMax, replica }: Config): DatatypeLimits => ({
  valueBytesMax,
  membersMax: MEMBERS_MAX,
  resultBytesMax: replica.recordBytesMax,
});
