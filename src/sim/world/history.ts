/**
 * The oracle: what each simulated client did and was told, and what follows from it. Causality
 * comes from contexts alone: a write's past is what its context showed, and the past of that.
 *
 *   v1 ◀── v2 (saw v1) ◀── v4 (saw v2)      v4 accounts for v1 and v2, which may be gone,
 *     ◀── v3 (saw v1)                       but not for v3, which must still be there
 */
import { ByteReader } from '../../core/base/byte-reader.ts';
import type { NodeId, PartitionId, PutId } from '../../core/base/ids.ts';
import { readVector } from '../../core/record/record-bytes.ts';
import { skipSeen } from '../../core/record/seen-puts.ts';
import type { Scope } from '../../wire/peer-messages.ts';
import type { OperationPlan, Scenario } from './scenario.ts';

/** `name` is the unique value that a put writes; a delete has one, too. */
export type WriteFate = {
  readonly name: string;
  readonly key: string;
  readonly kind: 'put' | 'delete';
  readonly mode: OperationPlan['mode'];
  readonly putId: PutId;
  readonly writtenAt: number;
  readonly w: number;
  /** The client left `w` to the node: its default, at most the number of owners. */
  readonly byDefault: boolean;
  readonly dw: number;
  readonly strict: boolean;
  readonly scope: Scope | undefined;
  readonly onlyIf: OperationPlan['onlyIf'];
  /** Wall clock, ms; Infinity: never. */
  readonly expiresAt: number;
  /** How many times a node was asked for it so far. */
  tries: number;
  /** Every write in the past of its context. */
  readonly past: ReadonlySet<string>;
  readonly startedMs: number;
  outcome: 'open' | 'applied' | 'refused' | 'unknown';
  /** When its client learned the outcome. */
  endedMs: number;
  /** The nodes listed in the answer that said applied. */
  acks: readonly NodeId[];
  durable: readonly NodeId[];
};

export type ReadFate = {
  readonly key: string;
  readonly via: NodeId;
  readonly r: number;
  readonly strict: boolean;
  readonly scope: Scope | undefined;
  readonly startedMs: number;
  /** Names of the values, in the order received. */
  readonly values: readonly string[];
  /** Names of all siblings that its context covers: the values, and deletes beside them. */
  readonly shown: readonly string[];
};

/** The keys of one partition, as a client read them page by page. */
export type ScanFate = {
  readonly partition: PartitionId;
  readonly startedMs: number;
  readonly keys: readonly string[];
};

/** A node lost what it had only in memory, or some of what it had on disk. */
export type Loss = {
  readonly atMs: number;
  readonly node: NodeId;
  readonly of: 'memory' | 'disk';
};

/**
 * How long after its ack a write may be only in memory, ms: a flush interval, its own commit and
 * those before it on the slowest disk, and pauses.
 */
const BUFFERED_MS_MAX = 10_000;

/** Clocks are only sampled: one may have been this much farther ahead, ms. */
const CLOCK_SAMPLING_MS = 1000;

export class History {
  readonly #limits: Scenario['limits'];
  readonly writes: WriteFate[] = [];
  readonly losses: Loss[] = [];
  /** The nodes of a site that was lost as a whole. */
  readonly destroyed = new Set<NodeId>();
  /** By key, deletes that the owners agreed to forget: they account for their past for ever. */
  readonly #forgotten = new Map<string, Set<string>>();
  /** Keys on which a write may replace one that it has not seen. */
  readonly #lastWriteWins = new Set<string>();
  readonly #byName = new Map<string, WriteFate>();
  readonly #byPut = new Map<PutId, WriteFate>();
  readonly #byKey = new Map<string, WriteFate[]>();
  /** The lowest N that any node has seen. */
  #leastN = Infinity;
  /** The latest wall time seen on each node. */
  readonly #latestWallMs = new Map<NodeId, number>();

  constructor(limits: Scenario['limits']) {
    this.#limits = limits;
  }

  add(write: WriteFate): void {
    this.writes.push(write);
    this.#byName.set(write.name, write);
    this.#byPut.set(write.putId, write);
    if (write.mode === 'last-write-wins') this.#lastWriteWins.add(write.key);
    const ofKey = this.#byKey.get(write.key);
    if (ofKey === undefined) this.#byKey.set(write.key, [write]);
    else ofKey.push(write);
  }

  sawClock(node: NodeId, wallMs: number): void {
    this.#latestWallMs.set(node, Math.max(this.#latestWallMs.get(node) ?? 0, wallMs));
  }

  sawN(n: number): void {
    this.#leastN = Math.min(this.#leastN, n);
  }

  /** Whether some node may already have treated the value as expired. */
  mayHaveExpired({ expiresAt }: Pick<WriteFate, 'expiresAt'>): boolean {
    return expiresAt <= Math.max(...this.#latestWallMs.values()) + CLOCK_SAMPLING_MS;
  }

  /** Whether its bytes may be gone, which takes more than one clock that is ahead. */
  mayBeDropped({ expiresAt }: Pick<WriteFate, 'expiresAt'>): boolean {
    const latest = [...this.#latestWallMs.values()].sort((a, b) => b - a);
    return expiresAt <= (latest[1] ?? latest[0] ?? 0) + 2 * CLOCK_SAMPLING_MS;
  }

  /** The owners forgot a record that held only these deletes (A9). */
  forget(puts: readonly PutId[]): void {
    for (const put of puts) {
      const write = this.#byPut.get(put);
      if (write === undefined) continue;
      const ofKey = this.#forgotten.get(write.key) ?? new Set();
      this.#forgotten.set(write.key, ofKey.add(write.name));
    }
  }

  ofKey(key: string): readonly WriteFate[] {
    return this.#byKey.get(key) ?? [];
  }

  get(name: string): WriteFate | undefined {
    return this.#byName.get(name);
  }

  /** Undefined for an id that no client used. */
  ofPut(putId: PutId): WriteFate | undefined {
    return this.#byPut.get(putId);
  }

  /** The writes shown and everything in their past. */
  pastOf(shown: readonly string[]): Set<string> {
    const past = new Set<string>();
    for (const name of shown) {
      past.add(name);
      for (const earlier of this.#byName.get(name)?.past ?? []) past.add(earlier);
    }
    return past;
  }

  /**
   * Whether `write` is there or was rightly replaced: it is in the past of what is there, or older
   * than a last-write-wins put that is there or was itself rightly replaced (A8).
   */
  isAccountedFor(write: WriteFate, present: readonly string[]): boolean {
    const there = this.#withDeletesReplaced(write.key, present);
    if (there.some((name) => this.#knows(name, write))) return true;
    const forgotten = [...(this.#forgotten.get(write.key) ?? [])];
    // Any later write may have dropped an expired one (A2). Where few seen puts are kept, that
    // includes a write that came late and that other nodes know to be overwritten.
    // Two that were retried after their expiry may each have dropped the other, which leaves none.
    const expired = this.#expiredOf(write.key);
    if (there.length + forgotten.length > 0 || expired.length > 1 || this.#limits === 'tiny') {
      forgotten.push(...expired);
    }
    if (forgotten.some((name) => this.#knows(name, write))) return true;
    if (!this.#lastWriteWins.has(write.key)) return false;
    const past = this.pastOf([...there, ...forgotten]);
    const known = new Set(past);
    const queue = [...past];
    while (queue.length > 0) {
      const winner = this.#byName.get(queue.pop()!);
      if (winner?.mode !== 'last-write-wins') continue;
      if (isOlder(write, winner)) return true;
      for (const other of this.ofKey(write.key)) {
        if (known.has(other.name) || !isOlder(other, winner)) continue;
        for (const name of this.pastOf([other.name])) {
          if (name === write.name) return true;
          if (!known.has(name)) queue.push(name);
          known.add(name);
        }
      }
    }
    return false;
  }

  /** Adds the deletes that an `ifAbsent` put may have found, and replaced unasked (A12). */
  #withDeletesReplaced(key: string, present: readonly string[]): readonly string[] {
    const known = this.pastOf([
      ...present,
      ...(this.#forgotten.get(key) ?? []),
      ...this.#expiredOf(key),
    ]);
    const ofKey = this.ofKey(key).filter(({ outcome }) => outcome !== 'refused');
    // A put whose outcome is unknown may have begun at any later time.
    const untilMs = Math.max(
      ...ofKey
        .filter(({ name, onlyIf }) => onlyIf === 'absent' && known.has(name))
        .map(({ outcome, endedMs }) => (outcome === 'applied' ? endedMs : Infinity)),
    );
    const deletes = ofKey.filter(
      ({ kind, startedMs }) => kind === 'delete' && startedMs <= untilMs,
    );
    return [...present, ...deletes.map(({ name }) => name)];
  }

  #expiredOf(key: string): readonly string[] {
    return this.ofKey(key).flatMap((write) =>
      write.outcome !== 'refused' && this.mayBeDropped(write) ? [write.name] : [],
    );
  }

  /** Whether the write of this name is `write`, or had seen it. */
  #knows(name: string, write: WriteFate): boolean {
    return name === write.name || this.#byName.get(name)?.past.has(write.name) === true;
  }

  /**
   * Whether the durability budget allows an applied write to be lost: since it began, as many disks
   * were lost as had it at its ack, or as N was at its lowest; or, if none had it, as many memories
   * and disks as held it. A site that was destroyed counts as if it had never had the write.
   */
  isForgiven(write: Pick<WriteFate, 'acks' | 'durable' | 'startedMs' | 'endedMs'>): boolean {
    const isLeft = (node: NodeId): boolean => !this.destroyed.has(node);
    const [acks, durable] = [write.acks.filter(isLeft), write.durable.filter(isLeft)];
    const since = this.losses.filter(({ node, atMs }) => atMs >= write.startedMs && isLeft(node));
    const disks = since.filter((loss) => loss.of === 'disk').length;
    if (disks >= this.#leastN) return true;
    if (durable.length > 0) return disks >= durable.length;
    const memories = since.filter(
      ({ node, of, atMs }) =>
        of === 'memory' && atMs < write.endedMs + BUFFERED_MS_MAX && write.acks.includes(node),
    );
    return disks + memories.length >= acks.length;
  }

  hasLostDiskSince(ms: number): boolean {
    return this.losses.some(({ of, atMs }) => of === 'disk' && atMs >= ms);
  }

  /** Whether `node` may have lost the copy of `write` that it acked, in memory or on disk. */
  mayHaveLost(node: NodeId, write: WriteFate, of: 'memory' | 'disk'): boolean {
    return this.losses.some(
      (loss) =>
        loss.node === node &&
        loss.atMs >= write.startedMs &&
        (loss.of === 'disk' || of === 'memory'),
    );
  }
}

/** The put ids that a context shows, read without its seal. */
export const shownIn = (context: Uint8Array): readonly PutId[] => {
  const reader = new ByteReader(context);
  reader.byte();
  reader.raw(8);
  reader.text();
  readVector(reader);
  skipSeen(reader);
  return Array.from({ length: reader.varint() }, () => reader.hex(8) as PutId);
};

/** The name of the write that made a value; a basket may follow it in the bytes. */
export const nameIn = (value: Uint8Array): string => {
  const end = value.indexOf(NAME_END);
  return new TextDecoder().decode(end < 0 ? value : value.subarray(0, end));
};

/** The value of the write `name`, with a basket in it. */
export const valueWith = (name: string, basket: Uint8Array): Uint8Array =>
  new Uint8Array([...new TextEncoder().encode(name), NAME_END, ...basket]);

/** The basket in a value that `valueWith` made. */
export const basketIn = (value: Uint8Array): Uint8Array => value.slice(value.indexOf(NAME_END) + 1);

const NAME_END = 10;

const isOlder = (a: WriteFate, b: WriteFate): boolean =>
  a.writtenAt < b.writtenAt || (a.writtenAt === b.writtenAt && a.putId < b.putId);
