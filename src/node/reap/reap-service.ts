/**
 * The ports of the reap actor (RULES A9). The leader, first owner of the records to be purged, asks
 * every member of every site what it holds; the actor holds the open reap round and counts the answers. A member
 * that is down, or a removed node that may still come back, blocks everything: status names it.
 */
import type {
  CheckedKeys,
  Objection,
  ReapBatch,
  ReapEvent,
  ReapPorts,
} from '../../../actors/reap.ts';
import { sameBytes } from '../../core/base/bytes.ts';
import type { Key, NodeId, PartitionId } from '../../core/base/ids.ts';
import { encodeHashes } from '../../core/merkle/merkle.ts';
import type { Reaping } from '../../wire/peer-messages.ts';
import type { DeskParts } from '../background/desk-parts.ts';
import type { ReapReport } from '../telemetry/status.ts';
import { PARTITION_OBJECTIONS, ReapMember } from './reap-member.ts';
import type { ReapMemberDependencies } from './reap-member.ts';

export type ReapDependencies = DeskParts &
  ReapMemberDependencies & {
    readonly send: (to: NodeId, message: Reaping) => void;
    readonly tell: (event: ReapEvent) => void;
  };

/** The records of one partition that the next batch asks about. */
type Selection = {
  readonly partition: PartitionId;
  readonly entries: readonly { readonly key: Key; readonly hash: Uint8Array }[];
  readonly checked: CheckedKeys;
};

/** A sweep for expired values rests this many times as long as it took, within limits. */
const SWEEP_REST_FACTOR = 20;

export class ReapService implements ReapPorts {
  readonly #dependencies: ReapDependencies;
  readonly #member: ReapMember;
  #sweepBegunMs: number | undefined;
  #sweepTookMs = 0;
  #blocked: { readonly reason: string; readonly sinceMs: number } | undefined;

  constructor(dependencies: ReapDependencies) {
    this.#dependencies = dependencies;
    this.#member = new ReapMember(dependencies);
  }

  report(): ReapReport {
    const { rounds, watch, clock } = this.#dependencies;
    return {
      round: rounds.current,
      floor: rounds.floor,
      candidates: watch.waiting,
      ...this.#member.totals,
      blockedBy: this.#blocked?.reason,
      blockedForMs: this.#blocked === undefined ? 0 : clock.monotonicMs() - this.#blocked.sinceMs,
    };
  }

  walkOn(): boolean {
    const { admission, watch } = this.#dependencies;
    admission.begin('reap');
    return watch.step();
  }

  /** Pause before the next walk, or before the rest of one that had found enough. */
  walkRestMs(): number {
    const { watch, config } = this.#dependencies;
    return watch.isHeldUp ? config.reap.intervalMs : config.reap.scanIntervalMs;
  }

  sweepOn(): boolean {
    const { admission, clock, store } = this.#dependencies;
    admission.begin('reap');
    this.#sweepBegunMs ??= clock.monotonicMs();
    if (store.sweepExpired() === 'more') return true;
    this.#sweepTookMs = clock.monotonicMs() - this.#sweepBegunMs;
    this.#sweepBegunMs = undefined;
    return false;
  }

  /** The longer a sweep takes, the rarer it is, so that a large store is not read all the time. */
  sweepRestMs(): number {
    const { intervalMs, scanIntervalMs } = this.#dependencies.config.reap;
    return Math.min(scanIntervalMs, Math.max(intervalMs, SWEEP_REST_FACTOR * this.#sweepTookMs));
  }

  paceMs(): number {
    return this.#dependencies.admission.grant('reap');
  }

  hasWork(): boolean {
    const { ring, watch } = this.#dependencies;
    for (const [, partition] of watch.candidates()) {
      if (ring.leads(partition)) return true;
    }
    this.#blocked = undefined;
    return false;
  }

  openRound(highestRound: number): void {
    const { self, ring, rounds, map, send, tell } = this.#dependencies;
    const [returning] = map.mayReturn();
    if (returning !== undefined) {
      this.reportBlocked(`${returning} was removed and may still return`);
      return tell({ type: 'round.refused' });
    }
    // A round costs every member a link and a commit, and cannot end without all of them.
    const down = ring.nodes().filter((id) => ring.healthOf(id) === 'down' && !ring.isRemoved(id));
    if (down.length > 0) {
      this.reportBlocked(`no answer from ${down.join(', ')}`);
      return tell({ type: 'round.refused' });
    }
    const round = Math.max(rounds.current, highestRound) + 1;
    const members = this.#members();
    tell({ type: 'round.opened', round, members });
    for (const node of members) if (node !== self) send(node, { type: 'round.open', round });
    rounds.enter(round, () =>
      tell({ type: 'member.entered', from: self, round, hasSameMembership: true }),
    );
  }

  fenceBatch(round: number, checkedBefore: CheckedKeys): void {
    const { self, ring, admission, rounds, tell, send, map, nextNumber } = this.#dependencies;
    admission.begin('reap');
    const selection = this.#select(round, checkedBefore);
    if (selection === undefined) return tell({ type: 'batch.none' });
    const { partition, entries, checked } = selection;
    const number = nextNumber();
    const members = this.#members();
    const message = {
      type: 'fence',
      round,
      batch: number,
      history: map.historyDigest(),
      partition,
      version: ring.versionInAllSites(partition),
      entries,
    } as const;
    const keys = entries.map(({ key }) => key);
    tell({ type: 'batch.fenced', number, partition, keys, members, checked });
    rounds.raiseFloor(round);
    for (const node of members) if (node !== self) send(node, message);
    this.asked(self, message, (answer) => this.answered(self, answer));
  }

  purgeBatch({ number, partition, agreed }: ReapBatch): void {
    const { self, ring, send } = this.#dependencies;
    this.#blocked = undefined;
    const message = { type: 'forget', batch: number, agreed } as const;
    for (const owner of ring.ownersInAllSites(partition)) {
      if (owner === self) this.asked(self, message, () => undefined);
      else send(owner, message);
    }
  }

  postpone(keys: readonly Key[]): void {
    for (const key of keys) this.#dependencies.watch.postpone(key);
  }

  reportBlocked(reason: string): void {
    if (this.#blocked?.reason === reason) return;
    const sinceMs = this.#blocked?.sinceMs ?? this.#dependencies.clock.monotonicMs();
    this.#blocked = { reason, sinceMs };
  }

  /** Passes a member's answer on to the actor. */
  answered(from: NodeId, answer: Reaping): void {
    const { map, tell } = this.#dependencies;
    if (answer.type === 'round.entered') {
      const hasSameMembership = sameBytes(answer.history, map.historyDigest());
      tell({ type: 'member.entered', from, round: answer.round, hasSameMembership });
    } else if (answer.type === 'fence.up') {
      const { batch, agreed, reason } = answer;
      tell({ type: 'member.answered', from, batch, agreed, objection: objectionOf(reason) });
    }
  }

  /** Handles a leader's message as a member. */
  asked(from: NodeId, message: Reaping, reply: (answer: Reaping) => void): void {
    this.#member.asked(from, message, reply);
  }

  /** All nodes that may hold a copy, those that are leaving included. */
  #members(): readonly NodeId[] {
    const { self, ring } = this.#dependencies;
    return [...new Set([self, ...ring.nodes(), ...ring.leavers()])];
  }

  #select(round: number, before: CheckedKeys): Selection | undefined {
    const { ring, rounds, watch, config } = this.#dependencies;
    const sinceMs = rounds.adoptedAtMs(round) ?? -Infinity;
    const entries: { readonly key: Key; readonly hash: Uint8Array }[] = [];
    // Only the sets of the partitions that this batch looks at are copied.
    const grown = new Map<PartitionId, Set<Key>>();
    let partition: PartitionId | undefined;
    let bytes = 0;
    for (const [key, its] of watch.candidates()) {
      if (entries.length >= config.reap.batchMax || bytes >= config.hintBatchBytesMax) break;
      if (its !== (partition ?? its) || before.get(its)?.has(key) === true) continue;
      if (!ring.leads(its) || ring.isMovingInAnySite(its)) continue;
      grown.set(its, (grown.get(its) ?? new Set(before.get(its))).add(key));
      const rested = watch.rested(key, sinceMs);
      if (rested === undefined) continue;
      partition = its;
      entries.push({ key, hash: encodeHashes([rested.hash]) });
      bytes += key.length + 12;
    }
    if (partition === undefined) return undefined;
    return { partition, entries, checked: new Map([...before, ...grown]) };
  }
}

const objectionOf = (reason: string | undefined): Objection | undefined =>
  reason === undefined
    ? undefined
    : { reason, scope: PARTITION_OBJECTIONS.has(reason) ? 'partition' : 'round' };
