/**
 * Runs kinds of call through one situation, and returns the figures of each kind:
 *
 *   prepare ──▶ strike, and start the calls ──▶ end the fault ──▶ wait until quiet ──▶ read and judge
 */
import { Testbed } from '../latency/testbed.ts';
import { STRONG_PREFIX } from './client-kinds.ts';
import { STARTS_MS, stateOf, wrongsOf } from './kind.ts';
import type { Application, Kind } from './kind.ts';
import { KINDS } from './kinds.ts';
import { SLOWDOWN } from './situation.ts';
import type { Situation } from './situation.ts';

export type Counts = Record<string, number>;

/** What one seed gave for one cell: a kind in a situation. */
export type Figures = {
  /** Failed calls, by the code of their error. */
  readonly failures: Counts;
  /** Wrong results, by their name. */
  readonly wrongs: Counts;
  /** Of all calls, including those that failed. */
  readonly medianMs: number;
  readonly slowestMs: number;
  /** Between peers, with clients and to disks. They are counted only for a kind that runs alone. */
  readonly bytes: Counts;
};

const MACHINES = { nodes: 3, slowdown: SLOWDOWN, partitions: 16 };
/** A Redis client has no timeout of its own. */
const CALL_MS_MAX = 30_000;
/** After the last call, this is enough for replicas and repairs in a healthy cluster. */
const TRAILING_MS = 1000;
/** After a fault, this is enough for hinted handoff and catching up. */
const QUIET_MS = 15_000;

const countsOf = (names: readonly string[]): Counts =>
  Object.fromEntries(
    Map.groupBy(names, String)
      .entries()
      .map(([name, { length }]) => [name, length]),
  );

/** Returns a function that tells the bytes since this call. */
const countBytes = ({ world }: Testbed, pools): (() => Counts) => {
  const bytes = { peer: 0, client: 0, disk: 0 };
  const { network, hosts } = world;
  const { observe } = network;
  const isNode = (name) => hosts.some((host) => host.name === name);
  network.observe = (from, to, frame, fate) => {
    bytes[isNode(from) && isNode(to) ? 'peer' : 'client'] += frame.length;
    observe(from, to, frame, fate);
  };
  world.observe((event) => {
    if (event.type !== 'written') return;
    for (const { key, value } of event.ops) bytes.disk += key.length + (value?.length ?? 0);
  });
  for (const { traffic } of pools) traffic.bytes = 0;
  const ofRedis = () => pools.reduce((sum, { traffic }) => sum + traffic.bytes, 0);
  return () => ({ ...bytes, client: bytes.client + ofRedis() });
};

class Run {
  readonly #situation: Situation;
  readonly #testbed: Testbed;
  readonly #padding: string;
  /** The application that writes what is given, and reads the final states. */
  readonly #owner: Application;
  #clients = 0;

  constructor(situation: Situation, seed: number) {
    const { machines, token, valueBytes = 100 } = situation;
    const strong = [{ prefix: STRONG_PREFIX, home: machines?.sites?.[0] ?? 'default' }];
    const testbed = new Testbed(seed, { ...MACHINES, strong, ...machines });
    const [host] = testbed.world.hosts;
    this.#situation = situation;
    this.#testbed = testbed;
    this.#padding = '~'.repeat(valueBytes);
    situation.arrange?.(testbed);
    this.#owner = {
      token,
      db: testbed.connect(host, { token }),
      rival: this.#connect(1),
      redis: testbed.redisAt(host, { token }),
      sentinel: testbed.redisAt(host, { token, sentinel: {} }),
      value: (word) => word + this.#padding,
      sleep: (ms) => testbed.sleep(ms),
    };
  }

  figures(kinds: readonly [string, Kind][]): Promise<Record<string, Figures>> {
    return this.#testbed.run(this.#play(kinds));
  }

  async #play(kinds: readonly [string, Kind][]): Promise<Record<string, Figures>> {
    const testbed = this.#testbed;
    const { before, strike, isAlone } = this.#situation;
    const cells = [];
    for (const [name, kind] of kinds) cells.push({ name, ...(await this.#prepare(name, kind)) });
    await before?.(testbed);
    await testbed.sleep(TRAILING_MS);

    const counted = isAlone && countBytes(testbed, [this.#owner.redis, this.#owner.sentinel]);
    const fault = strike?.(testbed);
    await Promise.all(cells.flatMap((cell) => cell.calls.map((call) => this.#make(cell, call))));
    await testbed.sleep(TRAILING_MS);
    const bytes = counted ? counted() : {};
    await fault;
    if (!isAlone) await testbed.sleep(QUIET_MS);

    const figures = {};
    for (const cell of cells) figures[cell.name] = { ...(await this.#judge(cell)), bytes };
    return figures;
  }

  #connect(at: number, own = {}) {
    const { token, client } = this.#situation;
    const options = { token, ...client?.(`user${++this.#clients}`), ...own };
    return this.#testbed.connect(this.#testbed.world.hosts[at], options);
  }

  async #prepare(kindName: string, kind: Kind) {
    const connect = (options?) => this.#connect(0, options);
    const app = { ...this.#owner, db: connect(), connect };
    // A running application is connected when a fault begins.
    await Promise.allSettled([app.db.get('connected'), app.rival.get('connected')]);
    const prepareCall = async (startMs: number, index: number) => {
      // No name is a prefix of another.
      const name = `${kindName.replaceAll(/\W+/g, '-')}/${index}/`;
      const keys = kind.keys?.(name) ?? [name];
      const prepare = async () => {
        await Promise.all(keys.map((key) => kind.given?.write(this.#owner, key)));
        return kind.prepare?.(app, name, index);
      };
      const { result: prepared, error } = await this.#bounded(prepare);
      return { name, keys, startMs, prepared, isPrepared: error === undefined };
    };
    return { kind, app, calls: await Promise.all((kind.startsMs ?? STARTS_MS).map(prepareCall)) };
  }

  async #make({ kind, app }, call): Promise<void> {
    const { clock } = this.#testbed.world;
    if (!call.isPrepared) return;
    await this.#testbed.sleep(call.startMs);
    const startedMs = clock.nowMs;
    const { result, error } = await this.#bounded(() => kind.call(app, call.name, call.prepared));
    Object.assign(call, { result, error, tookMs: clock.nowMs - startedMs });
  }

  /** Resolves to `{ result }` or `{ error }`. */
  #bounded(task: () => Promise<unknown>) {
    const { promise, resolve } = Promise.withResolvers();
    const giveUp = () => resolve({ error: { code: 'no answer' } });
    const timer = this.#testbed.world.clock.schedule(giveUp, CALL_MS_MAX);
    Promise.try(task).then(
      (result) => resolve({ result }),
      (error) => resolve({ error }),
    );
    return promise.finally(timer.cancel);
  }

  async #judge({ kind, calls }): Promise<Omit<Figures, 'bytes'>> {
    const unpadded = (text: string): string => text.replaceAll(this.#padding, '');
    const shorten = (_, item) => (typeof item === 'string' ? unpadded(item) : item);
    const wrongsOfCall = async ({ keys, prepared, result, error }) => {
      const read = () => Promise.all(keys.map((key) => (kind.read ?? stateOf)(this.#owner, key)));
      const { result: states } = await this.#bounded(read);
      if (states === undefined) return ['unreadable key'];
      const isJudged = result !== undefined && ('result' in kind || kind.check !== undefined);
      const answer = isJudged ? JSON.parse(JSON.stringify(result, shorten)) : undefined;
      return wrongsOf(kind, { prepared, result: answer, error, states: states.map(unpadded) });
    };
    const made = calls.filter(({ isPrepared }) => isPrepared);
    const codeOf = ({ isPrepared, error }) =>
      isPrepared ? (error === undefined ? [] : (error.code ?? String(error))) : 'not prepared';
    const times = made.map(({ tookMs }) => tookMs).sort((a, b) => a - b);
    return {
      failures: countsOf(calls.flatMap(codeOf)),
      wrongs: countsOf((await Promise.all(made.map(wrongsOfCall))).flat()),
      medianMs: times[times.length >> 1] ?? 0,
      slowestMs: times.at(-1) ?? 0,
    };
  }
}

/** Returns the figures of each kind whose name matches `pattern`. */
export const runSituation = async (
  situation: Situation,
  seed: number,
  pattern = /(?:)/,
): Promise<Record<string, Figures>> => {
  const kinds = Object.entries(situation.kinds ?? KINDS).filter(([name]) => pattern.test(name));
  const figures = {};
  for (const together of situation.isAlone ? kinds.map((kind) => [kind]) : [kinds]) {
    Object.assign(figures, await new Run(situation, seed).figures(together));
  }
  return figures;
};
