/**
 * What the inspector costs: CPU of three servers per operation without it, with one that nobody
 * looks at, with a page that samples one request in a hundred, and with one that records all.
 *
 *   npm run build && node dist/bench/inspector/cost.js [--rounds 5] [--seconds 3]
 *
 * Two clusters run at once, one without admin listeners; the cases take turns in every round, so
 * that other work of the machine affects all of them. Reports the median over the rounds.
 */
import { parseArgs } from 'node:util';
import { WebSocket } from 'ws';
import type { FeedMessage, PageMessage } from '../../src/inspector/data/records.ts';
import { YCSB } from '../cluster/jobs.ts';
import type { Job } from '../cluster/jobs.ts';
import { LoadGenerator, measured } from '../cluster/load.ts';
import type { Measured } from '../cluster/load.ts';
import { Nodes } from '../cluster/nodes.ts';
import { median } from '../support/numbers.ts';

const KEYS = 10_000;
const VALUE_BYTES = 100;
const OPERATIONS = ['get', 'put'] as const;
const WARM_SECONDS = 6;
/** The pause after a change of sampling, since leases are renewed every second. */
const SETTLE_MS = 1500;

const { values: flags } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '3' },
  },
});

/** To nodes it looks like a page that draws every record at once. */
class Page {
  records = 0;
  dropped = 0;
  readonly #ws: WebSocket;

  private constructor(ws: WebSocket) {
    this.#ws = ws;
    ws.on('message', (data: Buffer) => {
      const message = JSON.parse(data.toString()) as FeedMessage;
      if (message.type !== 'tell' || message.tell.type !== 'records') return;
      this.records += message.tell.records.length;
      this.dropped += message.tell.dropped;
      this.#say({ type: 'taken', records: message.tell.records.length });
    });
  }

  static async open(inspector: string, sampleEvery: number): Promise<Page> {
    const ws = new WebSocket(`${inspector.replace('http', 'ws')}/feed`);
    const page = new Page(ws);
    await new Promise((resolve, reject) => {
      ws.once('open', resolve);
      ws.once('error', reject);
    });
    page.#say({ type: 'watch', sampleEvery });
    await new Promise((resolve) => setTimeout(resolve, SETTLE_MS));
    return page;
  }

  async close(): Promise<void> {
    this.#ws.terminate();
    await new Promise((resolve) => setTimeout(resolve, SETTLE_MS));
  }

  #say(message: PageMessage): void {
    this.#ws.send(JSON.stringify(message));
  }
}

type Cluster = { readonly nodes: Nodes; readonly generator: LoadGenerator };
type Case = { readonly name: string; readonly on: Cluster; readonly sampleEvery?: number };

const jobOf = (operation: (typeof OPERATIONS)[number], seconds: number): Job => ({
  ...{ type: 'run', seconds, pace: { type: 'closed', inFlight: 64 }, ...YCSB[operation]! },
  ...{ keys: KEYS, valueBytes: VALUE_BYTES, dw: 0, timeoutMs: 5000 },
});

const main = async (): Promise<void> => {
  const clusters: Cluster[] = [];
  try {
    for (const inspector of [{ inspector: 'off' }, {}] as const) {
      const nodes = await Nodes.start({ nodes: 3, ...inspector });
      const generator = new LoadGenerator();
      clusters.push({ nodes, generator });
      await generator.open(nodes.addresses, nodes.addresses.length);
      await generator.fill(KEYS, VALUE_BYTES);
      for (const operation of [...OPERATIONS].reverse()) {
        await generator.run(jobOf(operation, WARM_SECONDS));
      }
    }
    const [bare, watched] = clusters as [Cluster, Cluster];
    const cases: readonly Case[] = [
      { name: 'no inspector (--admin off)', on: bare },
      { name: 'nobody looks', on: watched },
      { name: 'a page, 1 request in 100', on: watched, sampleEvery: 100 },
      { name: 'a page, every request', on: watched, sampleEvery: 1 },
    ];
    const found = new Map<string, Measured[]>();
    const told = new Map<string, string>();
    for (let round = 0; round < Number(flags.rounds); round++) {
      for (const { name, on, sampleEvery } of cases) {
        const page =
          sampleEvery === undefined ? undefined : await Page.open(on.nodes.inspector, sampleEvery);
        for (const operation of OPERATIONS) {
          const id = `${operation} | ${name}`;
          const job = jobOf(operation, Number(flags.seconds));
          const run = await measured(on.generator, () => on.nodes.cpu, job);
          found.set(id, [...(found.get(id) ?? []), run]);
        }
        if (page !== undefined) told.set(name, `${page.records} drawn, ${page.dropped} dropped`);
        await page?.close();
      }
    }
    const rows = OPERATIONS.flatMap((operation) => {
      const micro = (name: string) =>
        median(found.get(`${operation} | ${name}`)!.map((each) => each.serverMicroseconds));
      return cases.map(({ name }) => ({
        operation,
        inspector: name,
        'server µs': Math.round(micro(name)),
        'of none': `${(micro(name) / micro(cases[0]!.name)).toFixed(2)}×`,
        'per second': Math.round(
          median(found.get(`${operation} | ${name}`)!.map((each) => each.perSecond)),
        ),
        'records of the last round': told.get(name) ?? '',
      }));
    });
    console.table(rows);
  } finally {
    for (const { nodes, generator } of clusters) {
      await generator.close();
      await nodes.stop();
    }
  }
};

await main();
