/**
 * `bench:moves --figures`: single moves, each in a new cluster, and each as a ratio to something that
 * was measured in the same run.
 */
import { figure, markdownTable } from '../support/markdown.ts';
import { median } from '../support/numbers.ts';
import { settingNow, writeJson } from '../support/table.ts';
import { bareCopy } from './bare-copy.ts';
import { FilledCluster } from './filled-cluster.ts';
import type { Setup } from './filled-cluster.ts';
import { handoffUnderLoad } from './hints.ts';
import { idleLeave, polledLeave } from './idle-leave.ts';
import { killedJoin } from './killed-join.ts';
import type { Side } from './killed-join.ts';

type Options = {
  readonly keys: number;
  readonly valueBytes: number;
  readonly minutes: number;
  readonly rate?: number;
  readonly pollMs: number;
  readonly json?: string;
};

type Line = readonly [what: string, measured: string, beside?: string, ratio?: number];

type Result = {
  readonly lines: readonly Line[];
  /** What was lost or failed, in sentences. Any of them makes the exit code 1. */
  readonly problems: readonly string[];
  /** The same figures as numbers, for `--json`. */
  readonly data: object;
};

type Context = {
  readonly options: Options;
  readonly setup: Setup;
  /** Runs the bare copy once, and returns its MB/s. */
  readonly copy: () => Promise<number>;
};

const rate = (megabytesPerSecond: number): string => `${figure(megabytesPerSecond)} MB/s`;

/** The bare copy runs before and after the move, so that a drift of the host cancels. */
const leave = async ({ setup, copy }: Context): Promise<Result> => {
  const before = await copy();
  const { problems, ...move } = await idleLeave(setup);
  const copies = [before, await copy()];
  const { megabytes, seconds, megabytesPerSecond } = move;
  const ratio = megabytesPerSecond / median(copies);
  const measured = `${rate(megabytesPerSecond)}: ${figure(megabytes)} MB in ${figure(seconds)} s`;
  const beside = `bare copy: ${copies.map(figure).join(' and ')} MB/s`;
  const line: Line = ['leave, 4 → 3', measured, beside, ratio];
  return { lines: [line], problems, data: { ...move, copies, ratio } };
};

const copyAlone = async ({ copy }: Context): Promise<Result> => {
  const copies = [await copy(), await copy(), await copy()];
  const line: Line = ['bare copy', `${rate(median(copies))}, of ${copies.map(figure).join(', ')}`];
  return { lines: [line], problems: [], data: { copies } };
};

const polling = async ({ setup, options }: Context): Promise<Result> => {
  const plain = await idleLeave(setup);
  const polled = await polledLeave(setup, options.pollMs);
  const line: Line = [
    `leave, polled ${Math.round(polled.answersPerSecond)} times a second`,
    `${figure(polled.seconds)} s`,
    `not polled: ${figure(plain.seconds)} s`,
    polled.seconds / plain.seconds,
  ];
  return {
    lines: [line],
    problems: [...plain.problems, ...polled.problems],
    data: { plain, polled },
  };
};

const hints = async ({ setup, options: { rate: perSecond = 100 } }: Context): Promise<Result> => {
  const data = await handoffUnderLoad(setup, perSecond);
  const { megabytes, seconds, failed, p99Ms } = data;
  const line: Line = [
    `hints among ${figure(perSecond)} operations a second`,
    `${rate(megabytes / seconds)}: ${figure(megabytes)} MB in ${figure(seconds)} s`,
    `clients' p99: ${figure(p99Ms)} ms`,
  ];
  return { lines: [line], problems: failed === 0 ? [] : [`${failed} operations failed`], data };
};

const kill =
  (side: Side) =>
  async ({ setup }: Context): Promise<Result> => {
    const { problems, ...data } = await killedJoin(setup, side);
    const outcome = problems.length === 0 ? 'nothing lost' : '**data lost or damaged**';
    const line: Line = [
      `join, ${side} killed at ${Math.round(data.receivedAtKill * 100)} %`,
      `${figure(data.seconds)} s, ${figure(data.acknowledgedWrites)} writes; ${outcome}`,
      'bytes received, over those to move',
      data.received,
    ];
    return { lines: [line], problems, data };
  };

const MEASURES = {
  copy: copyAlone,
  leave,
  hints,
  polling,
  'kill-sender': kill('sender'),
  'kill-receiver': kill('receiver'),
} as const;

export type Figure = keyof typeof MEASURES;
export const FIGURES = Object.keys(MEASURES) as readonly Figure[];
const NEED_COPY: readonly Figure[] = ['copy', 'leave'];

const cellsOf = ([what, measured, beside = '', ratio]: Line): readonly string[] => [
  what,
  measured,
  beside,
  ratio === undefined ? '' : ratio.toFixed(ratio < 0.1 ? 3 : 2),
];

const report = (results: ReadonlyMap<Figure, Result>, options: Options): void => {
  const { commit, node, machine } = settingNow();
  const all = [...results.values()];
  const problems = [...results].flatMap(([name, each]) =>
    each.problems.map((p) => `${name}: ${p}`),
  );
  const data = `${figure(options.keys)} values of ${figure(options.valueBytes)} bytes`;
  const rows = all.flatMap(({ lines }) => lines.map(cellsOf));
  console.log(`${data}; commit ${commit}, Node.js ${node.slice(1)} on ${machine}.\n`);
  console.log(
    [markdownTable(['Move', 'Measured', 'Beside it', 'Ratio'], rows), ...problems].join('\n\n'),
  );
  if (problems.length > 0) process.exitCode = 1;
  if (options.json === undefined) return;
  const figures = Object.fromEntries([...results].map(([name, each]) => [name, each.data]));
  writeJson(options.json, { ...options, figures, problems });
};

/** If one figure cannot be measured, it prints those before it, and throws. */
export const printFigures = async (chosen: readonly Figure[], options: Options): Promise<void> => {
  const { keys, valueBytes, minutes } = options;
  if (keys < 100) throw new RangeError('figures need at least 100 keys');
  const setup: Setup = { keys, valueBytes, deadlineMs: performance.now() + minutes * 60_000 };
  const results = new Map<Figure, Result>();

  const measureAll = async (sourceDir = ''): Promise<void> => {
    const copy = async (): Promise<number> => {
      const { rows, bytes, seconds } = await bareCopy(sourceDir);
      if (rows !== keys) throw new Error(`the bare copy has ${rows} rows of ${keys}`);
      return bytes / 1e6 / seconds;
    };
    for (const name of new Set(chosen)) {
      console.error(`measuring ${name}`);
      const result = await MEASURES[name]({ options, setup, copy });
      results.set(name, result);
      for (const line of result.lines) console.error(`  ${cellsOf(line).join(' | ')}`);
    }
  };
  try {
    if (!chosen.some((name) => NEED_COPY.includes(name))) return await measureAll();
    await FilledCluster.with(1, setup, async (source) => {
      await source.stop();
      await measureAll(source.dirOf(0));
    });
  } finally {
    if (results.size > 0) report(results, options);
  }
};
