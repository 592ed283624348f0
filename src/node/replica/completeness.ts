/**
 * Marks the partitions of which this node has every record (RULES C4, C7). An owner that lost its
 * disk, or a single row, answers reads with NOT_READY, never "not found", until it holds a snapshot
 * of enough other owners. A newcomer fills itself in the same way before it becomes an owner (C5).
 *
 * The marks are valid only in the file they were written in. A copy may be of any age, so a node
 * that starts on one refills itself first.
 */
import { partitionId } from '../../core/base/ids.ts';
import type { NodeId, PartitionId } from '../../core/base/ids.ts';
import type { CommitResult, Storage, StorageOp } from '../../ports/storage.ts';
import type { Trace } from '../../ports/trace.ts';
import type { Lacking } from '../../wire/peer-messages.ts';
import { META } from '../storage/meta-rows.ts';
import type { RecordStore } from '../storage/record-store.ts';
import type { RingView } from '../ring/ring-view.ts';

const utf8 = new TextEncoder();

export type CompletenessParts = {
  readonly self: NodeId;
  readonly ring: RingView;
  readonly storage: Storage;
  readonly store: RecordStore;
  readonly trace: Trace;
  /** The cluster's default W: writes with a smaller one rely on hints alone (C4). */
  readonly defaultW: number;
  /** Whether an operator has paused moves (`coterie transfers pause`). */
  readonly movesArePaused: () => boolean;
  /** As a newcomer this node is complete in these partitions, and may become their owner (C5). */
  readonly filled: (partitions: readonly PartitionId[]) => void;
  /** Something has to be refilled. */
  readonly lost: () => void;
};

export class Completeness {
  readonly #parts: CompletenessParts;
  readonly #complete: Set<PartitionId>;
  readonly #snapshots = new Map<PartitionId, Snapshots>();
  /**
   * Partitions that are incomplete although the registers on disk are right: they lost a single
   * row, or were filled by a newcomer just as the ring changed.
   */
  readonly #informed = new Set<PartitionId>();
  /** Partitions that a newcomer has filled and is about to own. */
  readonly #earned = new Set<PartitionId>();
  /** What other owners say they are refilling. */
  readonly #lackedBy = new Map<NodeId, Uint8Array>();
  /** Rounds of gossip in which peers will still hear what is lacking here. */
  #toTell = 0;
  #losses = 0;
  /** Registers and membership may be lost as well, until every other node was found to know no more. */
  #hasLost: boolean;
  /** The nodes found to know the same as this one. */
  readonly #equals = { history: new Set<NodeId>(), registers: new Set<NodeId>() };
  #isCopy = false;

  constructor(parts: CompletenessParts) {
    this.#parts = parts;
    this.#complete = new Set(fromBits(parts.storage.get('meta', META.complete)));
    this.#hasLost = parts.storage.get('meta', META.lost)?.[0] === 1;
  }

  /** How many losses there were: a snapshot that began before the last one is worthless. */
  get losses(): number {
    return this.#losses;
  }

  /** Whether this node was started on a copy of a data directory. */
  get isCopy(): boolean {
    return this.#isCopy;
  }

  /** Call once, before answering anything. */
  begin(): void {
    const { storage, trace } = this.#parts;
    const written = new TextDecoder().decode(storage.get('meta', META.birthmark));
    if (written === storage.birthmark()) return;
    if (written === '') return this.#save();
    this.#isCopy = true;
    trace.log('warn', 'disk.copied', { partitions: this.#complete.size });
    this.forgetAll();
  }

  isComplete(partition: PartitionId): boolean {
    return this.#complete.has(partition);
  }

  /** Partitions that this node owns and is refilling. */
  missing(): readonly PartitionId[] {
    return this.#parts.ring.owned().filter((partition) => !this.#complete.has(partition));
  }

  /** What to tell all peers in this round of gossip; for a while also that nothing is lacking. */
  news(): readonly Lacking[] {
    const missing = this.missing();
    if (missing.length > 0) this.#toTell = TOLD_AGAIN;
    if (this.#toTell === 0) return [];
    this.#toTell -= 1;
    return [{ type: 'lacking', partitions: toBits(new Set(missing)) }];
  }

  heard(from: NodeId, { partitions }: Lacking): void {
    this.#lackedBy.set(from, partitions);
  }

  /** On a new link both sides say again what they lack, even if that is nothing. */
  met(peer: NodeId): void {
    this.#lackedBy.delete(peer);
    this.#toTell = TOLD_AGAIN;
  }

  /**
   * C5: whether the owners that stay can answer for the partition alone. While one of them is being
   * refilled the leavers are needed, unless they are dead.
   */
  canSpareLeavers(partition: PartitionId): boolean {
    const { ring, self } = this.#parts;
    if (!this.isComplete(partition)) return false;
    const [owners, wanted] = [ring.ownersIn(partition), ring.targetOf(partition)];
    if (!owners.some((node) => !wanted.includes(node) && !ring.isRemoved(node))) return true;
    if (this.#isLeftWithFew(partition) && !this.#isFilled(partition)) return false;
    // A node that has not said yet may lack it, and one that is down answers nothing.
    const mayLack = (node: NodeId): boolean => {
      const lacked = ring.healthOf(node) === 'down' ? undefined : this.#lackedBy.get(node);
      return node !== self && (lacked === undefined || hasBit(lacked, partition));
    };
    return !owners.some((node) => wanted.includes(node) && mayLack(node));
  }

  /** Whether this node needs everything that other owners hold of the partition. */
  isFilling(partition: PartitionId): boolean {
    return !this.isComplete(partition) || this.#isLeftWithFew(partition);
  }

  /**
   * C5: whether so few owners stay that each of them may have missed a write that W others
   * acknowledged. Then they take a snapshot of the leavers before these go.
   */
  #isLeftWithFew(partition: PartitionId): boolean {
    const { ring, self } = this.#parts;
    const [owners, wanted] = [ring.ownersIn(partition), ring.targetOf(partition)];
    if (!wanted.includes(self) || !owners.some((node) => !wanted.includes(node))) return false;
    const staying = owners.filter((node) => wanted.includes(node));
    return staying.length === wanted.length && staying.length < this.enoughOf(partition);
  }

  /** Whether an exchange with `peer` could help to complete a partition. */
  wants(peer: NodeId): boolean {
    const { movesArePaused, ring } = this.#parts;
    const few = ring.moving().filter((each) => this.#isLeftWithFew(each));
    const wanted = [...this.missing(), ...few, ...(movesArePaused() ? [] : ring.arriving())];
    return wanted.some((partition) => this.lacks(partition, peer));
  }

  /** Whether a snapshot of what `peer` holds of a partition is still to be taken. */
  lacks(partition: PartitionId, peer: NodeId): boolean {
    return (
      this.isFilling(partition) &&
      this.#sourcesOf(partition).includes(peer) &&
      !this.#heldOf(partition).has(peer)
    );
  }

  /** The nodes that are down and without which a partition that this node refills stays incomplete. */
  neededFor(partition: PartitionId): readonly NodeId[] {
    const held = this.#heldOf(partition);
    const sources = this.#sourcesOf(partition);
    const down = sources.filter(
      (node) => !held.has(node) && this.#parts.ring.healthOf(node) === 'down',
    );
    const isEnough = sources.length - down.length >= this.enoughOf(partition);
    return isEnough && !this.#mayHaveForgottenMove(partition) ? [] : down;
  }

  /** Everything that `peer` held of these partitions when the exchange began is durable here now. */
  recordSnapshots(
    partitions: readonly PartitionId[],
    peer: NodeId,
    peerIsComplete: (partition: PartitionId) => boolean,
  ): void {
    const filling = partitions.filter((partition) => this.isFilling(partition));
    for (const partition of filling) {
      const seenAs = this.#parts.ring.seenAs(partition);
      const from = new Map(this.#heldOf(partition)).set(peer, peerIsComplete(partition));
      this.#snapshots.set(partition, { seenAs, from });
    }
    if (filling.length > 0) this.#review(filling);
  }

  /**
   * `peer` has the same history, or the same registers, as this node. Once that is true of all
   * peers and of both, this node has missed no move, and needs no more sources than any other.
   */
  foundEqual(peer: NodeId, knowledge: 'history' | 'registers'): void {
    if (!this.#hasLost) return;
    const { history, registers } = this.#equals;
    this.#equals[knowledge].add(peer);
    const { ring, self, store } = this.#parts;
    const all = [...ring.nodes(), ...ring.leavers()];
    const others = all.filter((node) => node !== self && !ring.isRemoved(node));
    if (!others.includes(peer)) return;
    if (!others.every((node) => history.has(node) && registers.has(node))) return;
    this.#hasLost = false;
    store.change(() => store.putMeta(META.lost, Uint8Array.of(0)));
    this.#save();
    this.#review([...this.missing(), ...ring.arriving()]);
  }

  /** Drops marks of partitions that this node no longer owns, and adds those it filled as a newcomer. */
  ringChanged(): void {
    for (const peers of Object.values(this.#equals)) peers.clear();
    const owned = new Set(this.#parts.ring.owned());
    const holds = new Set([...owned, ...this.#parts.ring.arriving()]);
    const lost = [...this.#complete].filter((partition) => !owned.has(partition));
    const won = [...this.#earned].filter((partition) => owned.has(partition));
    for (const partition of lost) this.#complete.delete(partition);
    for (const partition of won) this.#complete.add(partition);
    // Another newcomer was first (C5), or the register is still being written.
    for (const partition of this.#earned) if (!owned.has(partition)) this.#informed.add(partition);
    this.#earned.clear();
    for (const partition of this.#snapshots.keys()) {
      if (!holds.has(partition)) this.#snapshots.delete(partition);
    }
    if (lost.length + won.length > 0) this.#save();
    this.#review([...this.missing(), ...this.#parts.ring.arriving()]);
  }

  /** Some records of these partitions are lost: they are refilled before they are read again. */
  forget(partitions: readonly PartitionId[]): void {
    this.#losses += 1;
    for (const partition of partitions) {
      if (this.#complete.has(partition)) this.#informed.add(partition);
      this.#complete.delete(partition);
      this.#snapshots.delete(partition);
      this.#earned.delete(partition);
    }
    this.#save();
    this.#review(partitions.filter((partition) => this.#parts.ring.isHolder(partition)));
    this.#parts.lost();
  }

  /** Anything may be lost, registers included. */
  forgetAll(): void {
    this.#hasLost = true;
    for (const peers of Object.values(this.#equals)) peers.clear();
    this.forget([...this.#complete, ...this.missing(), ...this.#parts.ring.arriving()]);
  }

  #review(partitions: readonly PartitionId[]): void {
    const { ring, trace, filled: tellFilled } = this.#parts;
    const filled = partitions.filter(
      (partition) => !this.#complete.has(partition) && this.#isFilled(partition),
    );
    const owned = filled.filter((each) => ring.isOwner(each));
    for (const partition of owned) {
      this.#complete.add(partition);
      this.#snapshots.delete(partition);
      this.#informed.delete(partition);
    }
    if (owned.length > 0) {
      this.#save();
      if (this.missing().length === 0) {
        trace.log('info', 'node.complete', { partitions: this.#complete.size });
      }
    }
    const arrived = filled.filter((each) => ring.isNext(each) && !this.#earned.has(each));
    for (const partition of arrived) this.#earned.add(partition);
    if (arrived.length > 0) tellFilled(arrived);
  }

  /** C4: a snapshot of N - W + 1 complete owners is enough, or one of all sources, complete or not. */
  #isFilled(partition: PartitionId): boolean {
    const held = this.#heldOf(partition);
    const sources = this.#sourcesOf(partition);
    if (sources.every((source) => held.has(source))) return true;
    if (this.#mayHaveForgottenMove(partition)) return false;
    const complete = sources.filter((source) => held.get(source) === true);
    return complete.length >= this.enoughOf(partition);
  }

  /**
   * N - W + 1: so many nodes include one of any W that acknowledged a write. N is the cluster's,
   * even where fewer owners are left, since those that went may have been among the W; or the
   * number of owners, where N was lowered.
   */
  enoughOf(partition: PartitionId): number {
    const { ring, defaultW } = this.#parts;
    const n = Math.max(ring.inForce.n, ring.ownersIn(partition).length);
    return n - Math.min(defaultW, n) + 1;
  }

  /** Nodes that may have what this one lacks. */
  #sourcesOf(partition: PartitionId): readonly NodeId[] {
    const { ring, self } = this.#parts;
    const asked = this.#mayHaveForgottenMove(partition)
      ? ring.holdersOf(partition)
      : ring.ownersIn(partition);
    return asked.filter((node) => node !== self && !ring.isRemoved(node));
  }

  /**
   * C7: a node that lost records while the partition moves may have lost a register, too. A
   * newcomer may then have become an owner, and hold acknowledged writes, without this node
   * knowing.
   */
  #mayHaveForgottenMove(partition: PartitionId): boolean {
    const { ring } = this.#parts;
    const lost = this.#hasLost || (ring.isOwner(partition) && !this.#informed.has(partition));
    return lost && ring.isMoving(partition);
  }

  /** The snapshots that were taken under the present register and history (C3). */
  #heldOf(partition: PartitionId): ReadonlyMap<NodeId, boolean> {
    const held = this.#snapshots.get(partition);
    // Without one the digest of the view is not needed, which takes an MD5.
    if (held === undefined) return NO_SNAPSHOTS;
    return held.seenAs === this.#parts.ring.seenAs(partition) ? held.from : NO_SNAPSHOTS;
  }

  /** The marks go into the same commit as the row that was given up. */
  #save(): void {
    const { store, storage } = this.#parts;
    const value = toBits(this.#complete);
    const birthmark = utf8.encode(storage.birthmark() ?? '');
    store.change(() => {
      store.putMeta(META.complete, value);
      store.putMeta(META.birthmark, birthmark);
      // Else no row: an earlier release takes any, whatever it says, for a loss.
      if (this.#hasLost) store.putMeta(META.lost, Uint8Array.of(1));
    });
    // Soon: a mark lost in a crash means a refill, perhaps from nodes that are down by then.
    store.whenAllDurable(() => undefined);
  }
}

/**
 * Makes the marks of the file with `birthmark` valid in `copy`, which will replace it. They stay
 * invalid if that file was itself a copy.
 */
export const carryMarks = (
  copy: Storage,
  birthmark: string | undefined,
  done: (result: CommitResult) => void,
): void => {
  const ops: StorageOp[] = [];
  if (new TextDecoder().decode(copy.get('meta', META.birthmark)) === birthmark) {
    const value = utf8.encode(copy.birthmark() ?? '');
    ops.push({ type: 'put', table: 'meta', key: META.birthmark, value });
  }
  copy.commit(ops, done);
};

/** Frames may be lost, so the news that an owner is complete again is repeated. */
const TOLD_AGAIN = 10;

/** The peers a partition was filled from, whether each was complete, and the view of the ring then. */
type Snapshots = { readonly seenAs: bigint; readonly from: ReadonlyMap<NodeId, boolean> };

const NO_SNAPSHOTS: ReadonlyMap<NodeId, boolean> = new Map();

const toBits = (partitions: ReadonlySet<PartitionId>): Uint8Array => {
  const bits = new Uint8Array(Math.floor(Math.max(0, ...partitions) / 8) + 1);
  for (const partition of partitions) bits[partition >> 3]! |= 1 << (partition & 7);
  return bits;
};

const fromBits = (bits: Uint8Array | undefined): readonly PartitionId[] =>
  Array.from({ length: (bits?.length ?? 0) * 8 }, (_, partition) => partition)
    .filter((partition) => hasBit(bits, partition))
    .map(partitionId);

const hasBit = (bits: Uint8Array | undefined, partition: number): boolean =>
  ((bits?.[partition >> 3] ?? 0) & (1 << (partition & 7))) !== 0;
