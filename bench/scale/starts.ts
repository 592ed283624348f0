/**
 * How long a node takes to start, and what that costs, against the number of keys it holds: after a
 * clean stop, and after kill -9 in the middle of writes. The other two nodes keep running.
 */
import { join } from 'node:path';
import { connect } from '../../src/client/index.ts';
import { YCSB, keyOf } from '../cluster/jobs.ts';
import { LoadGenerator } from '../cluster/load.ts';
import type { Nodes } from '../cluster/nodes.ts';
import { median, rounded } from '../support/numbers.ts';
import { cpuSoFar, diskReads, loadAverage, mappedMb } from '../support/processes.ts';
import { DATA_FILE, cluster } from './directories.ts';
import type { Filled } from './directories.ts';

export type Start = {
  readonly keys: number;
  readonly after: 'a clean stop' | 'kill -9';
  /** From the spawn of the process until it listens, its storage open and its trees read. */
  readonly listensMs: number;
  /** Until it has answered a get with R = 2. */
  readonly answersMs: number;
  /** CPU that it had used by then, ms. */
  readonly cpuMs: number;
  /** The part of the data file that it had touched by then. */
  readonly touchedMb: number;
  readonly pagesRead: number;
  readonly loadAverage: number;
};

const CONNECTIONS = 18;
const IN_FLIGHT = 36;
const WRITING_SECONDS = 4;
const ANSWER_TIMEOUT_MS = 250;
const ANSWERING_MS_MAX = 60_000;

export const starts = async (
  directories: readonly Filled[],
  valueBytes: number,
  rounds: number,
  tell: (line: string) => void,
): Promise<readonly Start[]> => {
  const found: Start[] = [];
  for (const { keys, dir } of directories) {
    const nodes = await cluster(dir);
    const generator = new LoadGenerator();
    const file = join(dir, 'n1', DATA_FILE);
    try {
      await generator.open(nodes.addresses.slice(1), CONNECTIONS);
      for (let round = 0; round < rounds; round++) {
        await written(generator, keys, valueBytes);
        await nodes.end(0);
        found.push({ keys, after: 'a clean stop', ...(await started(nodes, file)) });
        const writing = written(generator, keys, valueBytes);
        setTimeout(() => nodes.kill(0), (WRITING_SECONDS * 1000) / 2);
        await writing;
        found.push({ keys, after: 'kill -9', ...(await started(nodes, file)) });
        for (const each of found.slice(-2)) tell(JSON.stringify(each));
      }
    } finally {
      await generator.close();
      await nodes.stop();
    }
  }
  return found;
};

/** Writes keys everywhere through the other two nodes, which pass on to the first its share. */
const written = (generator: LoadGenerator, keys: number, valueBytes: number): Promise<unknown> =>
  generator.run({
    type: 'run',
    seconds: WRITING_SECONDS,
    pace: { type: 'closed', inFlight: IN_FLIGHT },
    timeoutMs: 10_000,
    keys,
    valueBytes,
    ...YCSB['put']!,
  });

const started = async (nodes: Nodes, file: string): Promise<Omit<Start, 'keys' | 'after'>> => {
  const beganMs = performance.now();
  const elapsedMs = (): number => rounded(performance.now() - beganMs, 0);
  nodes.launch(0);
  await nodes.listening(0);
  const listensMs = elapsedMs();
  await answering(nodes.addresses[0]!);
  const answersMs = elapsedMs();
  const pids = nodes.pids.slice(0, 1);
  const cpuMs = rounded(cpuSoFar(pids).seconds * 1000, 0);
  const [touchedMb, pagesRead] = [rounded(mappedMb(pids[0]!, file), 1), diskReads(pids)];
  const load = rounded(loadAverage(), 1);
  await nodes.healthy();
  return { listensMs, answersMs, cpuMs, touchedMb, pagesRead, loadAverage: load };
};

/** Uses a new client for each try, since the pause of one that retries would be measured, too. */
const answering = async (address: string): Promise<void> => {
  const deadlineMs = performance.now() + ANSWERING_MS_MAX;
  for (;;) {
    const client = connect(address, { retriesMax: 0 });
    try {
      await client.get(keyOf(0), { r: 2, timeoutMs: ANSWER_TIMEOUT_MS });
      return;
    } catch (error) {
      if (performance.now() > deadlineMs) throw error;
    } finally {
      await client.close('now');
    }
  }
};

export const startRows = (found: readonly Start[], directories: readonly Filled[]): object[] =>
  directories.flatMap(({ keys, fileMb }) =>
    (['a clean stop', 'kill -9'] as const).map((after) => {
      const at = found.filter((each) => each.keys === keys && each.after === after);
      return {
        ...{ keys, 'MB of the file': fileMb, after },
        'listens, ms': middle(at, ({ listensMs }) => listensMs, 0),
        'answers, ms': middle(at, ({ answersMs }) => answersMs, 0),
        'CPU, ms': middle(at, ({ cpuMs }) => cpuMs, 0),
        'MB touched': middle(at, ({ touchedMb }) => touchedMb, 1),
        'pages read from disk': middle(at, ({ pagesRead }) => pagesRead, 0),
        'load average': middle(at, (each) => each.loadAverage, 1),
      };
    }),
  );

/** The median of what was measured more than once. */
const middle = <T>(of: readonly T[], value: (each: T) => number, digits: number): number =>
  of.length === 0 ? NaN : rounded(median(of.map(value)), digits);
