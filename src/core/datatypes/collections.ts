/** The content of a collection of any type, as entries, and the words for them. */
import { bytesOfString, showKey } from '../base/ids.ts';
import type { Key } from '../base/ids.ts';
import type { CollectionType, Content } from './content.ts';
import { textOfFloat } from './floats.ts';

export type CollectionContent = Extract<Content, { readonly type: CollectionType }>;

export const ENTRY_NOUNS: Readonly<Record<CollectionType, string>> = {
  set: 'member',
  map: 'field',
  'sorted-set': 'member',
  list: 'element',
};

export const isCollection = (type: string): type is CollectionType =>
  Object.hasOwn(ENTRY_NOUNS, type);

export const nounOf = (type: Content['type']): string => type.replace('-', ' ');

const HANDLES: Readonly<Record<CollectionType, string>> = {
  set: 'setOf',
  map: 'mapOf',
  'sorted-set': 'sortedSetOf',
  list: 'listOf',
};

/** Why a plain get of a collection fails, and what to call instead. */
export const whyNoGet = (key: Key, type: CollectionType): string =>
  `${showKey(key)} is a ${nounOf(type)}, which a get cannot show: use ${HANDLES[type]}(key).read()`;

export const countIn = (content: CollectionContent): number => {
  if (content.type === 'set') return content.members.length;
  if (content.type === 'map') return content.fields.length;
  return (content.type === 'list' ? content.elements : content.scores).length;
};

/** Each member or element alone, a field with its value, or a member with the text of its score. */
export function* entriesIn(content: CollectionContent): Generator<readonly Uint8Array[]> {
  if (content.type === 'map') yield* content.fields;
  else if (content.type === 'sorted-set') {
    for (const [member, score] of content.scores) yield [member, bytesOfString(textOfFloat(score))];
  } else
    for (const each of content.type === 'set' ? content.members : content.elements) yield [each];
}
