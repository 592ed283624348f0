/**
 * The ports of the reap actor (RULES A9). The leader is the first owner of the records to be
 * purged, and asks every member of every site what it holds. The actor holds the current reap round
 * and counts the answers. A member that is down, or a removed node that may still return, blocks
 * all purging, and the status names that node.
 */
import type {
  CheckedKeys,
  Objection,
  ReapBatch,
  ReapEvent,
  ReapPorts,
} from '../../../../actors/reap.ts';
import { sameBytes } from '../../../core/base/bytes.ts';
import type { Key, NodeId, PartitionId } from '../../../core/base/ids.ts';
import { encodeHashes } from '../../../core/merkle/merkle.ts';
import type { Reaping } from '../../../wire/peer-messages.ts';
import type { DeskParts } from '../../requests/background/desk-parts.ts';
import type { ReapReport } from '../../runtime/telemetry/status.ts';
import { RESTARTS, absenceIn } from './dead-keys.ts';
import type { OwnerStarts } from './owner-starts.ts';
import { PARTITION_OBJECTIONS, ReapMember } from './reap-member.ts';
import type { ReapMemberDependencies } from './reap-member.ts';

export type ReapDependencies = DeskParts &
  ReapMemberDependencies & {
    readonly starts: Pick<OwnerStarts, 'blockedForMs'>;
    readonly send: (to: NodeId, message: Reaping) => void;
    readonly tell: (event: ReapEvent) => void;
  };

/** The records of one partition that the next batch asks about. */
type Selection = {
  readonly partition: PartitionId;
  readonly entries: readonly { readonly key: Key; readonly hash: Uint8Array }[];
  readonly checked: CheckedKeys;
};

export class ReapService implements ReapPorts {
  readonly #dependencies: ReapDependencies;
  readonly #member: ReapMember;
  #stepBegunMs = 0;
  /** Since when this node has been purging without clearing its backlog of candidates. */
  #busySinceMs = Infinity;
  #blocked: { readonly reason: string; readonly sinceMs: number } | undefined;

  constructor(dependencies: ReapDependencies) {
    this.#dependencies = dependencies;
    this.#member = new ReapMember(dependencies);
  }

  report(): Omit<ReapReport, 'expired' | 'deadKeys'> {
    const { rounds, starts, watch, clock } = this.#dependencies;
    return {
      round: rounds.current,
      floor: rounds.floor,
      candidates: watch.waiting,
      ...this.#member.totals,
      blockedBy:
        this.#blocked?.reason ?? (starts.blockedForMs === undefined ? undefined : RESTARTS),
      blockedForMs:
        this.#blocked === undefined
          ? (starts.blockedForMs ?? 0)
          : clock.monotonicMs() - this.#blocked.sinceMs,
    };
  }

  walkOn(): boolean {
    this.#beginStep();
    return this.#dependencies.watch.step();
  }

  /** The pause before the next scan, or before resuming a scan that had found enough candidates. */
  walkRestMs(): number {
    const { watch, config } = this.#dependencies;
    return watch.isHeldUp ? config.reap.intervalMs : config.reap.scanIntervalMs;
  }

  /** A backlog that has lasted for a whole scan interval may take half of the time. */
  paceMs(): number {
    const { admission, clock, config } = this.#dependencies;
    const isBehind = this.#stepBegunMs - this.#busySinceMs > config.reap.scanIntervalMs;
    const restMsMax = isBehind ? clock.monotonicMs() - this.#stepBegunMs : Infinity;
    return admission.grantShortened('reap', (dueMs) => Math.min(dueMs, restMsMax));
  }

  hasWork(): boolean {
    const { ring, watch } = this.#dependencies;
    for (const [, partition] of watch.candidates()) {
      if (ring.leads(partition)) return true;
    }
    this.#blocked = undefined;
    this.#busySinceMs = Infinity;
    return false;
  }

  openRound(highestRound: number): void {
    const { self, rounds, send, tell } = this.#dependencies;
    // A round costs every member a link and a commit, and cannot end without all of them.
    const absence = absenceIn(this.#dependencies);
    if (absence !== undefined) {
      this.#busySinceMs = Infinity;
      this.reportBlocked(absence);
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
    const { self, ring, rounds, tell, send, map, nextNumber, watch } = this.#dependencies;
    this.#beginStep();
    const selection = this.#select(round, checkedBefore);
    if (selection === undefined) {
      // A round can end despite a backlog, once it is older than the log of recent changes.
      const hasBacklog = watch.canRefill || watch.queued >= this.#dependencies.config.reap.batchMax;
      if (!hasBacklog) this.#busySinceMs = Infinity;
      return tell({ type: watch.canRefill ? 'candidates.wanted' : 'batch.none' });
    }
    this.#busySinceMs = Math.min(this.#busySinceMs, this.#stepBegunMs);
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

  #beginStep(): void {
    const { admission, clock } = this.#dependencies;
    admission.begin('reap');
    this.#stepBegunMs = clock.monotonicMs();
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
    // Keys that have left the queue are not carried along, since a round may purge millions.
    const checked = new Map<PartitionId, Set<Key>>();
    for (const [its, keys] of before) {
      const left = [...keys].filter((key) => watch.isCandidate(key));
      if (left.length > 0) checked.set(its, new Set(left));
    }
    let partition: PartitionId | undefined;
    let bytes = 0;
    for (const [key, its] of watch.candidates()) {
      if (entries.length >= config.reap.batchMax || bytes >= config.hintBatchBytesMax) break;
      if (its !== (partition ?? its) || before.get(its)?.has(key) === true) continue;
      if (!ring.leads(its) || ring.isMovingInAnySite(its)) continue;
      checked.set(its, (checked.get(its) ?? new Set<Key>()).add(key));
      const rested = watch.rested(key, sinceMs);
      if (rested === undefined) continue;
      partition = its;
      entries.push({ key, hash: encodeHashes([rested.hash]) });
      bytes += key.length + 12;
    }
    if (partition === undefined) return undefined;
    return { partition, entries, checked };
  }
}

const objectionOf = (reason: string | undefined): Objection | undefined =>
  reason === undefined
    ? undefined
    : { reason, scope: PARTITION_OBJECTIONS.has(reason) ? 'partition' : 'round' };
