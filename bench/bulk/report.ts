/** The table of the benchmark. */
import { figure, markdownTable } from '../support/markdown.ts';
import { CASE_NAMES, THIS_BUILD } from './run.ts';
import type { Row } from './run.ts';

/** `ours` is the same case in this build, for the row of another. */
type Column = (row: Row, ours: Row | undefined) => number | undefined;

const COLUMNS: Readonly<Record<string, Column>> = {
  Keys: ({ keys }) => keys,
  Seconds: ({ seconds }) => seconds,
  'Keys a second': ({ keys, seconds }) => keys / seconds,
  'CPU for a key, µs': ({ keys, cpuSeconds }) => (1e6 * cpuSeconds) / keys,
  'Time, of this': ({ seconds }, ours) => ours && seconds / ours.seconds,
  'CPU, of this': ({ cpuSeconds }, ours) => ours && cpuSeconds / ours.cpuSeconds,
  'Disk for a key, B': ({ diskBytesPerKey }) => diskBytesPerKey,
  'Node, MB': ({ nodeMb }) => nodeMb,
  'Node for a key, B': ({ memoryBytesPerKey }) => memoryBytesPerKey,
  'Command, MB': ({ commandMb }) => commandMb,
  'p99, ms': ({ p99Ms }) => p99Ms,
  'Longest, ms': ({ longestMs }) => longestMs,
};

export const problemsIn = (rows: readonly Row[]): readonly string[] =>
  rows.flatMap(({ name, build, problems }) => problems.map((each) => `${name}, ${build}: ${each}`));

/** Leaves out the columns that no row has. */
export const reportOf = (rows: readonly Row[]): string => {
  const valueOf = (row: Row, column: Column): number | undefined => {
    const ours = rows.find(({ name, build }) => name === row.name && build === THIS_BUILD.name);
    return column(row, ours === row ? undefined : ours);
  };
  const columns = Object.entries(COLUMNS).filter(([, column]) =>
    rows.some((row) => valueOf(row, column) !== undefined),
  );
  const cellsOf = (row: Row): readonly string[] => {
    const values = columns.map(([, column]) => valueOf(row, column));
    return [row.name, row.build, ...values.map((each) => (each === undefined ? '' : figure(each)))];
  };
  const sorted = CASE_NAMES.flatMap((each) => rows.filter(({ name }) => name === each));
  const heading = ['Case', 'Build', ...columns.map(([title]) => title)];
  return [markdownTable(heading, sorted.map(cellsOf)), ...problemsIn(rows)].join('\n\n');
};
