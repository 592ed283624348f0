/** The text of the table: a block for each scenario, and in it a line for each row. */
import { COLUMNS, shown } from './figures.ts';
import type { Figures } from './figures.ts';

export type Rows = ReadonlyMap<string, Figures>;

const PREAMBLE = `Latency and overload in simulated time. Latencies are in ms, of the requests that were served.
The CPU costs behind them are assumed (cpu.ts), so compare these figures only with each other.
A p99.9 that is not stable is left out (figures.ts).
To write them anew: REWRITE=1 npm run test:long -- sim/latency`;

const NAME_WIDTH = 48;
const CELL_WIDTH = 8;

const lineOf = (name: string, cells: readonly string[]): string =>
  name.padEnd(NAME_WIDTH) + cells.map((cell) => cell.padStart(CELL_WIDTH)).join('');

const parseLine = (line: string): { name: string; cells: string[] } => {
  const words = line.trim().split(/ +/);
  return { name: words.slice(0, -COLUMNS.length).join(' '), cells: words.slice(-COLUMNS.length) };
};

export const formatBlock = (scenario: string, rows: Rows): string => {
  const lines = [...rows].map(([name, figures]) =>
    lineOf(
      `  ${name}`,
      COLUMNS.map((column) => shown(column, figures[column])),
    ),
  );
  return [lineOf(scenario, COLUMNS), ...lines].join('\n');
};

export const formatTable = (table: ReadonlyMap<string, Rows>): string =>
  `${[PREAMBLE, ...[...table].map((block) => formatBlock(...block))].join('\n\n')}\n`;

const figuresIn = (cells: readonly string[]): Figures =>
  Object.fromEntries(
    COLUMNS.map((column, i) => [column, cells[i] === '-' ? undefined : Number(cells[i])]),
  ) as Figures;

export const parseTable = (text: string): Map<string, Rows> => {
  const [, ...blocks] = text.trim().split('\n\n');
  return new Map(
    blocks.map((block) => {
      const [heading, ...rows] = block.split('\n').map(parseLine);
      return [heading!.name, new Map(rows.map(({ name, cells }) => [name, figuresIn(cells)]))];
    }),
  );
};
