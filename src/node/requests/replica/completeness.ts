/**
 * Marks the partitions of which this node has every record (RULES C4, C7). An owner that lost its
 * disk, or a single row, answers reads with NOT_READY, never "not found", until it is filled again.
 * ../../repair/streaming/rebuild.ts decides when that is.
 *
 * The marks are valid only in the file they were written in. A copy may be of any age, so a node
 * that starts on one refills itself first.
 */
import { partitionId } from '../../../core/base/ids.ts';
import type { NodeId, PartitionId, StartId } from '../../../core/base/ids.ts';
import type { CommitResult, Storage, StorageOp } from '../../../ports/storage.ts';
import type { Trace } from '../../../ports/trace.ts';
import type { Lacking } from '../../../wire/peer-messages.ts';
import { META, RESTORED } from '../../storage/meta/meta-rows.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';

const utf8 = new TextEncoder();

export type CompletenessParts = {
  readonly self: NodeId;
  readonly start: StartId;
  readonly ring: RingView;
  readonly storage: Storage;
  readonly store: RecordStore;
  readonly trace: Trace;
  /** Records of these partitions are lost, so they have to be refilled. */
  readonly lost: (partitions: readonly PartitionId[]) => void;
  /** Anything on this disk may be out of date. It is called before the marks change. */
  readonly distrusted?: () => void;
  /** The node has turned out to have missed no move, and may need fewer sources now (C7). */
  readonly caughtUp: () => void;
};

export class Completeness {
  readonly #parts: CompletenessParts;
  readonly #complete: Set<PartitionId>;
  /**
   * Partitions that are incomplete although the registers on disk are right: they lost a single
   * row, or were filled by a newcomer just as the ring changed.
   */
  readonly #informed = new Set<PartitionId>();
  /** What other owners say they are refilling. */
  readonly #lackedBy = new Map<NodeId, Uint8Array>();
  /** Rounds of gossip in which each peer will still hear what is lacking here. */
  readonly #toTell = new Map<NodeId, number>();
  #missingBefore: ReadonlySet<PartitionId> = new Set();
  #losses = 0;
  #generation: string;
  /** Registers and membership may be lost as well, until every other node was found to know no more. */
  #hasLost: boolean;
  /** The nodes found to know the same as this one. */
  readonly #equals = { history: new Set<NodeId>(), registers: new Set<NodeId>() };
  #isCopy = false;

  constructor(parts: CompletenessParts) {
    this.#parts = parts;
    this.#complete = new Set(fromBits(parts.storage.get('meta', META.complete)));
    this.#hasLost = parts.storage.get('meta', META.lost)?.[0] === 1;
    this.#generation = new TextDecoder().decode(parts.storage.get('meta', META.generation));
  }

  /** How many losses there were: a snapshot that began before the last one is worthless. */
  get losses(): number {
    return this.#losses;
  }

  /** A durable name that changes with each loss of records, and with nothing else (C10). */
  get generation(): string {
    return this.#generation;
  }

  /** Whether this node was started on a copy of a data directory. */
  get isCopy(): boolean {
    return this.#isCopy;
  }

  /** Call once, before answering anything. */
  begin(): void {
    const { storage, trace } = this.#parts;
    const written = new TextDecoder().decode(storage.get('meta', META.birthmark));
    const isSameFile = written === storage.birthmark();
    if (isSameFile && this.#generation !== '') return;
    this.#generation ||= `${this.#parts.start}.0`;
    if (isSameFile || written === '') return this.#save();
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

  /**
   * What to tell the co-owners among `linked` in this round of gossip. A loss and the end of the
   * refill are told at once. News is repeated only while partitions move: then peers wait for it.
   */
  news(linked: readonly NodeId[]): readonly (readonly [NodeId, Lacking])[] {
    const { ring } = this.#parts;
    const missing = new Set(this.missing());
    const hasGrown = [...missing].some((partition) => !this.#missingBefore.has(partition));
    const isNews = hasGrown || missing.size === 0;
    if (missing.size > 0 || this.#missingBefore.size > 0) {
      for (const [peer, left] of this.#toTell) {
        this.#toTell.set(peer, isNews ? TOLD_AGAIN : Math.max(left, TOLD_AGAIN - 1));
      }
    }
    this.#missingBefore = missing;
    const least = ring.moving().length > 0 ? 1 : TOLD_AGAIN;
    const told = linked.filter(
      (peer) => (this.#toTell.get(peer) ?? 0) >= least && ring.coOwners().includes(peer),
    );
    for (const peer of told) this.#toTell.set(peer, this.#toTell.get(peer)! - 1);
    return told.map((peer) => [peer, { type: 'lacking', partitions: toBits(missing) }]);
  }

  heard(from: NodeId, { partitions }: Lacking): void {
    this.#lackedBy.set(from, partitions);
  }

  /** On a new link both sides say again what they lack, even if that is nothing. */
  met(peer: NodeId): void {
    this.#lackedBy.delete(peer);
    this.#toTell.set(peer, TOLD_AGAIN);
  }

  /** What `peer` has said may change unheard while its link is idle. */
  unlinked(peer: NodeId): void {
    this.#lackedBy.delete(peer);
  }

  /**
   * The nodes that this one has to hear from: the holders of its moving partitions, which say what
   * they lack (C5), and after a loss all that were not yet found to know the same (C7).
   */
  awaited(): readonly NodeId[] {
    const { ring } = this.#parts;
    const { history, registers } = this.#equals;
    const moving = ring.moving().filter((partition) => ring.isHolder(partition));
    const unequal = (this.#hasLost ? ring.nodes() : []).filter(
      (node) => !history.has(node) || !registers.has(node),
    );
    return [...moving.flatMap((partition) => ring.holdersOf(partition)), ...unequal];
  }

  /** Whether another owner may be refilling the partition: it has said so, or has said nothing yet. */
  mayBeLackedBy(peer: NodeId, partition: PartitionId): boolean {
    const lacked = this.#lackedBy.get(peer);
    return lacked === undefined || hasBit(lacked, partition);
  }

  /** The peers that last said that they are refilling something. */
  refillingPeers(): readonly NodeId[] {
    return [...this.#lackedBy].flatMap(([peer, bits]) => (bits.some(Boolean) ? [peer] : []));
  }

  /** C7: whether the partition's register may have been lost together with records. */
  mayHaveLostRegister(partition: PartitionId): boolean {
    return this.#hasLost || (this.#parts.ring.isOwner(partition) && !this.#informed.has(partition));
  }

  /** These partitions, which this node owns, have been refilled. */
  markComplete(partitions: readonly PartitionId[]): void {
    for (const partition of partitions) {
      this.#complete.add(partition);
      this.#informed.delete(partition);
    }
    this.#save();
    if (this.missing().length === 0) {
      this.#parts.trace.log('info', 'node.complete', { partitions: this.#complete.size });
    }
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
    this.#parts.caughtUp();
  }

  /** Drops marks of partitions that this node no longer owns, and adds those it filled as a newcomer. */
  ringChanged(filled: readonly PartitionId[]): void {
    for (const peers of Object.values(this.#equals)) peers.clear();
    const owned = new Set(this.#parts.ring.owned());
    const lost = [...this.#complete].filter((partition) => !owned.has(partition));
    const won = filled.filter((partition) => owned.has(partition));
    for (const partition of lost) this.#complete.delete(partition);
    for (const partition of won) this.#complete.add(partition);
    // Another newcomer was first (C5), or the register is still being written.
    for (const partition of filled) if (!owned.has(partition)) this.#informed.add(partition);
    if (lost.length + won.length > 0) this.#save();
  }

  /** Some records of these partitions are lost: they are refilled before they are read again. */
  forget(partitions: readonly PartitionId[]): void {
    this.#losses += 1;
    this.#generation = `${this.#parts.start}.${this.#losses}`;
    for (const partition of partitions) {
      if (this.#complete.has(partition)) this.#informed.add(partition);
      this.#complete.delete(partition);
    }
    this.#save();
    this.#parts.lost(partitions);
  }

  /** Anything may be lost, registers included. */
  forgetAll(): void {
    this.#hasLost = true;
    for (const peers of Object.values(this.#equals)) peers.clear();
    this.#parts.distrusted?.();
    this.forget([...this.#complete, ...this.missing(), ...this.#parts.ring.arriving()]);
  }

  /** The marks go into the same commit as the row that was given up. */
  #save(): void {
    const { store, storage } = this.#parts;
    const value = toBits(this.#complete);
    const birthmark = utf8.encode(storage.birthmark() ?? '');
    store.change(() => {
      store.putMeta(META.complete, value);
      store.putMeta(META.birthmark, birthmark);
      store.putMeta(META.generation, utf8.encode(this.#generation));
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

/** Makes the file count as a copy when its node next begins. */
export const markAsCopy = (storage: Storage, done: (result: CommitResult) => void): void =>
  storage.commit([{ type: 'put', table: 'meta', key: META.birthmark, value: RESTORED }], done);

/** Frames may be lost, so the news that an owner is complete again is repeated. */
const TOLD_AGAIN = 10;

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
