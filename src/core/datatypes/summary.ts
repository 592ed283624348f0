/** What operators are told of a typed key where its content must not be shown. */
import { isBytes } from '../base/realms.ts';
import type { Sibling } from '../record/record.ts';
import { ENTRY_NOUNS, countIn, isCollection, nounOf } from './collections.ts';
import { contentTypeOf, sizeOf } from './content.ts';
import type { Content } from './content.ts';
import { decodeState } from './state-bytes.ts';

/** Such as "set of 3 members". */
const summaryOf = (type: Content['type'], count: number): string => {
  if (type === 'none') return 'deleted typed key';
  if (!isCollection(type)) return type;
  return `${nounOf(type)} of ${count} ${ENTRY_NOUNS[type]}${count === 1 ? '' : 's'}`;
};

export const summaryOfContent = (content: Content): string =>
  summaryOf(content.type, content.type === 'none' || 'value' in content ? 0 : countIn(content));

/** How many writers a typed sibling has (RULES T4); undefined for a plain one. */
export const writersOfSibling = ({ isTyped, value }: Sibling): number | undefined =>
  isTyped === true && isBytes(value) ? decodeState(value).writers.size : undefined;

/** What a typed sibling holds by itself, expired or not; undefined for a plain one. */
export const summaryOfSibling = ({ isTyped, value }: Sibling): string | undefined => {
  if (isTyped !== true || !isBytes(value)) return undefined;
  const state = decodeState(value);
  const type = contentTypeOf(state, 0);
  return summaryOf(type, isCollection(type) ? sizeOf(state, type).count : 0);
};
