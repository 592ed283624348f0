/** The collections whose entries have names: what the scans and the random picks need of each. */
import { bytesOfString } from '../../base/ids.ts';
import type { CollectionType } from '../content.ts';
import type { Draft } from '../draft.ts';
import { textOfFloat } from '../floats.ts';

export type NamedType = Exclude<CollectionType, 'list'>;

export const bytesOfScore = (score: number): Uint8Array =>
  bytesOfString(Object.is(score, -0) ? '-0' : textOfFloat(score));

/** The value of a field, or the score of a member, that exists. */
export const valueOf = (draft: Draft, name: string): Uint8Array =>
  draft.type === 'map' ? draft.field(name)! : bytesOfScore(draft.sortedSet().scoreOf(name)!);
