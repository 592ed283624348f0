/** Measures the cores that a light, steady load of SETs takes, just after a start and when warm. */
import { figure, markdownTable } from '../support/markdown.ts';
import { median, percentile } from '../support/numbers.ts';
import { cpuSoFar } from '../support/processes.ts';
import { warmUntilLevel } from '../support/warm-up.ts';
import { openLoop } from '../tail/open-loop.ts';
import { closedLoop } from './closed-loop.ts';
import { ratioOf } from './commands-report.ts';
import { startersOf } from './commands.ts';
import type { CommandsPlan } from './commands.ts';
import { cpuWhenIdle } from './compare.ts';
import { clientOf, etcd } from './etcd.ts';
import { kvrocks } from './kvrocks.ts';
import type { Servers } from './system.ts';
import { connectionTo } from './valkey.ts';

export type SteadyPlan = Omit<CommandsPlan, 'commands'> & { readonly perSecond: number };

type Turn = { readonly cores: number; readonly p50Ms: number };
type Start = { readonly first: Turn; readonly warm: Turn[] };
export type SteadyColumn = { readonly version: string; readonly starts: Start[] };
type Writer = { readonly servers: Servers; set(): Promise<unknown>; close(): void };

const FIRST_SECONDS = 6;
const WARM_IN_FLIGHT = 64;

const writerOf = (servers: Servers, { keys, valueBytes }: SteadyPlan): Writer => {
  const [address, value] = [servers.addresses[0]!, 'v'.repeat(valueBytes)];
  const key = (): string => `k:${Math.floor(Math.random() * keys)}`;
  if (address.startsWith('redis:')) {
    const redis = connectionTo(address);
    return { servers, set: () => redis.set(key(), value), close: () => redis.disconnect() };
  }
  const client = clientOf(address);
  return { servers, set: () => client.put(key()).value(value).exec(), close: () => client.close() };
};

const play = async (
  { servers, set }: Writer,
  perSecond: number,
  seconds: number,
): Promise<Turn> => {
  const [cpuBefore, beganMs] = [cpuSoFar(servers.pids).seconds, performance.now()];
  const request = { client: servers.version, command: 'SET', isWrite: true, send: set };
  const samples = await openLoop(
    [request],
    perSecond,
    AbortSignal.timeout(Math.ceil(1000 * seconds)),
  );
  const failure = samples.find((sample) => sample.failure)?.failure;
  if (failure !== undefined) throw new Error(`${servers.version}: ${failure.message}`);
  const cpuMs = 1000 * (cpuSoFar(servers.pids).seconds - cpuBefore);
  const waitsMs = samples.map(({ waitMs }) => waitMs);
  return { cores: cpuMs / (performance.now() - beganMs), p50Ms: percentile(waitsMs, 50) };
};

export const compareSteady = async (
  plan: SteadyPlan,
  tell: (progress: string) => void,
): Promise<readonly SteadyColumn[]> => {
  const starters = [...startersOf(plan, [etcd, kvrocks], tell).entries()];
  const columns: SteadyColumn[] = [];
  for (let start = 0; start < plan.starts; start++) {
    tell(`start ${start + 1} of ${plan.starts}`);
    const running: (Writer & Pick<Start, 'warm'>)[] = [];
    try {
      for (const [at, starter] of start % 2 === 0 ? starters : starters.toReversed()) {
        const writer = { ...writerOf(await starter(), plan), warm: [] };
        running.push(writer);
        const first = await play(writer, plan.perSecond, FIRST_SECONDS);
        columns[at] ??= { version: writer.servers.version, starts: [] };
        columns[at].starts.push({ first, warm: writer.warm });
        await warmUntilLevel(
          async () => (await closedLoop(WARM_IN_FLIGHT, plan.warmSeconds, writer.set)).inTime,
        );
        await cpuWhenIdle(writer.servers.pids);
      }
      for (let round = 0; round < plan.rounds; round++) {
        for (const writer of round % 2 === 0 ? running : running.toReversed())
          writer.warm.push(await play(writer, plan.perSecond, plan.seconds));
      }
    } finally {
      for (const { close } of running) close();
      await Promise.all(running.map(({ servers }) => servers.stop()));
    }
  }
  return columns;
};

const ROWS: Readonly<Record<string, (start: Start) => number>> = {
  [`cores of all servers in the first ${FIRST_SECONDS} s`]: ({ first }) => first.cores,
  'cores when warm': ({ warm }) => median(warm.map(({ cores }) => cores)),
  'p50 when warm, ms': ({ warm }) => median(warm.map(({ p50Ms }) => p50Ms)),
};

export const steadyReportOf = (columns: readonly SteadyColumn[]): string =>
  markdownTable(
    ['', ...columns.map(({ version }) => version), ...(columns[1] ? ['First to second'] : [])],
    Object.entries(ROWS).map(([name, valueOf]) => [
      name,
      ...columns.map(({ starts }) => figure(median(starts.map(valueOf)))),
      ...ratioOf(columns, ({ starts }) => starts.map(valueOf)),
    ]),
  );
