/** `coterie range`: the rows of a group, in order. */
import { once } from 'node:events';
import type { Command } from 'commander';
import { showSortKey } from '../../client/datatypes/sort-key-text.ts';
import type { Client, Row } from '../../client/index.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { integer, usage } from '../shared/exit.ts';
import { keyFrom, sortFrom, sortText, withGroup } from '../shared/key-input.ts';
import type { KeyFlags } from '../shared/key-input.ts';
import { base64, note, print, utf8Of } from '../shared/terminal.ts';
import { collectionAsLine, collectionOf, valueAsLine } from './content-text.ts';
import { valuesAsJson } from './data.ts';

/** The flags that `withBounds` adds. */
export type BoundFlags = KeyFlags & {
  readonly from?: string;
  readonly to?: string;
  readonly prefix?: string;
};

type RangeFlags = ConnectionFlags &
  BoundFlags & {
    readonly reverse?: boolean;
    readonly limit?: number;
    readonly cursor?: string;
    readonly r?: number;
    readonly strict?: boolean;
    readonly degraded?: boolean;
  };

export const addRangeCommand = (program: Command): void => {
  const examples = [
    'range room:7',
    'range readings:42 --reverse --limit 50 --json',
    'range chat:7 --parts --from 2030-01-31',
  ];
  withConnection(withBounds(withGroup(program.command('range')).argument('<group>')), ...examples)
    .description('print the rows of a group in sort key order, one line per value')
    .option('--reverse', 'in descending sort key order')
    .option('--limit <n>', 'stop after this many rows, and print a cursor if more follow', integer)
    .option('--cursor <cursor>', 'resume from the cursor that an earlier range printed')
    .option('--r <r>', 'read quorum: number of replicas that must respond', integer)
    .option('--strict', "strict quorum: count only the group's owners, not fallback nodes")
    .option(
      '--no-degraded',
      'fail instead of reading from a single replica while the others are down',
    )
    .action((group: string, flags: RangeFlags) =>
      withClient(flags, (client) => printRange(client, group, flags)),
    );
};

export const withBounds = (command: Command): Command =>
  command
    .option('--from <sort>', 'lower bound of the sort key (inclusive)')
    .option('--to <sort>', 'upper bound of the sort key (exclusive)')
    .option('--prefix <sort>', 'only sort keys with this prefix');

export const boundsFrom = (
  flags: BoundFlags,
): Readonly<Record<'from' | 'to' | 'prefix', Uint8Array | undefined>> => {
  const bytesOf = (text?: string): Uint8Array | undefined =>
    text === undefined ? undefined : sortFrom(text, flags);
  return { from: bytesOf(flags.from), to: bytesOf(flags.to), prefix: bytesOf(flags.prefix) };
};

const printRange = async (client: Client, group: string, flags: RangeFlags): Promise<void> => {
  const { reverse, limit, cursor, r, strict, degraded, json } = flags;
  if (limit !== undefined && limit < 1) throw usage(`--limit must be at least 1, found ${limit}`);
  const options = { ...boundsFrom(flags), reverse, limit, cursor, r, strict, degraded };
  const rows = client.range(keyFrom(group, flags), options);
  let isDegraded = false;
  let first: Row | undefined;
  for await (const row of rows) {
    first ??= row;
    isDegraded ||= row.degraded;
    if (json === true) print(rowAsJson(row, flags));
    else process.stdout.write(rowAsText(row, flags));
    // A slow reader must not make a large group pile up in memory.
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
  }
  if (isDegraded) note('degraded: too few owners answered, so newer writes may be missing');
  if (flags.parts !== true) hintAtParts(first, flags);
  if (rows.cursor === undefined) return;
  if (json === true) print({ cursor: rows.cursor });
  else note(`more rows may follow. To continue, add --cursor ${rows.cursor}`);
};

const hintAtParts = (first: Row | undefined, { from, to, prefix }: BoundFlags): void => {
  if (first === undefined && (from ?? to ?? prefix) !== undefined) {
    note('no rows within these bounds; if sortKey() made the sort keys, add --parts');
  } else if (first !== undefined && process.stdout.isTTY && showSortKey(first.sort) !== undefined) {
    note('to print these sort keys as dates, numbers and text, add --parts');
  }
};

/** A line for each sibling: the sort key, a tab and the value, both escaped. A collection is one line. */
const rowAsText = (row: Row, flags: KeyFlags): string => {
  const collection = collectionOf(row);
  const texts = collection ? [collectionAsLine(collection)] : row.values.map(valueAsLine);
  return texts.map((text) => `${sortText(row.sort, flags)}\t${text}\n`).join('');
};

export const rowAsJson = (row: Row, flags: KeyFlags): object => {
  const text = utf8Of(row.sort);
  const sort =
    text === undefined ? { sort: base64(row.sort), sortEncoding: 'base64' } : { sort: text };
  const parts = flags.parts === true ? showSortKey(row.sort) : undefined;
  return { ...sort, parts, ...valuesAsJson(row) };
};
