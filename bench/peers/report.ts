/** A comparison as Markdown, ready to be pasted into src/docs/benchmarks.md. */
import { figure, markdownTable } from '../support/markdown.ts';
import { settingNow } from '../support/table.ts';
import { LOADED_RATIOS, RATIOS } from './cases.ts';
import type { Comparison, Row } from './compare.ts';

export type Ratio = {
  readonly of: string;
  readonly to: string;
  readonly p50: number;
  readonly p50ByRound: readonly number[];
};

/** Those of `RATIOS` whose two cases were measured with one request in flight. */
export const ratiosOf = (rows: readonly Row[]): readonly Ratio[] =>
  RATIOS.flatMap(([of, to]) => {
    const lone = (name: string): Row | undefined =>
      rows.find((row) => row.name === name && row.inFlight === 1);
    const [ours, theirs] = [lone(of), lone(to)];
    if (ours === undefined || theirs === undefined) return [];
    const p50ByRound = ours.p50MsByRound.map((ms, round) => ms / theirs.p50MsByRound[round]!);
    return [{ of, to, p50: ours.p50Ms / theirs.p50Ms, p50ByRound }];
  });

const loadedRatioTexts = (rows: readonly Row[]): readonly string[] => {
  const most = Math.max(...rows.map(({ inFlight }) => inFlight));
  return LOADED_RATIOS.flatMap(([of, to, what]) => {
    const [ours, theirs] = [of, to].map((name) => {
      const row = rows.find((each) => each.name === name && each.inFlight === most);
      return what === 'rate' ? row?.perSecond : row?.serverMicroseconds;
    });
    if (ours === undefined || theirs === undefined) return [];
    const times = (ours / theirs).toFixed(2);
    return [
      `With ${most} in flight, the ${what} of "${of}" is **${times} times** that of "${to}".`,
    ];
  });
};

const tableOf = (rows: readonly Row[], inFlight: number): string =>
  markdownTable(
    [
      `${inFlight} in flight`,
      'When answered, the value is',
      'A second',
      'p50, ms',
      'p99.9, ms',
      'Server CPU, µs',
      'Client CPU, µs',
    ],
    rows
      .filter((row) => row.inFlight === inFlight)
      .map((row) => [
        row.name,
        row.guarantee,
        ...[row.perSecond, row.p50Ms, row.p999Ms].map(figure),
        ...[row.serverMicroseconds, row.clientMicroseconds].map(figure),
      ]),
  );

export const reportOf = ({ versions, rows, skipped, stolenShare }: Comparison): string => {
  const { node, machine } = settingNow();
  const stolen = `The host withheld ${(stolenShare * 100).toFixed(1)} % of the processors.`;
  return [
    `${versions.join(', ')}; Node.js ${node.slice(1)} on ${machine}. ${stolen}`,
    ...[...new Set(rows.map((row) => row.inFlight))].map((inFlight) => tableOf(rows, inFlight)),
    ...ratiosOf(rows).map(
      ({ of, to, p50, p50ByRound }) =>
        `With one in flight, the p50 of ${of} is **${p50.toFixed(2)} times** that of ${to} ` +
        `(by round: ${p50ByRound.map((each) => each.toFixed(2)).join(', ')}).`,
    ),
    ...loadedRatioTexts(rows),
    ...skipped.map(
      ({ name, inFlight, reason }) => `Left out: ${name} with ${inFlight} in flight, as ${reason}.`,
    ),
    ...rows.flatMap(({ name, inFlight, errors }) =>
      Object.entries(errors).map(
        ([message, count]) => `**${count} failed** of ${name}, ${inFlight} in flight: ${message}`,
      ),
    ),
  ].join('\n\n');
};
