/**
 * `bench:moves --figures`: single moves, each in a new cluster, and each as a ratio to something that
 * was measured in the same run.
 */
import { figure, markdownTable } from '../support/markdown.ts';
import { median } from '../support/numbers.ts';
import { settingNow, writeJson } from '../support/table.ts';
import { bareCopy } from './bare-copy.ts';
import { FilledCluster, buildIn } from './filled-cluster.ts';
import type { Setup } from './filled-cluster.ts';
import { handoffUnderLoad } from './hints.ts';
import {
  emptyJoin,
  idleJoin,
  idleLeave,
  idleRefill,
  peaksOfJoin,
  polledLeave,
} from './idle-moves.ts';
import type { IdleMove } from './idle-moves.ts';
import { killedJoin } from './killed-join.ts';
import type { Side } from './killed-join.ts';
import { joinUnderLoad } from './under-load.ts';
import type { LoadedJoin } from './under-load.ts';

type Options = {
  readonly keys: number;
  readonly valueBytes: number;
  readonly minutes: number;
  readonly rate?: number;
  readonly against?: string;
  readonly loadSeconds: number;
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
const besideCopy =
  (what: string, measure: (setup: Setup) => Promise<IdleMove>) =>
  async ({ setup, copy }: Context): Promise<Result> => {
    const before = await copy();
    const { problems, ...move } = await measure(setup);
    const copies = [before, await copy()];
    const { megabytes, seconds, megabytesPerSecond } = move;
    const ratio = megabytesPerSecond / median(copies);
    const measured = `${rate(megabytesPerSecond)}: ${figure(megabytes)} MB in ${figure(seconds)} s`;
    const beside = `bare copy: ${copies.map(figure).join(' and ')} MB/s`;
    return { lines: [[what, measured, beside, ratio]], problems, data: { ...move, copies, ratio } };
  };

const copyAlone = async ({ copy }: Context): Promise<Result> => {
  const copies = [await copy(), await copy(), await copy()];
  const line: Line = ['bare copy', `${rate(median(copies))}, of ${copies.map(figure).join(', ')}`];
  return { lines: [line], problems: [], data: { copies } };
};

const load = async ({ setup, options }: Context): Promise<Result> => {
  const { against: checkout, loadSeconds: secondsMax } = options;
  const rateOf = ({ megabytesPerSecond, isCutOff }: LoadedJoin): string =>
    rate(megabytesPerSecond) + (isCutOff ? ` in its first ${secondsMax} s` : '');
  const ours = await joinUnderLoad(setup, { perSecond: options.rate, secondsMax });
  const { perSecond, megabytesPerSecond, failed, operations, p99Ms, p99MsBefore } = ours;
  console.error(`  ${rate(megabytesPerSecond)} for ${figure(ours.seconds)} s, ${failed} failed`);
  const theirs =
    checkout === undefined
      ? undefined
      : await joinUnderLoad({ ...setup, checkout }, { perSecond, secondsMax });
  const what = `join under ${figure(perSecond)} operations a second`;
  const measured = `${rateOf(ours)}; ${failed} of ${figure(operations)} failed`;
  const first: Line =
    theirs === undefined
      ? [what, measured]
      : [
          what,
          measured,
          `other build: ${rateOf(theirs)}; ${theirs.failed} failed`,
          megabytesPerSecond / theirs.megabytesPerSecond,
        ];
  const latency: Line = [
    "clients' p99 meanwhile",
    `${figure(p99Ms)} ms`,
    `before: ${figure(p99MsBefore)} ms`,
    p99Ms / p99MsBefore,
  ];
  const failures =
    failed === 0 ? [] : [`${failed} operations failed: ${ours.errorCodes.join(', ')}`];
  return {
    lines: [first, latency],
    problems: [...failures, ...ours.problems],
    data: { ours, theirs },
  };
};

const memory = async ({ setup }: Context): Promise<Result> => {
  const small = await peaksOfJoin({ ...setup, keys: Math.ceil(setup.keys / 10) });
  const large = await peaksOfJoin(setup);
  const lines = (['sender', 'receiver'] as const).map((side): Line => {
    const [mb, smallMb] = [large[`${side}Mb`], small[`${side}Mb`]];
    return [`memory of a ${side}`, `${mb} MB`, `a tenth of the keys: ${smallMb} MB`, mb / smallMb];
  });
  return { lines, problems: [], data: { small, large } };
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

const handover = async ({ setup }: Context): Promise<Result> => {
  const data = await emptyJoin(setup);
  const { seconds, partitions, cpuSeconds } = data;
  const line: Line = [
    'join without data',
    `${partitions} partitions in ${figure(seconds)} s`,
    `CPU of all nodes for each: ${figure((1000 * cpuSeconds) / partitions)} ms`,
  ];
  return { lines: [line], problems: [], data };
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
  join: besideCopy('join, 3 → 4', idleJoin),
  refill: besideCopy('refill of a wiped node', idleRefill),
  leave: besideCopy('leave, 4 → 3', idleLeave),
  handover,
  load,
  hints,
  memory,
  polling,
  'kill-sender': kill('sender'),
  'kill-receiver': kill('receiver'),
} as const;

export type Figure = keyof typeof MEASURES;
export const FIGURES = Object.keys(MEASURES) as readonly Figure[];
const NEED_COPY: readonly Figure[] = ['copy', 'join', 'refill', 'leave'];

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
  const { keys, valueBytes, minutes, against } = options;
  if (keys < 100) throw new RangeError('figures need at least 100 keys');
  if (against !== undefined) buildIn(against);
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
