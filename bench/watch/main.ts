/** `npm run bench:watch`: what idle watches cost other requests, and many watchers of one key. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import { YCSB } from '../cluster/jobs.ts';
import type { Job } from '../cluster/jobs.ts';
import { LoadGenerator, measured } from '../cluster/load.ts';
import { Nodes } from '../cluster/nodes.ts';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger, positiveNumber } from '../support/flags.ts';
import { median, rounded, sum } from '../support/numbers.ts';
import { reportFailure } from '../support/processes.ts';
import { writeJson } from '../support/table.ts';

type Options = {
  readonly nodes: number;
  readonly idle: number;
  readonly watchers: number;
  readonly puts: number;
  readonly rounds: number;
  readonly seconds: number;
  readonly warm: number;
  readonly json?: string;
};

const options = wakefulCommand('npm run bench:watch --')
  .description('Measures puts beside idle watches, and one key with many watchers.')
  .option('--nodes <count>', 'nodes of the cluster', positiveInteger, 3)
  .option('--idle <count>', 'watches of keys that nobody writes', positiveInteger, 10_000)
  .option('--watchers <count>', 'watchers of the one key', positiveInteger, 1000)
  .option('--puts <count>', 'puts of the one key', positiveInteger, 100)
  .option('--rounds <count>', 'turns with and without the idle watches', positiveInteger, 6)
  .option('--seconds <seconds>', 'length of a turn', positiveNumber, 1.5)
  .option('--warm <seconds>', 'warm-up', positiveNumber, 5)
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<Options>();

const KEYS = 10_000;
const VALUE_BYTES = 100;
/** Lets the nodes finish what opening or closing the watches left to do. */
const SETTLE_MS = 300;
const ARRIVAL_MS_MAX = 10_000;

const clientsOf = ({ addresses }: Nodes): readonly Client[] =>
  addresses.map((address) => connect(address, { addresses: 'given', timeoutMs: 30_000 }));

const closeAll = (clients: readonly Client[]): Promise<unknown> =>
  Promise.all(clients.map((client) => client.close('now')));

/** Opens the watches at all nodes in turn. Resolves once each has its first state. */
const watchAll = (
  clients: readonly Client[],
  keys: readonly string[],
  heard: (watcher: number, text: string | undefined) => void = () => undefined,
): Promise<unknown> =>
  Promise.all(
    keys.map(async (key, watcher) => {
      const states = clients[watcher % clients.length]!.watch(key);
      await states.next();
      void (async () => {
        for await (const state of states) heard(watcher, state.text());
      })().catch(reportFailure);
    }),
  );

const besideIdleWatches = async (nodes: Nodes): Promise<object> => {
  const generator = new LoadGenerator();
  const turn = async (seconds: number): Promise<number> => {
    const job: Job = {
      type: 'run',
      ...YCSB['put']!,
      seconds,
      keys: KEYS,
      valueBytes: VALUE_BYTES,
      pace: { type: 'closed', inFlight: 64 },
      timeoutMs: 5000,
    };
    await sleep(SETTLE_MS);
    return (await measured(generator, () => nodes.cpu, job)).serverMicroseconds;
  };
  const idle = Array.from({ length: options.idle }, (_, each) => `idle:${each}`);
  const [without, beside, openMs]: [number[], number[], number[]] = [[], [], []];
  const turnBeside = async (): Promise<void> => {
    const clients = clientsOf(nodes);
    const fromMs = performance.now();
    await watchAll(clients, idle);
    openMs.push(performance.now() - fromMs);
    beside.push(await turn(options.seconds));
    await closeAll(clients);
  };
  try {
    await generator.open(nodes.addresses, 8);
    await generator.fill(KEYS, VALUE_BYTES);
    await turn(options.warm);
    for (let round = 0; round < options.rounds; round++) {
      // Puts grow dearer as records remember more of them, so the order changes each round.
      if (round % 2 === 1) await turnBeside();
      without.push(await turn(options.seconds));
      if (round % 2 === 0) await turnBeside();
    }
  } finally {
    await generator.close();
  }
  const ratios = beside.map((each, round) => each / without[round]!);
  return {
    idleWatches: options.idle,
    openedInMs: Math.round(median(openMs)),
    putMicroseconds: Math.round(median(without)),
    besideMicroseconds: Math.round(median(beside)),
    ratio: rounded(median(ratios), 2),
    least: rounded(Math.min(...ratios), 2),
    most: rounded(Math.max(...ratios), 2),
  };
};

const oneKey = async (nodes: Nodes): Promise<object> => {
  const { watchers, puts } = options;
  const clients = clientsOf(nodes);
  const writer = connect(nodes.addresses);
  const seen = Array.from({ length: watchers }, () => ({ last: 0, states: 0, back: 0, atMs: 0 }));
  const arrived = (): number => seen.filter(({ last }) => last === puts).length;
  try {
    const keys = seen.map(() => 'one');
    await watchAll(clients, keys, (watcher, text) => {
      const { last, states, back } = seen[watcher]!;
      const now = { last: Number(text), states: states + 1, atMs: performance.now() };
      seen[watcher] = { ...now, back: back + Number(now.last < last) };
    });
    let context: Uint8Array | undefined;
    for (let put = 1; put <= puts; put++) {
      ({ context } = await writer.put('one', String(put), { context }));
    }
    const ackedMs = performance.now();
    while (arrived() < watchers && performance.now() < ackedMs + ARRIVAL_MS_MAX) await sleep(10);
    return {
      watchers,
      puts,
      atLastState: arrived(),
      lastAfterAckMs: rounded(Math.max(...seen.map(({ atMs }) => atMs)) - ackedMs, 1),
      statesEach: rounded(sum(seen.map(({ states }) => states)) / watchers, 1),
      stepsBack: sum(seen.map(({ back }) => back)),
    };
  } finally {
    await closeAll([writer, ...clients]);
  }
};

const main = async (): Promise<void> => {
  const nodes = await Nodes.start({ nodes: options.nodes });
  try {
    const idle = await besideIdleWatches(nodes);
    console.table([idle]);
    const many = await oneKey(nodes);
    console.table([many]);
    if (options.json !== undefined) writeJson(options.json, { idle, oneKey: many });
  } finally {
    await nodes.stop();
  }
};

await main().catch(reportFailure);
