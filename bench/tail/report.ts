/** The figures of each phase and client, as tables and as a plot over time. */
import { figure } from '../support/markdown.ts';
import { percentile } from '../support/numbers.ts';
import type { Plot, Section } from '../support/page.ts';
import type { Sample } from './open-loop.ts';
import type { Run } from './phases.ts';

export type Row = {
  readonly phase: string;
  readonly client: string;
  readonly requests: number;
  readonly p90Ms: number;
  readonly p99Ms: number;
  readonly p99OfCalm: number;
  readonly p999Ms: number;
  readonly longestMs: number;
  /** The longest that it took, once a write was due, until it or a later one was acknowledged. */
  readonly unwritableMs: number;
  /** Counts by command and outcome, such as `SET unknown`. */
  readonly failures: Readonly<Record<string, number>>;
  readonly firstError: string | undefined;
  /** When the last write of unknown outcome was due, from the beginning of the phase. */
  readonly lastUnknownMs: number | undefined;
};

const PLOT_STEP_MS = 500;

const groupBy = <K>(all: readonly Sample[], keyOf: (each: Sample) => K): [K, Sample[]][] => {
  const groups = new Map<K, Sample[]>(all.map((each) => [keyOf(each), []]));
  for (const each of all) groups.get(keyOf(each))!.push(each);
  return [...groups];
};

const byClient = (samples: readonly Sample[]): [string, Sample[]][] =>
  groupBy(samples, ({ client }) => client).toSorted(([a], [b]) => a.localeCompare(b));

const waitMsAt = (samples: readonly Sample[], percent: number): number => {
  const waits = samples.map(({ waitMs }) => waitMs);
  return percentile(waits, percent);
};

/** `all` has the client's requests of the whole run, in the order in which they were due. */
const unwritableMsOf = (own: ReadonlySet<Sample>, all: readonly Sample[]): number => {
  let [acknowledgedMs, longestMs] = [Infinity, 0];
  for (const write of all.filter(({ isWrite }) => isWrite).toReversed()) {
    const { dueMs, waitMs, failure } = write;
    if (failure === undefined) acknowledgedMs = Math.min(acknowledgedMs, dueMs + waitMs);
    if (own.has(write)) longestMs = Math.max(longestMs, acknowledgedMs - dueMs);
  }
  return longestMs;
};

const outcomeOf = ({ isWrite, failure }: Sample): string => (isWrite ? failure!.outcome : 'failed');

/**
 * A request belongs to the first phase during which it was due or in flight. The last rows are of
 * the other requests.
 */
export const rowsOf = ({ phases, samples }: Run): readonly Row[] => {
  const indexOf = ({ dueMs, waitMs }: Sample): number =>
    phases.findIndex(({ fromMs, toMs }) => fromMs <= dueMs + waitMs && dueMs < toMs);
  const clients = byClient(samples).map(([client, all]) => {
    return { client, all, byPhase: new Map(groupBy(all, indexOf)) };
  });
  return [...phases.keys(), -1].flatMap((index) =>
    clients.flatMap(({ client, all, byPhase }): Row[] => {
      const [phase, own] = [phases[index], byPhase.get(index)];
      if (own === undefined) return [];
      const failed = own.filter(({ failure }) => failure !== undefined);
      const kinds = groupBy(failed, (each) => `${each.command} ${outcomeOf(each)}`);
      const lastUnknown = failed.findLast((each) => outcomeOf(each) === 'unknown');
      const row: Row = {
        phase: phase?.name ?? 'between',
        client,
        requests: own.length,
        p90Ms: waitMsAt(own, 90),
        p99Ms: waitMsAt(own, 99),
        p99OfCalm: waitMsAt(own, 99) / waitMsAt(byPhase.get(0) ?? [], 99),
        p999Ms: waitMsAt(own, 99.9),
        longestMs: waitMsAt(own, 100),
        unwritableMs: unwritableMsOf(new Set(own), all),
        failures: Object.fromEntries(kinds.map(([kind, { length }]) => [kind, length])),
        firstError: failed[0]?.failure?.message,
        lastUnknownMs: phase && lastUnknown && lastUnknown.dueMs - phase.fromMs,
      };
      return [row];
    }),
  );
};

const cellsOf = (row: Row): object => ({
  Phase: row.phase,
  Client: row.client,
  Requests: figure(row.requests),
  p90: figure(row.p90Ms),
  p99: figure(row.p99Ms),
  '× calm': row.p99OfCalm.toFixed(1),
  'p99.9': figure(row.p999Ms),
  Longest: figure(row.longestMs),
  Unwritable: figure(row.unwritableMs),
  Failures:
    Object.entries(row.failures)
      .map(([kind, count]) => `${count} ${kind}`)
      .join(', ') || '0',
  'Last unknown': figure(row.lastUnknownMs ?? NaN),
});

const plotOf = ({ phases, samples }: Run): Plot => {
  const secondOf = (ms: number): number => (ms - phases[0]!.fromMs) / 1000;
  return {
    title: 'The longest wait among the requests due in each half second',
    x: 'seconds',
    y: 'ms',
    scaleY: 'log',
    bands: phases.map(({ name, fromMs, toMs }) => {
      return { name, from: secondOf(fromMs), to: secondOf(toMs) };
    }),
    lines: byClient(samples).map(([name, all]) => {
      const steps = groupBy(all, ({ dueMs }) => Math.floor(dueMs / PLOT_STEP_MS));
      return {
        name,
        points: steps.map(([, own]) => [secondOf(own[0]!.dueMs), waitMsAt(own, 100)]),
      };
    }),
  };
};

export const sectionOf = (run: Run): Section => {
  const { system, phases, copyMegabytesPerSecond: copy = NaN } = run;
  const lengths = phases.map(({ name, fromMs, toMs, megabytesPerSecond: rate }) => {
    const length = `${name} ${figure((toMs - fromMs) / 1000)} s`;
    if (rate === undefined) return length;
    return `${length} (${figure(rate)} MB/s, 1/${figure(copy / rate)} of the bare copy)`;
  });
  return {
    title: system,
    text: `Phases: ${lengths.join(', ')}.`,
    plots: [plotOf(run)],
    tables: [{ title: 'Times are in ms', rows: rowsOf(run).map(cellsOf) }],
  };
};
