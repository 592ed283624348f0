/** What operators are told of a typed key where its content must not be shown. */
import type { Sibling } from '../record/record.ts';
import { contentOf } from './content.ts';
import type { Content } from './content.ts';
import { decodeState } from './state-bytes.ts';

/** Such as "set of 3 members". */
export const summaryOfContent = (content: Content): string => {
  if (content.type === 'none') return 'deleted typed key';
  if (content.type !== 'set' && content.type !== 'map') return content.type;
  const [{ length }, noun] =
    content.type === 'set' ? [content.members, 'member'] : [content.fields, 'field'];
  return `${content.type} of ${length} ${noun}${length === 1 ? '' : 's'}`;
};

/** What a typed sibling holds by itself, expired or not; undefined for a plain one. */
export const contentOfSibling = ({ isTyped, value }: Sibling): Content | undefined =>
  isTyped === true && value instanceof Uint8Array ? contentOf(decodeState(value), 0) : undefined;
