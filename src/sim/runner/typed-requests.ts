/** Sends one change of a typed key by any of the ways that clients have, and notes its outcome. */
import { marksOf } from '../../core/base/errors.ts';
import { bytesOfString, hexOf, putId } from '../../core/base/ids.ts';
import type { PutId } from '../../core/base/ids.ts';
import { DATA_COMMANDS } from '../../core/datatypes/commands/data.ts';
import { OPERATION_STEPS_MAX, isReadOnly } from '../../core/datatypes/operation.ts';
import type { Command } from '../../core/datatypes/operation.ts';
import { isError } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { DEFAULT_CONFIG } from '../../node/runtime/config/config.ts';
import { resultBytesMaxOf } from '../../node/runtime/config/datatype-limits.ts';
import type { Random } from '../../ports/random.ts';
import type { HandledReply, HandledRequest } from '../../wire/client-messages.ts';
import { checkResults } from '../checkers/command-results.ts';
import { degradedCheckOf } from '../checkers/round-reads.ts';
import { checkView } from '../checkers/typed-keys.ts';
import type { Change, TypedKey, View } from '../checkers/typed-keys.ts';
import { EPOCH_MS } from '../runtime/clock.ts';
import { demand } from '../runtime/invariants.ts';
import { pick } from '../runtime/random.ts';
import { keyOfLabel } from '../world/key-labels.ts';
import { TRIES_MAX, slowestRateOf } from '../world/scenario.ts';
import type { Host } from '../world/world.ts';
import { RedisClients } from './redis-clients.ts';
import type { SideDependencies } from './side-workload.ts';
import { SILENCE_MS, TRY_TIMEOUT_MS, Tries } from './tries.ts';
import { stringOf } from './typed-commands.ts';
import type { Dialect } from './typed-commands.ts';

export type KeyWithDialect = TypedKey & { readonly dialect: Dialect };

type Request<Type> = Extract<HandledRequest, { readonly type: Type }>;

/** This is a change in flight, and `lines` are its commands. */
type Sending = {
  readonly key: KeyWithDialect;
  readonly change: Change;
  readonly lines: readonly string[];
  readonly terms: Pick<Request<'operate'>, 'w' | 'scope' | 'timeoutMs'> & { readonly dw: number };
  readonly request: Request<'put'> | undefined;
  readonly ended: () => void;
};

type Route = { readonly redisHost?: Host | undefined; readonly request?: Request<'put'> };

const UNNOTICED_STALL_MS = DEFAULT_CONFIG.detectorTickMs + DEFAULT_CONFIG.suspicion.downAfterMs;
/** A client's clock may be so far behind, which gets some of its SET stamps overtaken. */
const BEHIND_MS_MAX = 300;
/** The members and fields of one key together are far larger than a plain value. */
const PADDING_FACTOR = 4;
/** One operation of these clients reads fewer entries than this, and must reach no limit. */
const ENTRIES_READ_MAX = 200;

const HEDGED_ONE_IN = 4;

const isStampRefused = (reply: HandledReply): boolean =>
  reply.type === 'failed' &&
  (reply.code === 'CONDITION_NOT_MET' || reply.details['unwritten'] === true);

export class TypedRequests {
  readonly #dependencies: SideDependencies;
  readonly #random: Random;
  readonly #redis: RedisClients;
  readonly #tries: Tries;
  readonly #padding: string;

  constructor(dependencies: SideDependencies) {
    const { world, scenario, count } = dependencies;
    const random = world.random('typed requests');
    this.#dependencies = dependencies;
    this.#random = random;
    this.#redis = new RedisClients(dependencies);
    this.#tries = new Tries({ world, random, count, timeoutMs: scenario.timeoutMs });
    const limit = Math.min(OPERATION_STEPS_MAX.value, resultBytesMaxOf(scenario.config.replica));
    this.#padding = '_'.repeat(
      Math.min(PADDING_FACTOR * scenario.paddingBytes, limit / ENTRIES_READ_MAX),
    );
  }

  /** Clients mostly know which nodes serve, and so do not spend the run waiting for dead ones. */
  anyHost(): Host {
    const hosts = this.#dependencies.world.clientTargets;
    const serving = hosts.filter(({ node }) => node?.state === 'serving');
    const knows = serving.length > 0 && this.#random.fraction() < 0.95;
    return pick(this.#random, knows ? serving : hosts);
  }

  /** Sends `change`, through the Redis port of `redisHost` if that is given and can carry it. */
  send(
    key: KeyWithDialect,
    change: Change,
    { redisHost, request }: Route,
    ended: () => void,
  ): void {
    const { world, scenario } = this.#dependencies;
    const random = this.#random;
    const line = key.dialect.commandOf(change);
    const { read, modelledAs } = key.dialect;
    const isRedis = !change.isPlain && DATA_COMMANDS.has(commandIn(line).name);
    const host = isRedis ? redisHost : undefined;
    const w = Math.min(pick(random, [1, 2, 2]), scenario.n, scenario.founders);
    const dw = host === undefined ? pick(random, [1, w]) : scenario.config.defaultDw;
    const scope = scenario.layout !== undefined && random.fraction() < 0.1 ? 'all' : undefined;
    // Only a SET that reads nothing is repeated (RULES T7), and a read first loads every segment.
    const isBlind = (change.kind === 'set' || modelledAs !== undefined) && random.fraction() < 0.5;
    const all = [...(isBlind ? [] : [read]), line, ...(modelledAs === undefined ? [] : [read])];
    const lines = all.map((each) => each.replaceAll('~', this.#padding));
    const terms = { w, dw, scope, timeoutMs: scenario.timeoutMs } as const;
    const sending = { key, change, lines, terms, request, ended };
    world.say(`${labelOf(sending)} is ${change.isPlain ? 'plain ' : ''}${line} (dw=${dw})`);
    const isStamped = isBlind && change.kind === 'set' && !change.isPlain && host === undefined;
    if (isStamped) this.#sendStamped(sending);
    else this.#sendOnce(sending, host);
  }

  #sendOnce(sending: Sending, redisHost?: Host): void {
    const { world, scenario, judge, count } = this.#dependencies;
    const { key, change, lines, terms } = sending;
    const host = redisHost ?? this.anyHost();
    world.say(`${labelOf(sending)} goes to ${host.id}`);
    const silence = world.clock.schedule(
      () => this.#end(sending, 'unknown', 'no answer'),
      terms.timeoutMs + SILENCE_MS,
    );
    const checkDegraded = degradedCheckOf(world, key.name, scenario.config.defaultR);
    const operation = operationOf(key, lines);
    const hear = (reply: HandledReply): void => {
      silence.cancel();
      if (!change.isPlain) change.beginByMs = Math.min(change.beginByMs, world.clock.nowMs);
      // An operation that only reads is a get, which does not wait for a silent owner.
      if (reply.type === 'operated' && reply.degraded && !isReadOnly(operation)) {
        count('operation on a degraded read');
        judge.check(() => checkDegraded(reply.node));
      }
      this.#hear(sending, reply);
    };
    const startTime = (): void => void (change.beginByMs = this.#beginByMs());
    startTime();
    if (redisHost !== undefined) {
      count('operation through the Redis port');
      return this.#redis.operate(host, { key: operation.key, lines, startTime }, hear);
    }
    const request = change.isPlain ? (sending.request ?? this.#plainWrite(sending)) : operation;
    world.ask(host, { ...request, ...terms }, hear);
  }

  /** Sends a SET as the client does: under one stamp, and unstamped if the stamp is overtaken. */
  #sendStamped(sending: Sending): void {
    const { key, change, lines, terms } = sending;
    const random = this.#random;
    const { deafness } = this.#dependencies.scenario;
    const writtenAt = this.#wallMs() - random.integer(BEHIND_MS_MAX);
    const stamp = { putId: this.#putId(), writtenAt, stamped: true };
    const via = Array.from({ length: TRIES_MAX }, () => random.fraction());
    const twice = writtenAt % HEDGED_ONE_IN === 0 ? 'hedged' : 'no';
    this.#tries.begin({
      plan: { via, deaf: via.map(() => random.fraction() < deafness), twice },
      from: 0,
      build: (attempt) => {
        if (attempt > 1) this.#dependencies.count("client's set repeated");
        change.beginByMs = this.#beginByMs();
        return { ...operationOf(key, lines), ...terms, ...stamp, attempt };
      },
      done: (reply, _, mayBeWritten) => {
        if (reply?.type === 'operated') this.#hear(sending, reply);
        else if (reply === undefined || mayBeWritten) this.#end(sending, 'unknown', 'it gave up');
        else if (isStampRefused(reply)) this.#sendOnce(sending);
        else this.#hear(sending, reply);
      },
    });
  }

  #hear(sending: Sending, reply: HandledReply): void {
    const { change, terms } = sending;
    if (reply.type === 'failed') {
      this.#end(sending, marksOf(reply.code, reply.details).outcome, reply.code);
    } else if (reply.type === 'applied') {
      change.durable = reply.durable;
      this.#end(sending, 'applied', `on disk ${reply.durable.join()}`);
    } else if (reply.type === 'operated') {
      // The reply does not name the disks. Only their number and their site matter.
      change.durable = Array.from({ length: terms.dw }, () => reply.node);
      this.#dependencies.judge.check(() => this.#judge(sending, reply.results));
      this.#end(sending, 'applied', `${reply.node} saw ${shown(change.saw)}`);
    }
  }

  #judge({ key, change, lines }: Sending, results: readonly Result[]): void {
    const { modelledAs } = key.dialect;
    if (modelledAs === undefined) {
      if (lines.length > 1) change.saw = viewOf(key, ...results);
      return;
    }
    this.#dependencies.count('command of the table');
    const commands = lines.map(commandIn);
    const hasReadFirst = commands.length === 3;
    if (hasReadFirst) checkResults(key.name, modelledAs, results[0]!, commands, results);
    else if (DATA_COMMANDS.get(commands[0]!.name)?.isWrite === false) {
      checkResults(key.name, modelledAs, results[1]!, commands, results);
    }
  }

  #end(sending: Sending, outcome: Change['outcome'], words: string): void {
    const { world, count } = this.#dependencies;
    const { change } = sending;
    if (change.outcome !== 'open') return;
    [change.outcome, change.endedMs] = [outcome, world.clock.nowMs];
    world.say(`${labelOf(sending)} is ${outcome}: ${words}`);
    count(`operation ${outcome}`);
    sending.ended();
  }

  #plainWrite({ key, change: { kind, id }, terms }: Sending): Request<'put'> {
    return {
      type: 'put',
      key: keyOfLabel(key.name),
      value: kind === 'delete' ? 'tombstone' : bytesOfString(stringOf(id)),
      contexts: [],
      putId: this.#putId(),
      writtenAt: this.#wallMs(),
      attempt: 1,
      mode: pick(this.#random, ['causal', 'last-write-wins'] as const),
      strict: false,
      timeoutMs: terms.timeoutMs,
    };
  }

  /** Returns the latest time at which a request that is sent now may begin. */
  #beginByMs(): number {
    const { world, scenario } = this.#dependencies;
    return world.clock.nowMs + (UNNOTICED_STALL_MS + scenario.timeoutMs) / slowestRateOf(scenario);
  }

  #putId(): PutId {
    return putId(hexOf(this.#random.bytes(8)));
  }

  #wallMs(): number {
    return EPOCH_MS + Math.floor(this.#dependencies.world.clock.nowMs);
  }
}

const labelOf = ({ key, change }: Sending): string => `#${change.id} of ${key.name}`;

export const operationOf = ({ name }: TypedKey, lines: readonly string[]): Request<'operate'> => ({
  type: 'operate',
  key: keyOfLabel(name),
  commands: lines.map(commandIn),
  stopsAtError: false,
  timeoutMs: TRY_TIMEOUT_MS,
});

export const commandIn = (line: string): Command => {
  const [name, ...args] = line.split(' ');
  return { name: name!, args: args.map((arg) => bytesOfString(arg)) };
};

/** Returns the view that the read gave, whose result comes first. Throws InvariantBroken. */
export const viewOf = (key: KeyWithDialect, ...results: readonly Result[]): View | undefined => {
  if (key.dialect.viewOf === undefined) return undefined;
  demand(!results.some(isError), 'one type everywhere', key.name, () => shown(results));
  const view = key.dialect.viewOf(results[0]!);
  checkView(key, view);
  return view;
};

export const shown = (value: unknown): string =>
  JSON.stringify(value ?? null, (_, it: unknown) => (typeof it === 'bigint' ? `${it}` : it));
