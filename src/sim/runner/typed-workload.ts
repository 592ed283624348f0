/**
 * Simulated clients of counters, collections and sessions. They meet on a few keys, each through any
 * node and either port, and never repeat a request. A key that has had its share of changes gives
 * way to a new one.
 */
import { hexOf, putId, showKey } from '../../core/base/ids.ts';
import { contentOf } from '../../core/datatypes/content.ts';
import type { Command } from '../../core/datatypes/operation.ts';
import { stateOf } from '../../core/datatypes/record-state.ts';
import { isError } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { marksOf } from '../../core/base/errors.ts';
import { EMPTY_RECORD } from '../../core/record/record.ts';
import { DEFAULT_CONFIG } from '../../node/config/config.ts';
import type { Config } from '../../node/config/config.ts';
import { isRecordKey, keyOfRecordKey } from '../../node/storage/stored.ts';
import type { Random } from '../../ports/random.ts';
import type { HandledReply, HandledRequest } from '../../wire/client-messages.ts';
import { checkConvergence, livingOwners, rootsAreEqual, servingHosts } from '../checkers/checks.ts';
import { MergedExpiries, checkRemoval, isSwept } from '../checkers/expired-keys.ts';
import { degradedCheckOf } from '../checkers/round-reads.ts';
import { checkSegments } from '../checkers/segments.ts';
import { checkFinalView, checkView } from '../checkers/typed-keys.ts';
import type { Change, TypedKey, View } from '../checkers/typed-keys.ts';
import { EPOCH_MS } from '../runtime/clock.ts';
import { demand } from '../runtime/invariants.ts';
import { randomStream } from '../runtime/random.ts';
import { keyOfLabel, labelAt } from '../world/key-labels.ts';
import { hasTrueClocks, slowestRateOf } from '../world/scenario.ts';
import type { Scenario } from '../world/scenario.ts';
import type { Host } from '../world/world.ts';
import { RedisClients } from './redis-clients.ts';
import { SIDE_PREFIX } from './side-workload.ts';
import type { SideDependencies, SideWorkload } from './side-workload.ts';
import type { Stepper } from './stepper.ts';
import { TRY_TIMEOUT_MS } from './tries.ts';
import { CHANGES_MAX, DIALECTS, stringOf } from './typed-commands.ts';
import type { Dialect } from './typed-commands.ts';

/** The chances are those of each change. */
type Plan = TypedKey & {
  readonly dialect: Dialect;
  readonly deletes: number;
  readonly expiries: number;
  readonly plainPuts: number;
  readonly plainDeletes: number;
};

const CLIENTS = 4;
/** So many of them send their operations through the Redis port. */
const REDIS_CLIENTS = 2;
const KEYS_AT_ONCE = 3;
const PAUSE_MS_MAX = 300;
const TTL_MS_MAX = 1500;
const UNNOTICED_STALL_MS = DEFAULT_CONFIG.detectorTickMs + DEFAULT_CONFIG.suspicion.downAfterMs;
/** Long enough for the last expiry, and a sweep that waits for silent nodes. */
const SWEEP_MS_MAX = 8000;
const DAY_MS = 86_400_000;
/** Of the seeds that have no other side workload. */
const SEEDS_WITH_TYPED_KEYS = 0.7;

export const hasTypedKeys = (scenario: Scenario): boolean =>
  !scenario.holdsFeatures &&
  randomStream(scenario.seed, 'has typed keys').fraction() < SEEDS_WITH_TYPED_KEYS;

/** Expired keys of any size are deleted while the faults last. */
export const withEagerSweeps = (config: Config): Config => ({
  ...config,
  reap: { ...config.reap, intervalMs: 500, expiredBytesMin: 0 },
});

export class TypedWorkload implements SideWorkload {
  readonly #dependencies: SideDependencies;
  readonly #random: Random;
  readonly #redis: RedisClients;
  readonly #keys: Plan[] = [];
  /** Half of the seeds have all kinds of key. The others have two, which so meet more faults. */
  readonly #dialects: readonly Dialect[];
  /** The keys that still take changes. */
  readonly #open: Plan[];
  #running = 0;
  #isEnding = false;

  constructor(dependencies: SideDependencies) {
    this.#dependencies = dependencies;
    this.#random = dependencies.world.random('typed keys');
    this.#redis = new RedisClients(dependencies);
    const all = Object.values<Dialect>(DIALECTS);
    this.#dialects = this.#chance(0.5) ? all : [this.#pick(all), this.#pick(all)];
    this.#open = Array.from({ length: KEYS_AT_ONCE }, () => this.#newKey());
  }

  start(): void {
    const { world, scenario, history, judge, digest, count } = this.#dependencies;
    const expiries = new MergedExpiries();
    world.observe((event) => {
      if (event.type !== 'committed' || event.result.type !== 'durable') return;
      judge.check(() => checkSegments(event.host, event.ops, digest, count));
      for (const { table, key: row } of event.ops) {
        const stored = table === 'records' && isRecordKey(row) ? keyOfRecordKey(row) : undefined;
        const key = stored && this.#keys.find(({ name }) => keyOfLabel(name) === stored);
        if (key) judge.check(() => expiries.stored(event.host, key.name));
      }
    });
    this.#keepReading(world.random('typed reads'));
    world.observe((event) => {
      if (event.type !== 'said' || !event.text.includes(' delete.expired ')) return;
      count('expired key removed');
      const key = this.#keys.find(({ name }) =>
        event.text.includes(shown(showKey(keyOfLabel(name)))),
      )!;
      const w = Math.min(scenario.config.defaultW, scenario.n);
      if (hasTrueClocks(scenario)) judge.check(() => checkRemoval(key, w, history));
    });
    for (; this.#running < CLIENTS; this.#running++) this.#next(this.#running);
  }

  end(stepper: Stepper): void {
    this.#isEnding = true;
    stepper.advanceUntil('the clients of typed keys end', () => this.#running === 0);
  }

  settle(stepper: Stepper): void {
    const { world, scenario } = this.#dependencies;
    const lastExpiryMs = this.#wallMs + TTL_MS_MAX;
    const isEqual = (): boolean => scenario.hintsOnly || rootsAreEqual(world);
    const isDone = (): boolean =>
      isEqual() && this.#keys.every((key) => isSwept(world, key, lastExpiryMs));
    stepper.advanceUntil('owners become equal', isEqual);
    const mayWait = !hasTrueClocks(scenario) || world.hosts.some(({ node }) => node === undefined);
    if (mayWait) stepper.advanceWhile(SWEEP_MS_MAX, () => !isDone());
    else stepper.advanceUntil('expired typed keys are removed', isDone);
  }

  checkFinal(stepper: Stepper): void {
    const { world, scenario, history } = this.#dependencies;
    const strikes = scenario.strikes.map(({ kind }) => kind);
    const ending = {
      history,
      epochMs: hasTrueClocks(scenario) ? EPOCH_MS : undefined,
      mayHideSleep: strikes.includes('sleep') && strikes.includes('clock-jump'),
      nowMs: this.#wallMs,
    };
    const replies: HandledReply[] = [];
    const read = (at: number): void => {
      const key = this.#keys[at];
      if (key === undefined) return;
      const host = this.#pick(servingHosts(world));
      const r = livingOwners(world, key.name, host).length;
      world.ask(host, { ...operationOf(key, [key.dialect.read]), r }, (reply) => {
        read(replies.push(reply));
      });
    };
    for (const key of this.#keys) this.#checkOneType(key);
    read(0);
    stepper.advanceUntil('typed keys are read', () => replies.length === this.#keys.length);
    for (const [at, reply] of replies.entries()) {
      const key = this.#keys[at]!;
      demand(reply.type === 'operated', 'calm reads succeed', key.name, () => shown(reply));
      const view = reply.type === 'operated' ? viewOf(key, reply.results[0]!) : undefined;
      world.say(`final ${key.name} = ${shown(view)}`);
      if (view !== undefined) checkFinalView(key, view, ending);
    }
  }

  #checkOneType({ name }: Plan): void {
    const { world, count } = this.#dependencies;
    const nowMs = this.#wallMs;
    const contents = livingOwners(world, name).map(({ node }) => {
      const record = node!.recordOf(keyOfLabel(name)) ?? EMPTY_RECORD;
      if (record.siblings.length > 1) count('typed siblings merged');
      return shown(contentOf(stateOf(record, nowMs, node!.segmentsOf(keyOfLabel(name))), nowMs));
    });
    const distinct = [...new Set(contents)];
    demand(distinct.length <= 1, 'one type everywhere', name, () => distinct.join(' and '));
    // Owners purge a key that expires just now one after another.
    if (distinct[0] !== shown({ type: 'none' })) checkConvergence(world, [name]);
  }

  #newKey(): Plan {
    const dialect = this.#pick(this.#dialects);
    const hasPlain = this.#chance(0.25);
    const key: Plan = {
      name: labelAt(`${SIDE_PREFIX}typed`, this.#keys.length),
      changes: [],
      dialect,
      deletes: this.#pick([0, 0.1]),
      expiries: this.#pick([0, 0, 0.08]),
      plainPuts: hasPlain && dialect.read === 'get' ? 0.15 : 0,
      plainDeletes: hasPlain ? this.#pick([0, 0.1]) : 0,
    };
    this.#keys.push(key);
    return key;
  }

  /** A client sends one change or several at once, which then share a round. */
  #next(client: number): void {
    this.#dependencies.world.clock.schedule(() => {
      if (this.#isEnding) return void (this.#running -= 1);
      const slot = this.#random.integer(KEYS_AT_ONCE);
      const redisHost = client < REDIS_CLIENTS ? this.#anyHost() : undefined;
      let open = this.#pick([1, 1, 1, 3]);
      for (let left = open; left > 0; left--) {
        if (this.#open[slot]!.changes.length === CHANGES_MAX) this.#open[slot] = this.#newKey();
        this.#change(this.#open[slot]!, redisHost, () => --open === 0 && this.#next(client));
      }
    }, this.#random.fraction() * PAUSE_MS_MAX);
  }

  /** One more client only reads, which takes another path than a change does (T1). */
  #keepReading(random: Random): void {
    const { world, judge, count } = this.#dependencies;
    if (this.#isEnding) return;
    const hosts = world.hosts.filter(({ gone }) => !gone);
    const key = this.#open[random.integer(KEYS_AT_ONCE)]!;
    world.ask(
      hosts[random.integer(hosts.length)]!,
      operationOf(key, [key.dialect.read]),
      (reply) => {
        if (reply.type !== 'operated') return;
        judge.check(() => viewOf(key, ...reply.results));
        count('typed key only read');
      },
    );
    world.clock.schedule(() => this.#keepReading(random), random.fraction() * PAUSE_MS_MAX);
  }

  #anyHost(): Host {
    return this.#pick(this.#dependencies.world.hosts.filter(({ gone }) => !gone));
  }

  #change(key: Plan, redisHost: Host | undefined, ended: () => void): void {
    const { world, scenario, judge, count } = this.#dependencies;
    const change = this.#drawn(key);
    key.changes.push(change);
    const n = Math.min(scenario.n, scenario.founders);
    const w = Math.min(this.#pick([1, 2, 2]), n);
    const isRedis = redisHost !== undefined && !change.isPlain;
    const dw = isRedis ? scenario.config.defaultDw : this.#pick([1, w]);
    const scope = scenario.layout !== undefined && this.#chance(0.1) ? 'all' : undefined;
    const line = key.dialect.commandOf(change);
    // Only a SET that reads nothing is repeated at another owner (RULES T7).
    const isBlind = change.kind === 'set' && this.#chance(0.5);
    const lines = isBlind ? [line] : [key.dialect.read, line];
    const request = change.isPlain ? this.#plainWrite(key, change) : operationOf(key, lines);
    const host = redisHost ?? this.#anyHost();
    const said = `#${change.id} of ${key.name}`;
    world.say(`${said} goes to ${host.id}: ${change.isPlain ? 'plain ' : ''}${line} (dw=${dw})`);
    const end = (outcome: Change['outcome'], words: string): void => {
      if (change.outcome !== 'open') return;
      silence.cancel();
      [change.outcome, change.endedMs] = [outcome, world.clock.nowMs];
      world.say(`${said} is ${outcome}: ${words}`);
      count(`operation ${outcome}`);
      ended();
    };
    const silence = world.clock.schedule(() => end('unknown', 'no answer'), TRY_TIMEOUT_MS + 200);
    const checkDegraded = degradedCheckOf(world, key.name, scenario.config.defaultR);
    const hear = (reply: HandledReply): void => {
      if (!change.isPlain) change.beginByMs = Math.min(change.beginByMs, world.clock.nowMs);
      if (reply.type === 'failed') {
        end(marksOf(reply.code, reply.details).outcome, reply.code);
      } else if (reply.type === 'applied') {
        change.durable = reply.durable;
        end('applied', `on disk ${reply.durable.join()}`);
      } else if (reply.type === 'operated') {
        // The reply does not name the disks. Only their number and their site matter.
        change.durable = Array.from({ length: dw }, () => reply.node);
        if (!isBlind) judge.check(() => (change.saw = viewOf(key, ...reply.results)));
        if (reply.degraded) {
          count('operation on a degraded read');
          judge.check(() => checkDegraded(reply.node));
        }
        end('applied', `${reply.node} saw ${shown(change.saw)}`);
      }
    };
    if (!isRedis) return world.ask(host, { ...request, w, dw, scope }, hear);
    count('operation through the Redis port');
    // The timeout of a command runs only once the earlier ones of its key are answered.
    change.beginByMs = Infinity;
    this.#redis.operate(host, keyOfLabel(key.name), lines, hear);
  }

  #drawn({ changes, dialect, deletes, expiries, plainPuts, plainDeletes }: Plan): Change {
    let [kind, isPlain] = [this.#pick(dialect.kinds), false];
    if (this.#chance(deletes)) kind = 'delete';
    else if (this.#chance(expiries)) kind = 'expire';
    else if (this.#chance(plainPuts)) [kind, isPlain] = ['set', true];
    else if (this.#chance(plainDeletes)) [kind, isPlain] = ['delete', true];
    // Most lifetimes are short, so that they end while the key still takes changes.
    const shortMs = 1 + Math.floor(this.#random.fraction() ** 3 * TTL_MS_MAX);
    const ttlMs = kind === 'touch' ? DAY_MS : shortMs;
    const slowestRate = slowestRateOf(this.#dependencies.scenario);
    return {
      id: changes.length,
      kind,
      isPlain,
      expiresAt: kind === 'expire' || kind === 'touch' ? this.#wallMs + ttlMs : Infinity,
      startedMs: this.#dependencies.world.clock.nowMs,
      endedMs: Infinity,
      beginByMs:
        this.#dependencies.world.clock.nowMs + (UNNOTICED_STALL_MS + TRY_TIMEOUT_MS) / slowestRate,
      outcome: 'open',
      durable: [],
      saw: undefined,
    };
  }

  #plainWrite({ name }: Plan, { kind, id }: Change): Request<'put'> {
    return {
      type: 'put',
      key: keyOfLabel(name),
      value: kind === 'delete' ? 'tombstone' : new TextEncoder().encode(stringOf(id)),
      contexts: [],
      putId: putId(hexOf(this.#random.bytes(8))),
      writtenAt: this.#wallMs,
      attempt: 1,
      mode: this.#pick(['causal', 'last-write-wins'] as const),
      strict: false,
      timeoutMs: TRY_TIMEOUT_MS,
    };
  }

  get #wallMs(): number {
    return EPOCH_MS + Math.floor(this.#dependencies.world.clock.nowMs);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.integer(items.length)]!;
  }

  #chance(share: number): boolean {
    return this.#random.fraction() < share;
  }
}

type Request<Type> = Extract<HandledRequest, { readonly type: Type }>;

const operationOf = ({ name }: Plan, lines: readonly string[]): Request<'operate'> => ({
  type: 'operate',
  key: keyOfLabel(name),
  commands: lines.map(commandIn),
  stopsAtError: false,
  timeoutMs: TRY_TIMEOUT_MS,
});

const commandIn = (line: string): Command => {
  const [name, ...args] = line.split(' ');
  return { name: name!, args: args.map((arg) => new TextEncoder().encode(arg)) };
};

/** By the first of `results`, which is that of the read. Throws InvariantBroken. */
const viewOf = (key: Plan, ...results: readonly Result[]): View | undefined => {
  if (key.dialect.viewOf === undefined) return undefined;
  demand(!results.some(isError), 'one type everywhere', key.name, () => shown(results));
  const view = key.dialect.viewOf(results[0]!);
  checkView(key, view);
  return view;
};

const shown = (value: unknown): string =>
  JSON.stringify(value ?? null, (_, it: unknown) => (typeof it === 'bigint' ? `${it}` : it));
