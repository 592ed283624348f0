/** How the commands print values, and the content of counters and collections. */
import type { TypedContent, Values } from '../../client/index.ts';
import { showBytes } from '../../core/base/ids.ts';
import { entriesIn } from '../../core/datatypes/collections.ts';
import { utf8Of } from '../shared/terminal.ts';

export type Collection = Exclude<TypedContent, { readonly type: 'counter' }>;

/** Undefined for a counter too, which is printed as the one value that it has. */
export const collectionOf = ({ content }: Values): Collection | undefined =>
  content?.type === 'counter' ? undefined : content;

/** Quotes stay as they are, so that JSON can be read. */
export const valueAsLine = (value: Uint8Array): string =>
  showBytes(value).replace(/\\./g, (escape) => (escape === '\\"' ? '"' : escape));

/** Each member, or each name with its value; in byte order unless they have an order. */
const entriesOf = (collection: Collection): readonly (readonly Uint8Array[])[] => {
  const entries = [...entriesIn(collection)];
  if (collection.type === 'list' || collection.type === 'sorted-set') return entries;
  return entries.toSorted(([a], [b]) => Buffer.compare(a!, b!));
};

/** A line for each member, or for each name with a tab and its value. */
export const collectionAsLines = (collection: Collection): string =>
  entriesOf(collection)
    .map((entry) => `${entry.map(valueAsLine).join('\t')}\n`)
    .join('');

/** The type in brackets, then each member or `name=value`, with tabs between them. */
export const collectionAsLine = (collection: Collection): string => {
  const entries = entriesOf(collection).map((entry) => entry.map(valueAsLine).join('='));
  return [`(${collection.type})`, ...entries].join('\t');
};

/** JSON has no infinite numbers. */
export const numberAsJson = (value: number): number | string =>
  Number.isFinite(value) ? value : String(value);

/** All its strings are base64 if one of them is not UTF-8. */
export const collectionAsJson = (collection: Collection): object => {
  const entries = entriesOf(collection);
  const isText = entries.flat().every((bytes) => utf8Of(bytes) !== undefined);
  const texts = entries.map((entry) =>
    entry.map((bytes) => Buffer.from(bytes).toString(isText ? 'utf8' : 'base64')),
  );
  const encoding = isText ? undefined : 'base64';
  if (collection.type === 'set') return { members: texts.flat(), encoding };
  if (collection.type === 'list') return { elements: texts.flat(), encoding };
  if (collection.type === 'sorted-set') {
    const scores = collection.scores.map(([, score], at) => ({
      member: texts[at]![0],
      score: numberAsJson(score),
    }));
    return { scores, encoding };
  }
  return { fields: Object.fromEntries(texts) as object, encoding };
};
