/** The costs of Redis commands as Markdown, ready to be pasted into src/docs/benchmarks.md. */
import { figure, markdownTable } from '../support/markdown.ts';
import { geometricMean, median, sum } from '../support/numbers.ts';
import { settingNow } from '../support/table.ts';
import type { Column, Cost } from './commands.ts';

const cellOf = (costs: readonly Cost[]): string => {
  const total = (field: keyof Cost): number => sum(costs.map((cost) => cost[field]));
  const requests = total('requests');
  const kilobytes = total('allocatedBytes') / requests / 1000;
  return [
    figure(requests / total('seconds')),
    `${figure((1e6 * total('cpuSeconds')) / requests)} µs`,
    ...(Number.isNaN(kilobytes) ? [] : [`${figure(kilobytes)} kB`]),
  ].join('; ');
};

/** `valuesOf` gives a value for each start. */
export const ratioOf = <T>(
  [ours, other]: readonly T[],
  valuesOf: (column: T) => readonly number[],
): readonly string[] => {
  if (other === undefined) return [];
  const theirs = valuesOf(other);
  const { mean, error } = geometricMean(valuesOf(ours!).map((value, at) => value / theirs[at]!));
  return [mean.toFixed(2) + (error === undefined ? '' : ` ± ${error.toFixed(2)}`)];
};

export const commandsReportOf = (columns: readonly Column[]): string => {
  const { node, machine } = settingNow();
  const rows = Object.keys(columns[0]!.costs[0]!).map((name) => [
    name,
    ...columns.map(({ costs }) => cellOf(costs.map((each) => each[name]!))),
    ...ratioOf(columns, ({ costs }) =>
      costs.map((each) => each[name]!.cpuSeconds / each[name]!.requests),
    ),
  ]);
  const memory = [
    'resident memory of the largest server afterwards',
    ...columns.map(({ residentMb }) => `${figure(median(residentMb))} MB`),
    ...ratioOf(columns, ({ residentMb }) => residentMb),
  ];
  const ratio = columns.length > 1 ? ['First to second'] : [];
  return [
    `Node.js ${node.slice(1)} on ${machine}. Each cell gives requests a second, and for one request ` +
      'the CPU of all servers and what coterie allocates on its heaps. Ratios are of CPU or memory.',
    markdownTable(['', ...columns.map(({ version }) => version), ...ratio], [...rows, memory]),
  ].join('\n\n');
};
