/**
 * Both sides of reaping (RULES A9). The leader, first owner of the records to be forgotten, asks
 * every member; members testify what they hold. A member that is down, or a removed node that may
 * still come back, blocks everything: status names it.
 */
import type { ReapEvent, ReapPorts } from '../../../actors/reap.ts';
import { partitionId } from '../../core/base/ids.ts';
import type { Key, NodeId, PartitionId } from '../../core/base/ids.ts';
import { sameBytes } from '../../core/base/bytes.ts';
import { decodeHashes, encodeHashes } from '../../core/merkle/merkle.ts';
import { pruned } from '../../core/record/reap.ts';
import type { Trace } from '../../ports/trace.ts';
import type { Reaping } from '../../wire/peer-messages.ts';
import type { ClusterMap } from '../membership/cluster-map.ts';
import type { ReapReport } from '../telemetry/status.ts';
import type { ReapWatch, Rested } from './reap-watch.ts';
import { META } from '../storage/meta-rows.ts';
import type { DeskParts } from '../background/desk-parts.ts';

export type ReapDeskParts = DeskParts & {
  readonly trace: Trace;
  readonly watch: ReapWatch;
  readonly map: ClusterMap;
  readonly send: (to: NodeId, message: Reaping) => void;
  readonly tell: (event: ReapEvent) => void;
};

/** A round this node leads. */
type Round = {
  round: number;
  /** Members that have not entered it yet. */
  readonly entering: Set<NodeId>;
  batch: Batch | undefined;
  /** Keys that were already in a batch of this round. */
  readonly done: Set<Key>;
  /** A member objects to the whole round, not only to one partition. */
  isRefused: boolean;
};

/** Objections to one partition; the next batch may be of another. */
const OBJECTIONS = {
  owners: 'it sees other owners',
  moving: 'the partition is moving',
  standsIn: 'it stands in for an owner',
} as const;
const OF_A_PARTITION: ReadonlySet<string> = new Set(Object.values(OBJECTIONS));

type Batch = {
  readonly number: number;
  readonly partition: PartitionId;
  readonly entries: readonly { readonly key: Key; readonly hash: bigint }[];
  readonly waiting: Set<NodeId>;
  agreed: ReadonlySet<number>;
};

/** What this node has testified, for the `forget` that may follow. */
type Testimony = {
  readonly batch: number;
  readonly round: number;
  readonly entries: readonly (Rested | undefined)[];
};

/** A sweep for expired values rests this many times as long as it took, within limits. */
const SWEEP_REST_FACTOR = 20;

export class ReapDesk implements ReapPorts {
  readonly #parts: ReapDeskParts;
  #round: Round | undefined;
  readonly #testimonies = new Map<NodeId, Testimony>();
  #sweepBegunMs: number | undefined;
  #sweepTookMs = 0;
  #reaped = 0;
  #pruned = 0;
  #blocked: { readonly reason: string; readonly sinceMs: number } | undefined;

  constructor(parts: ReapDeskParts) {
    this.#parts = parts;
  }

  report(): ReapReport {
    const { rounds, watch, clock } = this.#parts;
    return {
      round: rounds.current,
      floor: rounds.floor,
      candidates: watch.waiting,
      reaped: this.#reaped,
      pruned: this.#pruned,
      blockedBy: this.#blocked?.reason,
      blockedForMs: this.#blocked === undefined ? 0 : clock.monotonicMs() - this.#blocked.sinceMs,
    };
  }

  walkOn(): boolean {
    const { admission, watch } = this.#parts;
    admission.begin('reap');
    return watch.step();
  }

  /** Pause before the next walk, or before the rest of one that had found enough. */
  walkRestMs(): number {
    const { watch, config } = this.#parts;
    return watch.isHeldUp ? config.reap.intervalMs : config.reap.scanIntervalMs;
  }

  sweepOn(): boolean {
    const { admission, clock, store } = this.#parts;
    admission.begin('reap');
    this.#sweepBegunMs ??= clock.monotonicMs();
    if (store.sweepExpired() === 'more') return true;
    this.#sweepTookMs = clock.monotonicMs() - this.#sweepBegunMs;
    this.#sweepBegunMs = undefined;
    return false;
  }

  /** The longer a sweep takes, the rarer it is, so that a large store is not read all the time. */
  sweepRestMs(): number {
    const { intervalMs, scanIntervalMs } = this.#parts.config.reap;
    return Math.min(scanIntervalMs, Math.max(intervalMs, SWEEP_REST_FACTOR * this.#sweepTookMs));
  }

  paceMs(): number {
    return this.#parts.admission.grant('reap');
  }

  hasWork(): boolean {
    const { ring, watch } = this.#parts;
    for (const [, partition] of watch.candidates()) {
      if (ring.leads(partition)) return true;
    }
    this.#blocked = undefined;
    return false;
  }

  openRound(): void {
    const { self, rounds, map, tell } = this.#parts;
    const [returning] = map.mayReturn();
    if (returning !== undefined) {
      // Otherwise those who were silent in the last round would be named as the reason.
      this.#round = undefined;
      this.#block(`${returning} was removed and may still return`);
      return tell({ type: 'round.refused' });
    }
    const round = Math.max(rounds.current, this.#round?.round ?? 0) + 1;
    const members = this.#everybody().filter((node) => node !== self);
    this.#round = {
      round,
      entering: new Set([self, ...members]),
      batch: undefined,
      done: new Set(),
      isRefused: false,
    };
    for (const node of members) this.#parts.send(node, { type: 'round.open', round });
    rounds.enter(round, () => this.#entered(self, round));
  }

  fenceBatch(): void {
    const { self, ring, admission, rounds, tell, send, map } = this.#parts;
    admission.begin('reap');
    const round = this.#round;
    const batch = round === undefined ? undefined : this.#nextBatch(round);
    if (round === undefined || batch === undefined) return tell({ type: 'batch.none' });
    round.batch = batch;
    const message = {
      type: 'fence',
      round: round.round,
      batch: batch.number,
      history: map.historyDigest(),
      partition: batch.partition,
      version: ring.versionOf(batch.partition),
      entries: batch.entries.map(({ key, hash }) => ({ key, hash: encodeHashes([hash]) })),
    } as const;
    tell({ type: 'batch.fenced', batch: batch.number });
    rounds.raiseFloor(round.round);
    for (const node of batch.waiting) if (node !== self) send(node, message);
    this.asked(self, message, (answer) => this.answered(self, answer));
  }

  forgetBatch(number: number): void {
    const { self, ring, send } = this.#parts;
    const batch = this.#round?.batch;
    if (batch?.number !== number) return;
    const agreed = [...batch.agreed];
    if (agreed.length === 0) return;
    this.#blocked = undefined;
    for (const owner of ring.ownersIn(batch.partition)) {
      if (owner === self) this.#forget(self, number, agreed);
      else send(owner, { type: 'forget', batch: number, agreed });
    }
  }

  giveUp(): void {
    const round = this.#round;
    if (round === undefined) return;
    const silent = [...(round.batch?.waiting ?? round.entering)];
    if (silent.length > 0) this.#block(`no answer from ${silent.join(', ')}`);
    round.batch = undefined;
  }

  /** Takes a member's answer to the round that this node leads, and ignores all others. */
  answered(from: NodeId, answer: Reaping): void {
    const round = this.#round;
    if (round === undefined) return;
    if (answer.type === 'round.entered') {
      if (answer.round > round.round) {
        // The member is ahead: the next round must be beyond its own.
        round.round = answer.round;
        this.#parts.tell({ type: 'round.refused' });
      } else if (!sameBytes(answer.history, this.#parts.map.historyDigest())) {
        this.#block(`${from} knows another membership`);
      } else this.#entered(from, answer.round);
    } else if (answer.type === 'fence.up') {
      const { batch } = round;
      if (batch === undefined || batch.number !== answer.batch) return;
      if (!batch.waiting.delete(from)) return;
      const testified = new Set(answer.agreed);
      batch.agreed = new Set([...batch.agreed].filter((index) => testified.has(index)));
      if (answer.reason !== undefined) {
        this.#block(`${from}: ${answer.reason}`);
        if (!OF_A_PARTITION.has(answer.reason)) round.isRefused = true;
      } else {
        for (const [index, { key }] of batch.entries.entries()) {
          if (!testified.has(index)) this.#parts.watch.postpone(key);
        }
      }
      if (batch.waiting.size > 0) return;
      if (round.isRefused) this.#parts.tell({ type: 'batch.none' });
      else this.#parts.tell({ type: 'batch.testified', batch: batch.number });
    }
  }

  asked(from: NodeId, message: Reaping, reply: (answer: Reaping) => void): void {
    const { rounds, store, map } = this.#parts;
    if (message.type === 'round.open') {
      rounds.enter(message.round, () =>
        reply({ type: 'round.entered', round: rounds.current, history: map.historyDigest() }),
      );
    } else if (message.type === 'fence') {
      // First the fence, so that no older record comes in while we look.
      rounds.raiseFloor(message.round);
      const { agreed, reason } = this.#testify(from, message);
      const { batch } = message;
      const said = { agreed, ...(reason === undefined ? {} : { reason }) };
      // The testimony must still hold after a crash.
      store.whenAllDurable(() => reply({ type: 'fence.up', batch, ...said }));
    } else if (message.type === 'forget') this.#forget(from, message.batch, message.agreed);
  }

  /** The entries of a batch that this node vouches for; none if it disagrees about the cluster. */
  #testify(
    from: NodeId,
    message: Extract<Reaping, { type: 'fence' }>,
  ): { readonly agreed: readonly number[]; readonly reason?: string } {
    const { ring, rounds, watch, map } = this.#parts;
    this.#testimonies.delete(from);
    const partition = partitionId(message.partition);
    const sinceMs = rounds.adoptedAtMs(message.round);
    if (!sameBytes(message.history, map.historyDigest()))
      return none('it knows another membership');
    if (sinceMs === undefined) return none('it has just started');
    if (ring.versionOf(partition) !== message.version) return none(OBJECTIONS.owners);
    if (ring.isMoving(partition)) return none(OBJECTIONS.moving);
    if (map.mayReturn().length > 0) return none('a removed node may still return');
    if (!ring.isOwner(partition)) {
      const agreed = message.entries.flatMap(({ key }, index) =>
        watch.hadNothingOf(key, sinceMs) ? [index] : [],
      );
      const standsIn = agreed.length < message.entries.length;
      return { agreed, ...(standsIn ? { reason: OBJECTIONS.standsIn } : {}) };
    }
    const held = message.entries.map(({ key, hash }): Rested | undefined => {
      const rested = watch.rested(key, sinceMs);
      const isSame = rested?.hash === decodeHashes(hash)[0];
      return isSame && rested?.slot.place.partition === partition ? rested : undefined;
    });
    const { batch, round } = message;
    this.#testimonies.set(from, { batch, round, entries: held });
    return { agreed: held.flatMap((rested, index) => (rested === undefined ? [] : [index])) };
  }

  /** Forgets what this node has testified, unless it has changed since, in one commit. */
  #forget(from: NodeId, batch: number, agreed: readonly number[]): void {
    const testimony = this.#testimonies.get(from);
    if (testimony?.batch !== batch) return;
    this.#testimonies.delete(from);
    const { store, ring, rounds, trace } = this.#parts;
    const before = this.#reaped + this.#pruned;
    store.change(() => {
      for (const index of agreed) {
        const rested = testimony.entries[index];
        if (rested === undefined || ring.isMoving(rested.slot.place.partition)) continue;
        const slot = store.open(rested.slot.key);
        if (slot.held === 'nothing' || slot.held === 'corrupt') continue;
        if (store.hashOf(slot) !== rested.hash) continue;
        if (rested.excess === 'dead') {
          store.put(slot, 'removed');
          store.hints.forgetAll(slot.key);
          const puts = slot.held.record.siblings.map(({ putId }) => putId).join();
          trace.log('debug', 'delete.forgotten', { key: slot.key, puts });
          this.#reaped += 1;
        } else {
          const { record, me } = slot.held;
          store.put(slot, { record: pruned(record), me });
          this.#pruned += 1;
        }
      }
      if (this.#reaped + this.#pruned === before) return;
      store.putMeta(META.forgotten, rounds.forgetting(testimony.round));
    });
  }

  /** All nodes that may hold a copy: members and leavers. */
  #everybody(): readonly NodeId[] {
    const { ring } = this.#parts;
    return [...new Set([...ring.nodes(), ...ring.leavers()])];
  }

  #entered(node: NodeId, round: number): void {
    const current = this.#round;
    if (current === undefined || current.round !== round || !current.entering.delete(node)) return;
    if (current.entering.size === 0) this.#parts.tell({ type: 'round.entered.by.all' });
  }

  #nextBatch(round: Round): Batch | undefined {
    const { self, ring, rounds, watch, config, nextNumber } = this.#parts;
    const sinceMs = rounds.adoptedAtMs(round.round) ?? -Infinity;
    const entries: { readonly key: Key; readonly hash: bigint }[] = [];
    let partition: PartitionId | undefined;
    let bytes = 0;
    for (const [key, its] of watch.candidates()) {
      if (entries.length >= config.reap.batchMax || bytes >= config.hintBatchBytesMax) break;
      if (round.done.has(key) || its !== (partition ?? its)) continue;
      if (!ring.leads(its) || ring.isMoving(its)) continue;
      round.done.add(key);
      const rested = watch.rested(key, sinceMs);
      if (rested === undefined) continue;
      partition = its;
      entries.push({ key, hash: rested.hash });
      bytes += key.length + 12;
    }
    if (partition === undefined) return undefined;
    return {
      number: nextNumber(),
      partition,
      entries,
      waiting: new Set([self, ...this.#everybody()]),
      agreed: new Set(entries.keys()),
    };
  }

  #block(reason: string): void {
    if (this.#blocked?.reason === reason) return;
    const sinceMs = this.#blocked?.sinceMs ?? this.#parts.clock.monotonicMs();
    this.#blocked = { reason, sinceMs };
  }
}

const none = (reason: string): { readonly agreed: readonly number[]; readonly reason: string } => ({
  agreed: [],
  reason,
});
