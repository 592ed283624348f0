/** One page of a group's rows, kept current. */
import type { Row } from '../../client/api/ranges.ts';
import { showSortKey } from '../../client/datatypes/sort-key-text.ts';
import { byteString, bytesOfString, showBytes } from '../../core/base/ids.ts';
import { eachOf } from '../../core/base/slices.ts';
import type { Slices } from '../../core/base/slices.ts';
import { boundAfter } from '../../core/base/sort-range.ts';
import { entriesIn } from '../../core/datatypes/collections.ts';
import { summaryOfContent } from '../../core/datatypes/summary.ts';
import { PAGE_ROWS } from '../data/data-messages.ts';
import type { RowSummary, RowsResult } from '../data/data-messages.ts';
import { bytesNamed } from '../data/key-name.ts';
import { previewOf } from '../data/value-text.ts';
import type { Query, QueryRun } from './query.ts';

const PREVIEW_BYTES = 80;
const PREVIEW_ENTRIES = 5;

/**
 * A range finds where the page ends, and a watch of just those bounds keeps it current. Once the
 * page has doubled or has become empty, its end is found anew.
 */
export const followRows = async (
  query: Query<'rows'>,
  { client, turns, signal, values, changed }: QueryRun<RowsResult>,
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
      // The last result is still built from `rows`, so a row too many must not enter it.
      else if (rows.size >= 2 * PAGE_ROWS && !rows.has(byteString(change.sort))) break;
      else rows.set(byteString(change.sort), await turns.promised(summaryOf(change, values)));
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

function* summaryOf(row: Row, values: 'shown' | 'hidden'): Slices<RowSummary> {
  const { sort, values: siblings, content } = row;
  const name = { sort: showBytes(sort), label: showSortKey(sort) };
  if (content === undefined) {
    const text = values === 'shown' ? previewOf(siblings[0]!, PREVIEW_BYTES) : undefined;
    return { ...name, sizes: siblings.map(({ length }) => length), text };
  }
  const texts: string[] = [];
  let bytes = 0;
  yield* eachOf(content.type === 'counter' ? [siblings] : entriesIn(content), (entry, at) => {
    for (const { length } of entry) bytes += length;
    if (at === PREVIEW_ENTRIES) texts.push('…');
    if (at < PREVIEW_ENTRIES)
      texts.push(entry.map((cell) => previewOf(cell, PREVIEW_BYTES)).join('='));
  });
  return {
    ...name,
    typed: summaryOfContent(content),
    sizes: [bytes],
    text: values === 'shown' ? texts.join(', ') : undefined,
  };
}
