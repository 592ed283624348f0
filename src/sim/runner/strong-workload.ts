/**
 * Simulated clients of strong keys. They meet on a few keys through any node, retry, and sometimes
 * go back to a key that has rested. The history of each key must be linearizable (RULES S).
 */
import { byteString, hexOf, putId } from '../../core/base/ids.ts';
import { publishedIn } from '../../core/strong/register.ts';
import { decodeStored, keyOfRecordKey } from '../../node/storage/rows/stored.ts';
import type { Random } from '../../ports/random.ts';
import type { StorageOp } from '../../ports/storage.ts';
import type { HandledReply } from '../../wire/client-messages.ts';
import { livingOwners, servingHosts } from '../checkers/checks.ts';
import type { Timed } from '../checkers/linearizability.ts';
import { LostDeclarations } from '../checkers/lost-declarations.ts';
import { expiryOf, lineOf, whyNotLinearizable } from '../checkers/register-model.ts';
import type { RegisterOperation } from '../checkers/register-model.ts';
import { EPOCH_MS } from '../runtime/clock.ts';
import { demand } from '../runtime/invariants.ts';
import { keyOfLabel, labelAt } from '../world/key-labels.ts';
import { TRIES_MAX, hasTrueClocks } from '../world/scenario.ts';
import { STRONG_PREFIX } from './side-workload.ts';
import type { SideDependencies, SideWorkload } from './side-workload.ts';
import type { Stepper } from './stepper.ts';
import { getCall, incrementCall, putCall, valueIn } from './strong-calls.ts';
import type { Condition, StrongCall, WriteId } from './strong-calls.ts';
import { StrongOperator } from './strong-operator.ts';
import { StrongVotes } from './strong-votes.ts';
import { Tries } from './tries.ts';

type StrongKey = {
  readonly name: string;
  readonly isCounter: boolean;
  readonly history: Timed<RegisterOperation>[];
  /** The states that some node has stored as a record, each as its version and value. */
  readonly published: Set<string>;
  calls: number;
  lastRead?: Condition;
};

/** The faults last at least this long, even if the clients of plain keys are done, ms. */
const WORK_MS = 14_000;
const KEYS_AT_ONCE = 2;
/** After so many calls a key gives way to a new one, which keeps the checker's search short. */
const CALLS_MAX = 40;
/** Calls begin at random, whether earlier ones have ended or not, up to so many at once. */
const OPEN_MAX = 16;
const PAUSE_MS_MAX = 80;
const TTL_MS_MAX = 1000;
const FINAL_TRIES = 20;

export class StrongWorkload implements SideWorkload {
  readonly #dependencies: SideDependencies;
  readonly #random: Random;
  readonly #tries: Tries;
  readonly #operator: StrongOperator;
  readonly #votes: StrongVotes;
  readonly #lostDeclarations: LostDeclarations;
  readonly #keys: StrongKey[] = [];
  #open = 0;
  #startedMs = 0;
  #isEnding = false;

  constructor(dependencies: SideDependencies) {
    const { world } = dependencies;
    this.#dependencies = dependencies;
    this.#random = world.random('strong keys');
    this.#tries = new Tries({ ...dependencies, random: this.#random });
    this.#operator = new StrongOperator(dependencies);
    this.#votes = new StrongVotes(world);
    this.#lostDeclarations = new LostDeclarations(world, dependencies.history);
    world.observe((event) => {
      if (event.type === 'committing') for (const op of event.ops) this.#notePublished(op);
    });
  }

  start(): void {
    this.#startedMs = this.#dependencies.world.clock.nowMs;
    this.#operator.add();
    this.#next();
  }

  end(stepper: Stepper): void {
    stepper.advance(this.#startedMs + WORK_MS - stepper.world.clock.nowMs);
    this.#isEnding = true;
    stepper.advanceUntil('the clients of strong keys end', () => this.#open === 0);
    for (const key of this.#keys) this.#judge(key);
    this.#operator.keepRecovering();
    this.#votes.keepReading();
  }

  settle(stepper: Stepper, otherStrongKeys: readonly string[]): void {
    for (const key of this.#keys) this.#askInCalm(stepper, key, getCall(keyOfLabel(key.name)));
    for (const name of otherStrongKeys)
      this.#askUntilServed(stepper, name, getCall(keyOfLabel(name), true));
    this.#votes.check(stepper);
    this.#operator.finish(stepper);
  }

  /** Each key is read and written once more, and then all its owners must publish that state. */
  checkFinal(stepper: Stepper): void {
    const { world } = this.#dependencies;
    for (const key of this.#keys) {
      const id = this.#idOf(key);
      this.#askInCalm(stepper, key, key.isCounter ? incrementCall(id) : putCall(id, 'last'));
      const reply = this.#askInCalm(stepper, key, getCall(id.key));
      this.#judge(key);
      const isPublished = (): boolean =>
        livingOwners(world, key.name).every(({ node }) => {
          const record = node!.recordOf(id.key);
          return 'version' in reply && record && publishedIn(record)?.version === reply.version;
        });
      stepper.advanceUntil(`${key.name} is published`, isPublished);
    }
  }

  #judge({ name, history }: StrongKey): void {
    const { world } = this.#dependencies;
    const recoveredMs = this.#operator.recoveredMs.get(world.partitionOf(name)) ?? Infinity;
    const untilMs = Math.min(recoveredMs, this.#lostDeclarations.allLostMs);
    const why = whyNotLinearizable(
      history.filter(({ endedMs }) => endedMs < untilMs || endedMs === Infinity),
    );
    demand(why === undefined, 'strong keys are linearizable', name, () => why!);
  }

  #askInCalm(stepper: Stepper, key: StrongKey, call: StrongCall): HandledReply {
    const { world } = this.#dependencies;
    const startedMs = world.clock.nowMs;
    const reply = this.#askUntilServed(stepper, key.name, call);
    this.#record(key, call.operationIn(reply)!, startedMs, world.clock.nowMs);
    return reply;
  }

  /** The operator recovers the key if too many of its rows are damaged. */
  #askUntilServed(stepper: Stepper, name: string, call: StrongCall): HandledReply {
    const { world } = this.#dependencies;
    for (let attempt = 1; ; attempt++) {
      const replies: HandledReply[] = [];
      world.ask(this.#pick(servingHosts(world)), call.requestOf(attempt), (it) => replies.push(it));
      stepper.advanceUntil(`${name} is answered`, () => replies.length > 0);
      const reply = replies[0]!;
      if (reply.type !== 'failed') return reply;
      demand(attempt < FINAL_TRIES, 'strong keys return', name, () => reply.message);
      const isDamaged = reply.message.includes('has a damaged row');
      if (isDamaged && attempt === FINAL_TRIES / 2) this.#operator.recover(name);
      stepper.advance(1000);
    }
  }

  #next(): void {
    if (this.#isEnding) return;
    if (this.#operator.isStrong && this.#open < OPEN_MAX) {
      const key = this.#nextKey();
      this.#begin(key, this.#callOn(key));
    }
    const pauseMs = this.#chance(0.3) ? 0 : this.#random.fraction() * PAUSE_MS_MAX;
    this.#dependencies.world.clock.schedule(() => this.#next(), pauseMs);
  }

  #nextKey(): StrongKey {
    const keys = this.#keys;
    const busy = keys.filter(({ calls }) => calls < CALLS_MAX);
    if (busy.length >= KEYS_AT_ONCE) return this.#pick(this.#chance(0.1) ? keys : busy);
    const name = labelAt(STRONG_PREFIX, keys.length);
    keys.push({ name, isCounter: this.#chance(0.3), history: [], published: new Set(), calls: 0 });
    return keys.at(-1)!;
  }

  #callOn(key: StrongKey): StrongCall {
    const { world, scenario } = this.#dependencies;
    const id = this.#idOf(key);
    const value = `v${++key.calls}`;
    // Half of the keys rest deleted, and may be reaped before they are written again.
    if (this.#chance(key.calls === CALLS_MAX ? 0.5 : 0.05)) return putCall(id, undefined);
    if (this.#chance(0.5)) return getCall(id.key);
    if (key.isCounter) return incrementCall(id);
    const condition = this.#pick([undefined, { value: undefined }, key.lastRead, key.lastRead]);
    if (this.#chance(0.1)) return putCall(id, undefined, key.lastRead);
    if (this.#chance(0.85)) return putCall(id, value, condition);
    const ttlMs = 1 + this.#random.integer(TTL_MS_MAX);
    const earliestMs = Math.floor(world.clock.nowMs) + (hasTrueClocks(scenario) ? ttlMs : 0);
    key.history.push(expiryOf(value, earliestMs));
    return putCall(id, value, condition, id.writtenAt + ttlMs);
  }

  #begin(key: StrongKey, { requestOf, operationIn, unknown }: StrongCall): void {
    const { world, count } = this.#dependencies;
    const startedMs = world.clock.nowMs;
    const plan = {
      via: Array.from({ length: TRIES_MAX }, () => this.#random.fraction()),
      deaf: Array.from({ length: TRIES_MAX }, () => this.#chance(0.03)),
      twice: 'no',
    } as const;
    this.#open += 1;
    this.#tries.begin({
      plan,
      from: 0,
      build: requestOf,
      done: (last, _, wasUnknown) => {
        this.#open -= 1;
        const reply = last && this.#lostDeclarations.covers(last) ? undefined : last;
        // An operation waits for its feature, so a wiped node may have learnt the prefix meanwhile.
        const mayBeWritten = wasUnknown || last?.type === 'operated';
        if (reply?.type === 'value') {
          key.lastRead = { value: valueIn(reply.values), context: reply.context };
        }
        const operation = reply && operationIn(reply);
        if (operation !== undefined) this.#record(key, operation, startedMs, world.clock.nowMs);
        else if (unknown && mayBeWritten) this.#record(key, unknown, startedMs, Infinity);
        count(`strong ${operation?.type ?? (unknown && mayBeWritten ? 'unknown' : 'refused')}`);
      },
    });
  }

  /** Ranges and watches show these records, so each counts as a read that may be stale (S9). */
  #notePublished(op: StorageOp): void {
    if (op.type !== 'put' || op.table !== 'records') return;
    const { world, digest } = this.#dependencies;
    const name = keyOfRecordKey(op.key);
    const key = this.#keys.find((each) => keyOfLabel(each.name) === name && !each.isCounter);
    const stored = key && decodeStored(digest, op.value, op.key);
    const state = typeof stored === 'object' ? publishedIn(stored.record) : undefined;
    if (key === undefined || state?.value === undefined) return;
    const [{ version }, value] = [state, byteString(state.value.bytes)];
    if (key.published.has(`${version} ${value}`)) return;
    key.published.add(`${version} ${value}`);
    this.#record(key, { type: 'read', value, version }, 0, world.clock.nowMs);
  }

  #record(key: StrongKey, operation: RegisterOperation, startedMs: number, endedMs: number): void {
    key.history.push({ operation, startedMs, endedMs });
    this.#dependencies.world.say(`${key.name}: ${lineOf(key.history.at(-1)!)}`);
  }

  #idOf({ name }: StrongKey): WriteId {
    return {
      key: keyOfLabel(name),
      putId: putId(hexOf(this.#random.bytes(8))),
      writtenAt: EPOCH_MS + Math.floor(this.#dependencies.world.clock.nowMs),
    };
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.integer(items.length)]!;
  }

  #chance(share: number): boolean {
    return this.#random.fraction() < share;
  }
}
