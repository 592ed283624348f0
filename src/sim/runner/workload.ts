/**
 * The simulated clients: they do what the scenario planned, retry through other nodes with the same
 * put id, and keep the oracle's history. Every value is unique, so a read tells exactly which
 * writes it saw.
 */
import { hexOf, keyOfText, putId, showKey } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import type { Degradation } from '../../core/quorum/read-tally.ts';
import type { Random } from '../../ports/random.ts';
import type { HandledReply } from '../../wire/client-messages.ts';
import { EPOCH_MS } from '../runtime/clock.ts';
import type { Baskets } from '../checkers/baskets.ts';
import { basketIn, nameIn, shownIn, valueWith } from '../world/history.ts';
import type { History, WriteFate } from '../world/history.ts';
import { demand } from '../runtime/invariants.ts';
import type { OnlineJudge } from '../checkers/judge.ts';
import { TRIES_MAX, mayGo, modeOn } from '../world/scenario.ts';
import type { OperationPlan, Scenario } from '../world/scenario.ts';
import { stepsOf } from './bursts.ts';
import type { Step } from './bursts.ts';
import { SIDE_PREFIX } from './side-workload.ts';
import { Tries } from './tries.ts';
import type { Request } from './tries.ts';
import type { World } from '../world/world.ts';

/** How many operations a client still begins once the faults are over. */
const CALM_OPERATIONS = 4;
/** Beyond the index of every planned operation. */
const FAREWELL = 1_000_000;
/** So often a read is part of a read of many keys (A30). Such a one never asks to degrade. */
const READ_AMONG_MANY_EVERY = 8;
/** More than there are keys: a scan of more pages would never end. */
const PAGES_MAX = 50;

/** What a client has just read or last written; a put with these contexts replaces just that. */
type Seen = { readonly contexts: readonly Uint8Array[]; readonly values: readonly Uint8Array[] };

const NOTHING_SEEN: Seen = { contexts: [], values: [] };

export class Workload {
  readonly history: History;
  readonly counters = new Map<string, number>();
  readonly #world: World;
  readonly #scenario: Scenario;
  readonly #judge: OnlineJudge;
  readonly #random: Random;
  readonly #tries: Tries;
  readonly #n: number;
  /** By client and key, the last put and the context it returned. */
  readonly #lasts = new Map<string, Seen>();
  readonly #baskets: Baskets | undefined;
  /** By client, the key it wrote last. */
  readonly #written: string[] = [];
  /** The keys that operations choose from, and the fresh ones not yet put. */
  readonly #keys: readonly string[];
  readonly #fresh: string[];
  /** The puts of a batch are answered in a row, with the very same list. */
  #lastAcks: object | undefined;
  #startedMs = 0;
  #running = 0;
  #done = 0;
  /** How many operations each client may still begin. */
  #left: number[] = [];

  /** `baskets`: present if a merger is on trial. */
  constructor(
    world: World,
    scenario: Scenario,
    history: History,
    judge: OnlineJudge,
    baskets?: Baskets,
  ) {
    this.history = history;
    this.#baskets = baskets;
    this.#world = world;
    this.#scenario = scenario;
    this.#judge = judge;
    this.#random = world.random('workload');
    const count = (name: string): void => this.#count(name);
    this.#tries = new Tries({ world, random: this.#random, count, timeoutMs: scenario.timeoutMs });
    this.#n = Math.min(scenario.n, scenario.founders);
    this.#fresh = [...scenario.freshKeys];
    this.#keys = scenario.keys.filter((key) => !scenario.freshKeys.includes(key));
  }

  get isDone(): boolean {
    return this.#running === 0;
  }

  /** Operations that ended. */
  get operations(): number {
    return this.#done;
  }

  /** If a merger is on trial, judges its final `values` of `key`. Throws InvariantBroken. */
  checkFinal(key: string, values: readonly Uint8Array[]): void {
    this.#baskets?.checkFinal(key, values.map(basketIn), this.history);
  }

  /** The faults are over: each client does only a few more operations. */
  wrapUp(): void {
    this.#left = this.#left.map((left) => Math.min(left, CALM_OPERATIONS));
  }

  /** One client tries to delete every other key that may go; `deleted` gets those it did delete. */
  deleteSome(deleted: (keys: readonly string[]) => void): void {
    const { keys, operations } = this.#scenario;
    const going = keys.filter((key, i) => i % 2 === 0 && this.#mayGo(key));
    const done: string[] = [];
    const next = (at: number): void => {
      const [key, first] = [going[at], operations[0]];
      if (key === undefined || first === undefined) return deleted(done);
      const plain = { ...first, strict: false, twice: 'no', onlyIf: undefined, deaf: [] } as const;
      const plan = { ...plain, index: FAREWELL + at, kind: 'delete' } as const;
      this.#read(plan, key, (seen) => {
        if (seen === undefined) return next(at + 1);
        this.#write(plan, key, 'causal', seen, () => {
          if (this.history.get(`v${plan.index}`)?.outcome === 'applied') done.push(key);
          next(at + 1);
        });
      });
    };
    next(0);
  }

  start(): void {
    this.#startedMs = this.#world.clock.nowMs;
    this.#left = Array.from({ length: this.#scenario.clients }, () => Infinity);
    for (let client = 0; client < this.#scenario.clients; client++) {
      this.#running += 1;
      this.#next(client, stepsOf(this.#scenario, client, this.#baskets !== undefined), 0);
    }
  }

  #next(client: number, steps: readonly Step[], at: number): void {
    const step = steps[at];
    if (step === undefined || this.#left[client]! <= 0) {
      this.#running -= 1;
      return;
    }
    this.#left[client]! -= step.length;
    let open = step.length;
    const ended = (): void => {
      this.#done += 1;
      if (--open === 0) this.#next(client, steps, at + 1);
    };
    const { clock } = this.#world;
    const restMs = Math.max(0, this.#startedMs + step[0].notBeforeMs - clock.nowMs);
    clock.schedule(() => {
      for (const plan of step) this.#perform(plan, ended);
    }, restMs + step[0].pauseMs);
  }

  #perform(plan: OperationPlan, ended: () => void): void {
    const key = this.#keys[Math.floor(plan.key * this.#keys.length)]!;
    const mode = modeOn(key, plan.mode);
    if (plan.kind === 'read') return this.#read(plan, key, ended);
    if (plan.kind === 'scan') {
      const fresh = this.#fresh.pop();
      if (fresh === undefined) return this.#scan(plan, this.#written[plan.client] ?? key, ended);
      return this.#write(plan, fresh, 'causal', NOTHING_SEEN, () => this.#scan(plan, fresh, ended));
    }
    if (plan.kind === 'update' || plan.kind === 'delete') {
      return this.#read(plan, key, (seen) =>
        seen === undefined ? ended() : this.#write(plan, key, mode, seen, ended),
      );
    }
    const last = this.#lasts.get(`${plan.client} ${key}`);
    const follows = plan.kind === 'follow' && last !== undefined;
    this.#write(plan, key, mode, follows ? last : NOTHING_SEEN, ended);
  }

  /** Baskets are neither deleted nor do they expire. */
  #mayGo(key: string): boolean {
    return this.#baskets === undefined && mayGo(key);
  }

  #keysAround(key: string): readonly Key[] {
    return [...new Set([...this.#keys.slice(0, 3), key])].map(keyOfText);
  }

  /** Calls `then` with what it saw, or undefined if no try returned a value. */
  #read(plan: OperationPlan, key: string, then: (seen?: Seen) => void): void {
    const { r, strict } = plan;
    const wanted = this.#clamped(r ?? this.#scenario.config.defaultR);
    const startedMs = this.#world.clock.nowMs;
    const { timeoutMs } = this.#scenario;
    const get = { type: 'get', key: keyOfText(key), strict, timeoutMs } as const;
    const scope = this.#scopeOf(plan);
    const request = {
      ...get,
      r: r === undefined ? r : wanted,
      degraded: degradationOf(plan),
      scope,
    };
    this.#tries.begin({
      plan,
      from: TRIES_MAX,
      build: () => ({ ...request }),
      among: plan.index % READ_AMONG_MANY_EVERY === 0 ? this.#keysAround(key) : undefined,
      answered: (host, reply) => {
        if (reply.type !== 'value') return;
        const values = reply.values.map(nameIn);
        const shown = this.#namesIn(reply.context);
        if (shown.length > 1) this.#count('siblings read');
        const { id: via } = host;
        this.#judge.read({ key, via, r: wanted, strict, scope, startedMs, values, shown });
      },
      done: (reply, host) => {
        if (reply?.type !== 'value') {
          this.#count('read failed');
          this.#say(plan, `fails to read ${key}`);
          return then(undefined);
        }
        const shown = this.#namesIn(reply.context);
        const found = shown.length === 0 ? 'nothing' : shown.join(' and ');
        const mark = reply.degraded === true ? ' (degraded)' : '';
        this.#say(plan, `reads ${key} from ${host.id}: ${found}${mark}`);
        then({ contexts: [reply.context], values: reply.values });
      },
    });
  }

  #write(
    plan: OperationPlan,
    key: string,
    mode: OperationPlan['mode'],
    { contexts, values }: Seen,
    ended: () => void,
  ): void {
    const { clock } = this.#world;
    const name = `v${plan.index}`;
    const kind = plan.kind === 'delete' && this.#mayGo(key) ? 'delete' : 'put';
    const { ttlMs } = plan;
    const onlyIf = mode === 'last-write-wins' ? undefined : plan.onlyIf;
    const w = this.#clamped(plan.w ?? this.#scenario.config.defaultW);
    const dw = this.#clamped(plan.strict ? Math.max(plan.dw ?? 1, w) : (plan.dw ?? 1));
    const isPlain = !plan.strict && plan.w === undefined;
    const saw = contexts.flatMap((context) => this.#namesIn(context));
    const skewMs = this.#scenario.clientSkewMs[plan.client] ?? 0;
    const writtenAt = EPOCH_MS + Math.floor(clock.nowMs) + skewMs;
    const isMortal = kind === 'put' && this.#mayGo(key) && ttlMs !== undefined;
    const fate: WriteFate = {
      name,
      key,
      kind,
      mode,
      putId: putId(hexOf(this.#random.bytes(8))),
      writtenAt,
      w,
      byDefault: isPlain,
      dw,
      strict: plan.strict,
      scope: this.#scopeOf(plan),
      onlyIf,
      expiresAt: isMortal ? writtenAt + ttlMs : Infinity,
      tries: 0,
      past: this.history.pastOf(saw),
      startedMs: clock.nowMs,
      outcome: 'open',
      endedMs: Infinity,
      acks: [],
      durable: [],
    };
    this.history.add(fate);
    this.#written[plan.client] = key;
    const [value, said] = this.#valueOf(plan, fate, values);
    const put = {
      type: 'put',
      key: keyOfText(key),
      value,
      contexts,
      putId: fate.putId,
      writtenAt: fate.writtenAt,
      mode,
      ...(isPlain ? {} : { w }),
      ...(isPlain && plan.dw === undefined ? {} : { dw }),
      strict: plan.strict,
      scope: fate.scope,
      ...(onlyIf === undefined ? {} : { onlyIf }),
      ...(isMortal ? { expiresAt: fate.expiresAt } : {}),
      timeoutMs: this.#scenario.timeoutMs,
    } as const;
    const word = kind === 'delete' ? 'deletes' : contexts.length > 0 ? 'updates' : 'puts';
    const over = saw.length === 0 ? '' : ` over ${saw.join(' and ')}`;
    const terms =
      (plan.strict ? ' strict' : '') +
      (fate.scope === 'all' ? ' in all sites' : '') +
      (onlyIf === undefined ? '' : ` only if ${onlyIf}`) +
      (isMortal ? ` for ${ttlMs} ms` : '');
    this.#say(plan, `${word} ${key} = ${name}${over} (w=${w} dw=${dw}${terms})${said}`);
    const request: Request = {
      plan,
      from: 0,
      build: (attempt) => ({ ...put, attempt }),
      asked: () => (fate.tries += 1),
      answered: (host, reply) => {
        if (reply.type === 'applied') this.#judge.applied(fate, reply, host);
        else if (isUnmet(reply)) this.#judge.unmet(fate, host);
        if (reply.type !== 'applied') return;
        if (reply.acks === this.#lastAcks) this.#count('put in a batch');
        this.#lastAcks = reply.acks;
      },
      done: (reply, host, mayBeWritten) => {
        fate.endedMs = clock.nowMs;
        if (reply?.type === 'applied') {
          fate.outcome = 'applied';
          fate.acks = reply.acks;
          fate.durable = reply.durable;
          const written = value === 'tombstone' ? [] : [value];
          const seen = { contexts: [reply.context], values: written };
          this.#lasts.set(`${plan.client} ${key}`, seen);
          const acks = `on ${reply.acks.join()}, on disk ${reply.durable.join()}`;
          this.#say(plan, `${name} of ${key} is applied by ${host.id}: ${acks}`);
        } else {
          fate.outcome = mayBeWritten ? 'unknown' : 'refused';
          const code = reply?.type === 'failed' ? ` (${reply.code})` : '';
          this.#say(plan, `${name} of ${key} is ${fate.outcome}${code}`);
        }
        this.#count(fate.outcome);
        ended();
      },
    };
    this.#tries.begin(plan.twice === 'again' ? this.#tries.repeated(request) : request);
  }

  /** The value to put, and the words about it for the story. */
  #valueOf(
    plan: OperationPlan,
    { kind, name, key }: WriteFate,
    values: readonly Uint8Array[],
  ): readonly [Uint8Array | 'tombstone', string] {
    if (kind === 'delete') return ['tombstone', ''];
    if (this.#baskets === undefined)
      return [valueWith(name, new Uint8Array(this.#scenario.paddingBytes)), ''];
    const siblings = values.map(basketIn);
    const wish = plan.kind === 'delete' ? 'remove' : 'add';
    const change = { key, write: name, siblings, wish } as const;
    const [basket, said] = this.#baskets.changed(change, this.#world.clock.nowMs);
    return [valueWith(name, basket), ` ${said}`];
  }

  /** Lists the partition of `key` page by page, each page from any node. */
  #scan(plan: OperationPlan, key: string, ended: () => void): void {
    const partition = this.#world.partitionOf(key);
    const startedMs = this.#world.clock.nowMs;
    const keys: string[] = [];
    const limit = 1 + (plan.index % 3);
    const ask = (page: number, after?: Uint8Array): void =>
      this.#tries.begin({
        // To miss the same answers for each of many pages would outlast the run.
        plan: page <= 3 ? plan : { ...plan, deaf: plan.deaf.map(() => false) },
        from: TRIES_MAX,
        build: () => ({
          ...{ type: 'scan', partition, limit, timeoutMs: this.#scenario.timeoutMs },
          ...(after === undefined ? {} : { after }),
        }),
        done: (reply) => {
          demand(
            page <= PAGES_MAX,
            'progress',
            key,
            () => `page ${page} of partition ${partition}`,
          );
          if (reply?.type !== 'keys') {
            this.#count('scan failed');
            this.#say(plan, `fails to scan partition ${partition}`);
            return ended();
          }
          keys.push(...reply.keys.map(showKey).filter((it) => !it.startsWith(SIDE_PREFIX)));
          if (page === 2) this.#count('scan of many pages');
          if (reply.next !== undefined) return ask(page + 1, reply.next);
          this.#say(plan, `scans partition ${partition}: ${keys.join() || 'nothing'}`);
          this.#count('scan');
          this.#judge.scanned({ partition, startedMs, keys });
          ended();
        },
      });
    ask(1);
  }

  #namesIn(context: Uint8Array): readonly string[] {
    return shownIn(context).map((put) => this.history.ofPut(put)?.name ?? `stranger ${put}`);
  }

  /** Where there are sites, one operation in five is for all of them. */
  #scopeOf({ index }: OperationPlan): WriteFate['scope'] {
    return this.#scenario.layout !== undefined && index % 5 === 0 ? 'all' : undefined;
  }

  #clamped(quorum: number): number {
    return Math.min(quorum, this.#n);
  }

  #say({ client }: OperationPlan, text: string): void {
    this.#world.say(`client ${client} ${text}`);
  }

  #count(name: string): void {
    this.counters.set(name, (this.counters.get(name) ?? 0) + 1);
  }
}

/** As the client library asks. One operation in four does not, as with `degraded: false`. */
const degradationOf = ({ index, kind, onlyIf }: OperationPlan): Degradation | undefined => {
  if (index % 4 === 0 || kind === 'delete') return undefined;
  if (kind === 'read') return 'one-owner';
  return onlyIf === undefined ? 'no-owner' : undefined;
};

const isUnmet = (reply: HandledReply): boolean =>
  reply.type === 'failed' && reply.code === 'CONDITION_NOT_MET';
