/** The queries of the Data view, made with an ordinary client. Each runs until its signal aborts. */
import type { Client, KeyInput } from '../client/api/client.ts';
import type { Row } from '../client/api/ranges.ts';
import type { Values } from '../client/api/values.ts';
import { sortKeyParts } from '../client/datatypes/sort-keys.ts';
import { byteString, bytesOfString, showBytes } from '../core/base/ids.ts';
import { unescapeKey } from '../core/base/key-text.ts';
import { boundAfter } from '../core/base/sort-range.ts';
import { entriesIn } from '../core/datatypes/collections.ts';
import { summaryOfContent } from '../core/datatypes/summary.ts';
import { peekContext } from '../core/record/context.ts';
import { versionIn } from '../core/strong/register.ts';
import type { TypedContent } from '../wire/client-messages.ts';
import { badArgument } from '../wire/fields.ts';
import { ENTRIES_MAX, FOUND_MAX, PAGE_ROWS, VALUE_BYTES_MAX } from './data/data-messages.ts';
import type {
  DataQuery,
  KeyName,
  KeyResult,
  RowSummary,
  RowsResult,
  SearchResult,
} from './data/data-messages.ts';
import { base64Of } from './data/value-text.ts';

export type QueryRun<Result> = {
  readonly client: Client;
  readonly signal: AbortSignal;
  readonly values: 'shown' | 'hidden';
  /** Announces a newer result. It is only built if the page asks before the next one comes. */
  readonly changed: (build: () => Result) => void;
};

type Query<Type> = Extract<DataQuery, { readonly type: Type }>;

const PREVIEW_BYTES = 80;
const PREVIEW_ENTRIES = 5;
/** The siblings of a key share it. */
const KEY_RESULT_BYTES_MAX = 4 * VALUE_BYTES_MAX;

const bytesNamed = (text: unknown, what: string): Uint8Array => {
  if (typeof text !== 'string') throw badArgument(what, 'text', text);
  const bytes = unescapeKey(text);
  if (bytes !== undefined) return bytes;
  throw new RangeError(`a backslash in ${what} begins no escape: write \\\\, or \\xff for a byte`);
};

/** Throws if a name is no escaped text. */
export const keyNamed = ({ key, sort }: KeyName): KeyInput =>
  sort === undefined
    ? bytesNamed(key, 'the key')
    : [bytesNamed(key, 'the group'), bytesNamed(sort, 'the sort key')];

export const search = async (
  query: Query<'search'>,
  { client, signal, changed }: QueryRun<SearchResult>,
): Promise<void> => {
  const prefix = bytesNamed(query.prefix, 'the prefix');
  const { partitions } = await client.ring({ signal });
  const found: SearchResult['found'][number][] = [];
  for (let partition = 0; partition < partitions; partition++) {
    const progress = partition / partitions;
    for (const kind of ['group', 'key'] as const) {
      const groups = kind === 'group';
      for await (const name of client.scan({ partition, prefix, groups, signal })) {
        if (found.length === FOUND_MAX) return changed(() => ({ found, progress, state: 'full' }));
        found.push({ name: showBytes(name), kind });
      }
    }
    changed(() => ({ found, progress, state: 'searching' }));
  }
  changed(() => ({ found, progress: 1, state: 'complete' }));
};

/**
 * A range finds where the page ends, and a watch of just those bounds keeps it current. Once the
 * page has doubled or has become empty, its end is found anew.
 */
export const followRows = async (
  query: Query<'rows'>,
  { client, signal, values, changed }: QueryRun<RowsResult>,
): Promise<void> => {
  const group = bytesNamed(query.group, 'the group');
  const prefix = bytesNamed(query.prefix, 'the prefix');
  const start = query.start === undefined ? undefined : bytesNamed(query.start, 'the start');
  const { reverse } = query;
  const between = (end?: Uint8Array) =>
    reverse ? { from: end, to: start } : { from: start, to: end };
  while (!signal.aborted) {
    const sorts: string[] = [];
    const options = { ...between(), prefix, reverse, limit: PAGE_ROWS + 1, signal };
    for await (const { sort } of client.range(group, options)) sorts.push(byteString(sort));
    const end =
      sorts.length > PAGE_ROWS
        ? bytesOfString(boundAfter({ from: '', reverse }, sorts[PAGE_ROWS - 1]!))
        : undefined;
    let rows = new Map<string, RowSummary>();
    let isComplete = false;
    for await (const change of client.watchGroup(group, { ...between(end), prefix, signal })) {
      if (change.reset) {
        rows = new Map();
        isComplete = false;
      } else if (change.caughtUp) isComplete = true;
      else if (change.state !== 'found') rows.delete(byteString(change.sort));
      else rows.set(byteString(change.sort), summaryOf(change, values));
      if (rows.size > 2 * PAGE_ROWS) break;
      if (!isComplete) continue;
      if (rows.size === 0 && end !== undefined) break;
      const present = rows;
      changed(() => ({ rows: inOrder(present, reverse), next: end && showBytes(end) }));
    }
  }
};

const inOrder = (rows: ReadonlyMap<string, RowSummary>, reverse: boolean): RowSummary[] => {
  const sorted = [...rows.keys()].sort().map((sort) => rows.get(sort)!);
  return reverse ? sorted.toReversed() : sorted;
};

const summaryOf = (row: Row, values: 'shown' | 'hidden'): RowSummary => {
  const { sort, values: siblings, content } = row;
  const name = { sort: showBytes(sort), label: labelOf(sort) };
  if (content === undefined) {
    const text = values === 'shown' ? previewOf(siblings[0]!) : undefined;
    return { ...name, sizes: siblings.map(({ length }) => length), text };
  }
  const { typed, sizes, entries, more } = typedResultOf(content, values, PREVIEW_ENTRIES);
  const texts = entries?.map((entry) => entry.join('=')).concat(more > 0 ? '…' : []);
  return { ...name, typed, sizes, text: texts?.join(', ') };
};

const typedResultOf = (content: TypedContent, values: 'shown' | 'hidden', most: number) => {
  const all = entriesOf(content);
  const bytes = all.flat().reduce((sum, { length }) => sum + length, 0);
  return {
    typed: summaryOfContent(content),
    sizes: [bytes],
    entries: values === 'shown' ? firstOf(all, most) : undefined,
    more: Math.max(0, all.length - most),
  };
};

type Entries = readonly (readonly Uint8Array[])[];

const entriesOf = (content: TypedContent): Entries => {
  if (content.type === 'counter') return [[bytesOfString(String(content.value))]];
  return entriesIn(content);
};

/** Sorted, so that they keep their places while the key changes. */
const firstOf = (entries: Entries, most: number): readonly (readonly string[])[] =>
  entries
    .map((entry) => ({ name: byteString(entry[0]!.subarray(0, PREVIEW_BYTES)), entry }))
    .toSorted((a, b) => (a.name < b.name ? -1 : Number(a.name > b.name)))
    .slice(0, most)
    .map(({ entry }) => entry.map(previewOf));

/** Quotes stay as they are, since JSON is full of them. */
const previewOf = (value: Uint8Array): string =>
  showBytes(value.subarray(0, PREVIEW_BYTES)).replaceAll('\\"', '"') +
  (value.length > PREVIEW_BYTES ? '…' : '');

const labelOf = (sort: Uint8Array): string | undefined => {
  try {
    const parts = sortKeyParts(sort).map((part) =>
      typeof part === 'string'
        ? showBytes(new TextEncoder().encode(part))
        : part instanceof Date
          ? part.toISOString()
          : String(part),
    );
    return parts.length === 0 ? undefined : parts.join(' · ');
  } catch {
    // Other bytes are shown as they are.
    return undefined;
  }
};

export const keyResultOf = (key: KeyInput, seen: Values, values: 'shown' | 'hidden'): KeyResult => {
  const strongVersion = versionIn(peekContext(seen.context) ?? { vector: [] });
  const about = {
    label: Array.isArray(key) ? labelOf(key[1]) : undefined,
    state: seen.state,
    context: base64Of(seen.context),
    degraded: seen.degraded,
    ...(strongVersion > 0 && { strongVersion }),
  };
  if (seen.content) return { ...about, ...typedResultOf(seen.content, values, ENTRIES_MAX) };
  const share = Math.min(VALUE_BYTES_MAX, Math.floor(KEY_RESULT_BYTES_MAX / seen.values.length));
  return {
    ...about,
    sizes: seen.values.map(({ length }) => length),
    values:
      values === 'shown' ? seen.values.map((each) => base64Of(each.subarray(0, share))) : undefined,
  };
};
