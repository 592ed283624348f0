/**
 * Applies the operations that wait for a key, in their order (RULES T1). A round is one quorum
 * read, all the operations that were waiting when it began, and one write. The next round begins as
 * soon as this node's replica has that write, while the others are still being sent it. A long round
 * is computed in slices, during which only the later operations of its key wait (L7).
 */
import type { GetReply } from '../../../actors/get.ts';
import type { OperationInput } from '../../../actors/operation.ts';
import type { Minted } from '../../../actors/put.ts';
import { hexOf } from '../../core/base/ids.ts';
import type { Key, NodeId, PutId } from '../../core/base/ids.ts';
import type { Slices } from '../../core/base/slices.ts';
import type { ScriptEngine } from '../../core/datatypes/commands/scripts.ts';
import { applying, isReadOnly } from '../../core/datatypes/operation.ts';
import type { Outcome } from '../../core/datatypes/operation.ts';
import { MissingSegment } from '../../core/datatypes/segments/segment.ts';
import { isOvertaken } from '../../core/datatypes/stamped-set.ts';
import { EMPTY_RECORD } from '../../core/record/record.ts';
import type { SegmentId } from '../../core/record/segment-list.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import type { Trace } from '../../ports/trace.ts';
import type { OperationCommand, OperationReply } from '../../wire/operation-messages.ts';
import type { StallCheck } from '../../wire/client-messages.ts';
import type { FailedReply, RequestId } from '../../wire/peer-messages.ts';
import { failedReply } from '../../wire/reply-codec.ts';
import type { Nursery } from '../coordinator/nursery.ts';
import { defaultsOf } from '../coordinator/prefix-defaults.ts';
import { TOO_LATE, crashed, failed, overloaded } from '../coordinator/refusals.ts';
import type { Router } from '../coordinator/router.ts';
import type { Deadlines } from '../peers/deadlines.ts';
import type { Completeness } from '../replica/completeness.ts';
import type { OpenState } from '../replica/mints.ts';
import type { Replica } from '../replica/replica.ts';
import type { SegmentFetches } from '../segments/segment-fetches.ts';
import { limitsWith } from '../config/datatype-limits.ts';
import type { ClusterFeatures } from '../membership/cluster-features.ts';
import type { RecordStore } from '../storage/record-store.ts';
import { ColdSegment } from '../storage/segment-store.ts';
import type { Turns } from '../turns/turns.ts';
import { LONG_TURNS } from '../turns/turns.ts';
import { quorumsOf, writeRefusal } from './operation-terms.ts';
import type { TermsDependencies } from './operation-terms.ts';

export type KeyRoundsDependencies = TermsDependencies & {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly features: Pick<ClusterFeatures, 'enabled'>;
  readonly random: Random;
  readonly scripts: ScriptEngine | undefined;
  readonly segmentFetches: Pick<SegmentFetches, 'isFetching'>;
  readonly stalls: StallCheck;
  readonly store: Pick<RecordStore, 'segments'>;
  readonly turns: Turns;
  readonly trace: Trace;
  readonly nursery: Nursery;
  readonly router: Pick<Router, 'shared' | 'overload' | 'get'>;
  readonly replica: Pick<Replica, 'openState'>;
  readonly completeness: Pick<Completeness, 'isComplete'>;
};

export type Waiting = Pick<OperationInput, 'request' | 'operation' | 'dueMs' | 'beginByMs'>;

export type RoundCounts = { readonly rounds: number; readonly operations: number };

/** At least one operation, all with the same key and quorums. */
type Round = readonly Waiting[];

type Found = Extract<GetReply, { readonly type: 'value' }>;

/** The timeout of a round's first read, ms. Each further read gets twice that of the one before. */
const FIRST_READ_MS_MAX = 1000;
/** One key may take this share of the node's coordinators. */
const QUEUE_SHARE = 0.5;

export class KeyRounds {
  readonly #dependencies: KeyRoundsDependencies;
  readonly #isAwaited: (request: RequestId) => boolean;
  /** The keys whose round is reading or computing, each with that round's operations, then those that came since. */
  readonly #queues = new Map<Key, Waiting[]>();
  /** The segments that were prefetched for the first round in the queue of a key. */
  readonly #prefetched = new Map<Key, Set<SegmentId>>();
  readonly #counts = { rounds: 0, operations: 0 };

  constructor(dependencies: KeyRoundsDependencies, isAwaited: (request: RequestId) => boolean) {
    this.#dependencies = dependencies;
    this.#isAwaited = isAwaited;
  }

  get counts(): RoundCounts {
    return this.#counts;
  }

  add(waiting: Waiting): void {
    const { key } = waiting.operation;
    const queue = this.#queues.get(key);
    if (queue === undefined) {
      this.#queues.set(key, [waiting]);
      this.#next(key);
    } else if (queue.length < this.#dependencies.config.coordinatorsMax * QUEUE_SHARE) {
      queue.push(waiting);
    } else {
      const message = `${queue.length} operations are waiting for this key`;
      this.#answer(waiting, failed('OVERLOADED', message, { retryAfterMs: 100 }));
    }
  }

  /** For a key of which this node holds what a read would find. It overtakes no other operation. */
  addWithoutRead(waiting: Waiting): void {
    if (this.#queues.has(waiting.operation.key)) return this.add(waiting);
    this.#queues.set(waiting.operation.key, [waiting]);
    this.#run([waiting], undefined);
  }

  /** Whether the operation still waits for a read or is being computed, and so has not been applied. */
  isQueued({ request, operation }: Waiting): boolean {
    return this.#queues.get(operation.key)?.some((each) => each.request === request) === true;
  }

  /** Reads for the first operations of the queue. `lastReadMs` is the timeout of a read in vain. */
  #next(key: Key, lastReadMs?: number): void {
    const { nursery, router } = this.#dependencies;
    const queue = this.#queues.get(key)!.filter(({ request }) => this.#isAwaited(request));
    if (queue.length === 0 || nursery.isStopped || nursery.isFull) {
      this.#queues.delete(key);
      this.#prefetched.delete(key);
      if (queue.length > 0) this.#failAll(queue, overloaded(nursery.alive));
      return;
    }
    const { operation } = queue[0]!;
    const other = queue.findIndex((each) => !haveSameTerms(each.operation, operation));
    const round = queue.slice(0, other < 0 ? queue.length : other);
    this.#queues.set(key, queue);
    const { r, scope } = operation;
    const leftMs = this.#leftMs(round);
    const timeoutMs =
      lastReadMs === undefined
        ? Math.min(Math.ceil(leftMs / 2), FIRST_READ_MS_MAX)
        : Math.min(leftMs, 2 * lastReadMs);
    const degraded = 'no-owner';
    const get = { key, r, scope, strict: false, degraded, timeoutMs, isForRound: true } as const;
    router.shared.read(get, membersOf(round), (read) => {
      const isShort = read.type === 'failed' || read.answered !== undefined;
      const isBehind = isShort && this.#dependencies.segmentFetches.isFetching(key);
      const suffices = read.type === 'value' && !this.#lacksOwnerInReach(key, read);
      if (!suffices && !isBehind && timeoutMs < leftMs) return this.#next(key, timeoutMs);
      if (suffices && !isBehind) return this.#run(round, read);
      if (isBehind) this.#failAll(round, STILL_FETCHING);
      else this.#failAll(round, read.type === 'failed' ? refused(read) : UNREAD);
      this.#next(key);
    });
  }

  /** An owner that was out of reach during the read may be back. */
  #lacksOwnerInReach(key: Key, { answered }: Found): boolean {
    if (answered === undefined) return false;
    const { self, ring } = this.#dependencies;
    const inReach = ring.readersIn(ring.placeOf(key).partition, 'owners');
    return inReach.some((owner) => owner !== self && !answered.includes(owner));
  }

  /** The queue of the key must go on even if the round throws. */
  #run(round: Round, read: Found | undefined): void {
    const { trace, turns } = this.#dependencies;
    const { request, operation } = round[0]!;
    const { key } = operation;
    const prefetched = this.#prefetched.get(key) ?? new Set<SegmentId>();
    let cold: ColdSegment | undefined;
    const crash = (error: unknown): void => {
      if (error instanceof ColdSegment) return void (cold = error);
      const isMissing = error instanceof MissingSegment;
      if (!isMissing) trace.log('error', 'coordinator.crashed', { request, error: String(error) });
      const left = round.filter((each) => this.#isAwaited(each.request));
      this.#failAll(left, isMissing ? failedReply(error) : crashed('unknown'));
    };
    turns.run(this.#apply(round, read, prefetched), crash, () => {
      this.#prefetched.delete(key);
      if (cold === undefined) return this.#next(key);
      this.#prefetched.set(key, prefetched);
      cold.prefetch(() => this.#next(key));
    });
  }

  /** Those of `all` that it leaves in the queue get another round. */
  *#apply(all: Round, read: Found | undefined, prefetched: Set<SegmentId>): Slices<void> {
    const { self, deadlines, nursery, random, replica, store } = this.#dependencies;
    // An operation that has been answered, by its timeout, must not be applied any later.
    const awaited = all.filter(({ request }) => this.#isAwaited(request));
    if (awaited.length === 0) return;
    const { operation } = awaited[0]!;
    const { key } = operation;
    const degraded = read?.degraded === true;
    // The owners that the read went without may also have left too few nodes for the write.
    const tooFew = degraded ? writeRefusal(operation, this.#dependencies) : undefined;
    if (tooFew !== undefined) return this.#failAll(awaited, tooFew);
    if (nursery.isFull) return this.#failAll(awaited, overloaded(nursery.alive));

    const putId = hexOf(random.bytes(8)) as PutId;
    const open = replica.openState(key, putId, read?.record ?? EMPTY_RECORD);
    // Judged after the write has been dated, so that a freeze in between cannot date it later.
    const beginMs = deadlines.nowMs();
    const late = awaited.filter(({ beginByMs }) => beginByMs <= beginMs);
    const round: Waiting[] = [];
    const timely = awaited.filter(({ beginByMs }) => beginByMs > beginMs);
    const reader = { record: open.record, prefetched };
    const computing = store.segments.inMemory(reader, this.#computed(key, open, timely, round));
    const outcome = yield* store.segments.pinning(key, open.record, computing);
    if (outcome === undefined) return;
    const isSentAgain = outcome.results.every(isOvertaken);
    const isSame = outcome.state === open.state;
    // A13: that there is nothing to delete must not be said without an owner.
    const isUnfounded = isSame && degraded && !isSentAgain && !this.#isCompleteOwner(key);
    let minted = isSame ? undefined : open.mintNext(outcome.state);
    if (isSame && !isSentAgain && !isUnfounded && this.#lacksDisks(round, open))
      minted = open.mintSame();
    this.#dequeue(round);
    this.#counts.rounds += 1;
    this.#counts.operations += round.length;
    const answer = (): void =>
      round.forEach((waiting, at) => {
        const results = outcome.results[at]!;
        this.#answer(waiting, { type: 'operated', results, node: self, degraded });
      });
    if (minted?.type === 'refused') this.#failAll(round, failedReply(minted.error));
    else if (minted !== undefined) this.#replicate(round, putId, minted, answer);
    else if (isUnfounded) this.#failAll(round, NO_OWNER);
    else answer();
    this.#failAll(late, TOO_LATE);
  }

  /**
   * Computes the first of `timely`, and adds them to `round`. It changes nothing else. There is no
   * outcome if it may not be written any more, because of what happened between its slices (L7).
   */
  *#computed(
    key: Key,
    open: OpenState,
    timely: Round,
    round: Waiting[],
  ): Slices<Outcome | undefined> {
    const { config, deadlines, features, nursery, prefixDefaults, random } = this.#dependencies;
    const { ring, scripts, stalls, turns } = this.#dependencies;
    // Field by field: two spreads cost more than a SET itself.
    const { nowMs, id, writer, mark } = open.write;
    const limits = limitsWith(config, features.enabled);
    const write = {
      nowMs,
      id,
      writer,
      mark,
      limits,
      defaultTtlMs: defaultsOf(prefixDefaults, key).ttlMs,
    };
    const { partition } = ring.placeOf(key);
    const [version, stallMark] = [ring.versionOf(partition), stalls.mark()];
    const firstTurn = turns.counts.turns;
    let [steps, turn] = [0, firstTurn];
    const isOver = ({ request, beginByMs }: Waiting): boolean =>
      !this.#isAwaited(request) || deadlines.hasPassed(beginByMs);
    function* operations(): Generator<OperationCommand> {
      for (const waiting of timely) {
        if (turn !== firstTurn && isOver(waiting)) return;
        round.push(waiting);
        yield waiting.operation;
        if (steps > LONG_TURNS * config.turnStepsMax) return;
      }
    }
    const slices = applying(open.state, operations(), write, { key, scripts, random });
    let next = slices.next();
    for (; next.done !== true; next = slices.next()) {
      steps += next.value;
      yield next.value;
      if (turn === turns.counts.turns) continue;
      turn = turns.counts.turns;
      if (round.some(isOver)) return undefined;
    }
    if (turn === firstTurn) return next.value;
    const refusal =
      stalls.refusalSince(stallMark) ??
      (nursery.isFull
        ? overloaded(nursery.alive)
        : writeRefusal(round[0]!.operation, this.#dependencies));
    if (refusal !== undefined) return void this.#failAll(round, refusal);
    return version === ring.versionOf(partition) && open.reopen() ? next.value : undefined;
  }

  #replicate(round: Round, putId: PutId, minted: Minted, answer: () => void): void {
    const { router, sites } = this.#dependencies;
    const { operation } = round[0]!;
    const { w, dw } = quorumsOf(operation, this.#dependencies);
    const { key, scope } = operation;
    const timeoutMs = this.#leftMs(round);
    const write = { key, putId, minted, w, dw, strict: false, scope, timeoutMs };
    // Other sites fill in quorums of their own.
    const asked = scope === 'all' ? { ...write, w: operation.w, dw: operation.dw } : write;
    const hear = sites.afterPut(asked, (reply) => {
      if (reply.type === 'applied') answer();
      else this.#failAll(round, { ...reply, details: { ...reply.details, outcome: 'unknown' } });
    });
    router.shared.replicate(write, membersOf(round), hear);
  }

  /** Whether writes that have changed nothing rely on a record that may not be as durable as they ask. */
  #lacksDisks(round: Round, open: OpenState): boolean {
    if (open.record.siblings.length === 0 || round.every((it) => isReadOnly(it.operation)))
      return false;
    const { operation } = round[0]!;
    const { dw } = quorumsOf(operation, this.#dependencies);
    return dw > 1 || operation.scope === 'all' || (dw === 1 && !open.isOnDisk());
  }

  #isCompleteOwner(key: Key): boolean {
    const { ring, completeness } = this.#dependencies;
    const { partition } = ring.placeOf(key);
    return ring.isOwner(partition) && completeness.isComplete(partition);
  }

  /** Until the last deadline: each operation keeps its own. Whole, since equal delays share a timer. */
  #leftMs(round: Round): number {
    const dueMs = round.reduce((latest, each) => Math.max(latest, each.dueMs), 0);
    return Math.max(1, Math.floor(dueMs - this.#dependencies.clock.monotonicMs()));
  }

  #dequeue(round: Round): void {
    const queue = round.length === 0 ? [] : (this.#queues.get(round[0]!.operation.key) ?? []);
    const gone = new Set(round);
    let length = 0;
    for (const waiting of queue) if (!gone.has(waiting)) queue[length++] = waiting;
    queue.length = length;
  }

  #failAll(round: Round, reply: FailedReply): void {
    this.#dequeue(round);
    for (const waiting of round) this.#answer(waiting, reply);
  }

  #answer({ request }: Waiting, reply: OperationReply): void {
    const { self, nursery } = this.#dependencies;
    nursery.deliver(request, { type: 'operation.answered', node: self, reply });
  }
}

const NO_OWNER = failed('QUORUM_NOT_MET', 'no owner of the key could be read', {
  outcome: 'refused',
});

const UNREAD = failed('QUORUM_NOT_MET', 'another owner of the key is in reach, but was not read', {
  outcome: 'refused',
});

const STILL_FETCHING = failed('NOT_READY', 'this node is still fetching this large collection', {
  outcome: 'refused',
});

const refused = (reply: FailedReply): FailedReply => ({
  ...reply,
  details: { ...reply.details, outcome: 'refused' },
});

const membersOf = (round: Round): readonly RequestId[] => round.map(({ request }) => request);

const haveSameTerms = (a: OperationCommand, b: OperationCommand): boolean =>
  a.r === b.r && a.w === b.w && a.dw === b.dw && a.scope === b.scope;
