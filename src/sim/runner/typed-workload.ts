/**
 * Simulated clients of counters, collections and sessions. They meet on a few keys, each through any
 * node and either port. A key that has had its share of changes gives way to a new one.
 */
import { contentOf } from '../../core/datatypes/content.ts';
import { stateOf } from '../../core/datatypes/record-state.ts';
import { EMPTY_RECORD } from '../../core/record/record.ts';
import type { Config } from '../../node/runtime/config/config.ts';
import { isRecordKey, keyOfRecordKey } from '../../node/storage/rows/stored.ts';
import type { Random } from '../../ports/random.ts';
import type { HandledReply } from '../../wire/client-messages.ts';
import { checkConvergence, livingOwners, rootsAreEqual, servingHosts } from '../checkers/checks.ts';
import { MergedExpiries, checkRemoval, isSwept } from '../checkers/expired-keys.ts';
import { checkSegments } from '../checkers/segments.ts';
import { isSweepOf } from '../checkers/stale-copies.ts';
import { StoredRuns } from '../checkers/stored-runs.ts';
import { checkFinalView } from '../checkers/typed-keys.ts';
import type { Change } from '../checkers/typed-keys.ts';
import { EPOCH_MS } from '../runtime/clock.ts';
import { demand } from '../runtime/invariants.ts';
import { pick } from '../runtime/random.ts';
import { keyOfLabel, labelAt } from '../world/key-labels.ts';
import { hasTrueClocks } from '../world/scenario.ts';
import { CACHE_PREFIX, Evictions } from './evictions.ts';
import { Renewals } from './renewals.ts';
import type { PlannedChange, TypedKeys } from './renewals.ts';
import { RetriedDeletes } from './retried-deletes.ts';
import { SIDE_PREFIX } from './side-workload.ts';
import type { SideDependencies, SideWorkload } from './side-workload.ts';
import type { Stepper } from './stepper.ts';
import { ARGUMENT_MAX, tableDialect } from './table-commands.ts';
import { CHANGES_MAX, DIALECTS } from './typed-commands.ts';
import type { Dialect } from './typed-commands.ts';
import { TypedRequests, operationOf, shown, viewOf } from './typed-requests.ts';
import type { KeyWithDialect } from './typed-requests.ts';

/** The chances are those of each change. */
type Plan = KeyWithDialect & {
  readonly deletes: number;
  readonly expiries: number;
  readonly plainPuts: number;
  readonly plainDeletes: number;
};

/** Changes begin at random, whether earlier ones have ended or not. */
const PAUSE_MS_MAX = 120;
const READ_PAUSE_MS_MAX = 300;
const REDIS_SHARE = 1 / 3;
/** Long enough for a sweep that waits for silent nodes. */
const SWEEP_MS_MAX = 6500;
const DAY_MS = 86_400_000;

/** `table` stands for commands that each key draws from the command table. */
const KINDS_OF_KEY = [...Object.values<Dialect>(DIALECTS), 'table', 'table', 'table'] as const;

/** Expired keys of any size are deleted while the faults last. */
export const withEagerSweeps = (config: Config): Config => ({
  ...config,
  reap: { ...config.reap, intervalMs: 500, expiredBytesMin: 0 },
});

export class TypedWorkload implements SideWorkload {
  readonly #dependencies: SideDependencies;
  readonly #random: Random;
  readonly #requests: TypedRequests;
  readonly #keys: Plan[] = [];
  readonly #kindsOfKey: readonly (Dialect | 'table')[];
  /** The keys that still take changes. The more they are, the more faults each lives through. */
  readonly #open: Plan[];
  readonly #runs = new StoredRuns();
  readonly #forClients: TypedKeys = {
    isEnding: () => this.#isEnding,
    newKey: (dialect) => this.#newKey(dialect),
    send: (key, planned, ended) => this.#send(key, planned, ended),
  };
  readonly #deletes: RetriedDeletes;
  readonly #evictions: Evictions | undefined;
  #unanswered = 0;
  #isEnding = false;

  constructor(dependencies: SideDependencies) {
    this.#dependencies = dependencies;
    this.#random = dependencies.world.random('typed keys');
    this.#requests = new TypedRequests(dependencies);
    this.#deletes = new RetriedDeletes(dependencies, this.#forClients, this.#requests);
    if (dependencies.scenario.evicts) this.#evictions = new Evictions(dependencies, this.#keys);
    const kinds = this.#pick([2, 3, 6]);
    this.#kindsOfKey = Array.from({ length: kinds }, () => this.#pick(KINDS_OF_KEY));
    this.#open = Array.from({ length: this.#pick([2, 5, 10]) }, () => this.#newOpenKey());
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
        if (!key) continue;
        judge.check(() => expiries.stored(event.host, key.name));
        this.#runs.look(event.host, key.name);
        this.#deletes.look(event.host, key.name);
      }
    });
    this.#keepReading(world.random('typed reads'));
    world.observe((event) => {
      if (event.type !== 'said' || !event.text.includes(' delete.expired ')) return;
      count('expired key removed');
      const key = this.#keys.find((each) => isSweepOf(each, event.text))!;
      const w = Math.min(scenario.config.defaultW, scenario.n);
      if (hasTrueClocks(scenario)) judge.check(() => checkRemoval(key, w, history));
    });
    this.#evictions?.start();
    this.#keepChanging();
    this.#deletes.keepDeleting();
    if (hasTrueClocks(scenario)) new Renewals(this.#dependencies, this.#forClients).keepRenewing();
  }

  end(stepper: Stepper): void {
    this.#isEnding = true;
    this.#evictions?.end();
    stepper.advanceUntil('the clients of typed keys end', () => this.#unanswered === 0);
  }

  settle(stepper: Stepper): void {
    const { world, scenario } = this.#dependencies;
    this.#evictions?.settle(stepper);
    const ttlMsMax = Math.max(scenario.ttlMsMax, ARGUMENT_MAX * 1000);
    const lastExpiryMs = this.#wallMs + ttlMsMax;
    const isEqual = (): boolean => scenario.hintsOnly || rootsAreEqual(world);
    const isDone = (): boolean =>
      isEqual() && this.#keys.every((key) => isSwept(world, key, lastExpiryMs));
    stepper.advanceUntil('owners become equal', isEqual);
    const mayWait = !hasTrueClocks(scenario) || world.hosts.some(({ node }) => node === undefined);
    if (mayWait) return stepper.advanceWhile(ttlMsMax + SWEEP_MS_MAX, () => !isDone());
    stepper.advanceUntil('expired typed keys are removed', isDone);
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
      const mayForgetRuns = this.#runs.isBeyondLimit(key.name);
      const mayBeTruncated = this.#deletes.mayBeTruncated(key.name);
      if (view !== undefined)
        checkFinalView(key, view, { ...ending, mayForgetRuns, mayBeTruncated });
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

  /** Only these keys may be cached, since the other clients rely on what they wrote. */
  #newOpenKey(): Plan {
    const kind = this.#pick(this.#kindsOfKey);
    return this.#newKey(kind, this.#evictions?.drawsCached() === true ? CACHE_PREFIX : undefined);
  }

  #newKey(kind = this.#pick(this.#kindsOfKey), prefix = `${SIDE_PREFIX}typed`): Plan {
    const dialect = kind === 'table' ? tableDialect(this.#random) : kind;
    const hasPlain = kind !== 'table' && this.#chance(0.25);
    const key: Plan = {
      name: labelAt(prefix, this.#keys.length),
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
  #keepChanging(): void {
    if (this.#isEnding) return;
    const slot = this.#random.integer(this.#open.length);
    const redisHost = this.#chance(REDIS_SHARE) ? this.#requests.anyHost() : undefined;
    for (let left = this.#pick([1, 1, 1, 3]); left > 0; left--) {
      if (this.#open[slot]!.changes.length >= CHANGES_MAX) this.#open[slot] = this.#newOpenKey();
      const key = this.#open[slot]!;
      this.#send(key, { ...this.#drawn(key), redisHost });
    }
    const pauseMs = this.#random.fraction() * PAUSE_MS_MAX;
    this.#dependencies.world.clock.schedule(() => this.#keepChanging(), pauseMs);
  }

  /** One more client only reads, which takes another path than a change does (T1). */
  #keepReading(random: Random): void {
    const { world, judge, count } = this.#dependencies;
    if (this.#isEnding) return;
    const key = pick(random, this.#open);
    world.ask(this.#requests.anyHost(), operationOf(key, [key.dialect.read]), (reply) => {
      if (reply.type !== 'operated') return;
      judge.check(() => viewOf(key, ...reply.results));
      count('typed key only read');
    });
    world.clock.schedule(() => this.#keepReading(random), random.fraction() * READ_PAUSE_MS_MAX);
  }

  #drawn({ dialect, deletes, expiries, plainPuts, plainDeletes }: Plan): PlannedChange {
    let [kind, isPlain] = [this.#pick(dialect.kinds), false];
    if (this.#chance(deletes)) kind = 'delete';
    else if (this.#chance(expiries)) kind = 'expire';
    else if (this.#chance(plainPuts)) [kind, isPlain] = ['set', true];
    else if (this.#chance(plainDeletes)) [kind, isPlain] = ['delete', true];
    // Most lifetimes are short, so that they end while the key still takes changes.
    const { ttlMsMax } = this.#dependencies.scenario;
    const shortMs = 1 + Math.floor(this.#random.fraction() ** 2 * ttlMsMax);
    return { kind, isPlain, ttlMs: kind === 'touch' ? DAY_MS : shortMs };
  }

  #send(key: KeyWithDialect, planned: PlannedChange, ended?: (change: Change) => void): void {
    const { kind, isPlain = false, ttlMs = DAY_MS, copyOf } = planned;
    const change: Change = {
      id: key.changes.length,
      kind,
      isPlain,
      expiresAt: kind === 'expire' || kind === 'touch' ? this.#wallMs + ttlMs : Infinity,
      startedMs: this.#dependencies.world.clock.nowMs,
      endedMs: Infinity,
      beginByMs: Infinity,
      outcome: 'open',
      durable: [],
      saw: undefined,
      copyOf,
    };
    key.changes.push(change);
    this.#unanswered += 1;
    this.#requests.send(key, change, planned, () => {
      this.#unanswered -= 1;
      ended?.(change);
    });
  }

  get #wallMs(): number {
    return EPOCH_MS + Math.floor(this.#dependencies.world.clock.nowMs);
  }

  #pick<T>(items: readonly T[]): T {
    return pick(this.#random, items);
  }

  #chance(share: number): boolean {
    return this.#random.fraction() < share;
  }
}
