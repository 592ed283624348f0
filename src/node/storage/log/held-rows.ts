/**
 * Records of the write log that are not in their places yet, found by a hash of the first bytes of
 * their keys. The first two bytes, a record's partition, group them; a group is sorted only when
 * somebody reads it in order.
 *
 * Thousands are held for seconds: long enough to reach the old generation, where only a full
 * collection would free them. So their objects are used again, as their bytes are (log-memory.ts).
 *
 *   spare ──set──▶ held ──forget──▶ stale, still in its group ──▶ spare
 */
import { uint32At } from '../../../core/base/bytes.ts';
import { fnv1aOfBytes } from '../../../core/base/fnv.ts';
import { knob } from '../../../core/base/knobs.ts';
import { compareBytes } from '../../../core/quorum/key-page.ts';
import { NumberMap } from '../../../core/collections/number-map.ts';
import { LogEntry } from './log-rows.ts';
import { KEY_AT, POSITION_AT } from '../rows/stored.ts';
import { isPackedPosition } from '../../../core/ring/position.ts';

/** The newest entry of a key. After any change it may stand for a newer one, or for another key. */
export class HeldRow extends LogEntry {
  isHeld = false;
  /** Of the last `set` that changed it; each has a higher one than all before. */
  serial = 0;
  /** The key's first 31 bits after the partition: enough to sort most records of one. */
  order = 0;
  /** Of its key, so that it is forgotten without a look at its bytes. */
  hash = 0;
  group = 0;
  /** The next held row with the same hash, or the next spare one. */
  next: HeldRow | undefined = undefined;
}

/** `rows` may include stale ones; `held` counts the others. The first `sorted` are in order. */
type Group = { rows: HeldRow[]; sorted: number; held: number };

/** Stale rows that a group may have beyond as many as it holds. */
const STALE_ROWS_MAX = knob('log.staleRows', 8, [0]);
/** Up to so many new rows are inserted one by one, since a sort would compare all the others. */
const INSERTED_ROWS_MAX = knob('log.insertedRows', 64, [0, 1]);

export class HeldRows {
  /** One row of each hash, linked to the others. */
  readonly #byHash = new NumberMap<HeldRow>();
  readonly #groups = new Map<number, Group>();
  #spare: HeldRow | undefined;
  #size = 0;
  #bytes = 0;
  #serial = 0;

  get size(): number {
    return this.#size;
  }

  /** The size of all keys and values held. */
  get bytes(): number {
    return this.#bytes;
  }

  get(key: Uint8Array): HeldRow | undefined {
    return this.#find(hashIn(key, 0, key.length), key, 0, key.length);
  }

  /** Keeps `entry.bytes`, but not `entry`. */
  set(entry: LogEntry): void {
    const { bytes, keyAt, keyEnd } = entry;
    const hash = hashIn(bytes, keyAt, keyEnd);
    const row = this.#find(hash, bytes, keyAt, keyEnd) ?? this.#add(hash, entry);
    this.#bytes += bytesOf(entry) - bytesOf(row);
    row.become(entry);
    row.serial = this.#serial += 1;
  }

  remove(key: Uint8Array): void {
    const row = this.get(key);
    if (row !== undefined) this.#forget(row);
  }

  /** Returns a function that forgets `rows`, except those that have changed until it is called. */
  forgetLater(rows: readonly HeldRow[]): () => void {
    const serial = this.#serial;
    return () => this.#forgetAll(rows, serial);
  }

  /** A method, since a full collection drops the compiled loop of a closure. */
  #forgetAll(rows: readonly HeldRow[], serialMax: number): void {
    for (const row of rows) if (row.isHeld && row.serial <= serialMax) this.#forget(row);
  }

  #add(hash: number, { bytes, keyAt, keyEnd }: LogEntry): HeldRow {
    const prefix = groupIn(bytes, keyAt, keyEnd);
    let group = this.#groups.get(prefix);
    if (group === undefined) {
      group = { rows: [], sorted: 0, held: 0 };
      this.#groups.set(prefix, group);
    }
    if (group.rows.length > 2 * group.held + STALE_ROWS_MAX.value) this.#dropStale(group);
    const row = this.#spare ?? new HeldRow();
    this.#spare = row.next;
    row.isHeld = true;
    row.order = orderIn(bytes, keyAt + POSITION_AT, keyEnd);
    row.hash = hash;
    row.group = prefix;
    row.next = this.#byHash.get(hash);
    this.#byHash.set(hash, row);
    this.#size += 1;
    group.rows.push(row);
    group.held += 1;
    return row;
  }

  #forget(row: HeldRow): void {
    row.isHeld = false;
    this.#bytes -= bytesOf(row);
    // Or it would keep its block of memory from the collector.
    row.become(NO_ENTRY);
    this.#size -= 1;
    this.#unlink(row);
    const group = this.#groups.get(row.group)!;
    group.held -= 1;
    if (group.held > 0) return;
    this.#dropStale(group);
    this.#groups.delete(row.group);
  }

  #dropStale(group: Group): void {
    const held: HeldRow[] = [];
    let sorted = 0;
    group.rows.forEach((row, at) => {
      if (row.isHeld && at < group.sorted) sorted += 1;
      if (row.isHeld) held.push(row);
      else [row.next, this.#spare] = [this.#spare, row];
    });
    group.rows = held;
    group.sorted = sorted;
  }

  #find(hash: number, bytes: Uint8Array, from: number, to: number): HeldRow | undefined {
    let row = this.#byHash.get(hash);
    while (row !== undefined && !hasKey(row, bytes, from, to)) row = row.next;
    return row;
  }

  #unlink(row: HeldRow): void {
    const { hash } = row;
    let before = this.#byHash.get(hash)!;
    if (before === row) {
      if (row.next === undefined) this.#byHash.delete(hash);
      else this.#byHash.set(hash, row.next);
    } else {
      while (before.next !== row) before = before.next!;
      before.next = row.next;
    }
  }

  /** The groups in order. */
  groups(): number[] {
    return [...this.#groups.keys()].sort((a, b) => a - b);
  }

  /** The rows of a group in order. */
  inGroup(prefix: number): readonly HeldRow[] {
    const group = this.#groups.get(prefix);
    if (group === undefined) return [];
    if (group.held < group.rows.length) this.#dropStale(group);
    const { rows, sorted } = group;
    if (rows.length - sorted > INSERTED_ROWS_MAX.value) rows.sort(byKey);
    else for (const row of rows.splice(sorted)) rows.splice(placeIn(rows, row.key), 0, row);
    group.sorted = rows.length;
    return rows;
  }

  /** The rows between two keys in order, `to` excluded. Change nothing meanwhile. */
  *between(
    from: Uint8Array | undefined,
    to: Uint8Array | undefined,
    reverse = false,
  ): Generator<HeldRow, void> {
    const prefixes = this.#groupsBetween(from, to);
    for (const prefix of reverse ? prefixes.toReversed() : prefixes) {
      const rows = this.inGroup(prefix);
      const first = from === undefined ? 0 : placeIn(rows, from);
      const end = to === undefined ? rows.length : placeIn(rows, to);
      for (let at = first; at < end; at++) yield rows[reverse ? first + end - 1 - at : at]!;
    }
  }

  #groupsBetween(from: Uint8Array | undefined, to: Uint8Array | undefined): readonly number[] {
    const first = from === undefined ? 0 : groupIn(from, 0, from.length);
    const last = to === undefined ? Infinity : groupIn(to, 0, to.length);
    if (first === last) return this.#groups.has(first) ? [first] : [];
    // The range of a whole partition ends in the next group.
    if (first + 1 === last) return [first, last];
    return this.groups().filter((prefix) => prefix >= first && prefix <= last);
  }
}

const NO_ENTRY = new LogEntry();

const bytesOf = (entry: LogEntry): number =>
  entry.keyEnd - entry.keyAt + entry.valueEnd - entry.valueAt;

const groupIn = (bytes: Uint8Array, from: number, to: number): number =>
  ((from < to ? bytes[from]! : 0) << 8) | (from + 1 < to ? bytes[from + 1]! : 0);

/** 31 bits, which V8 stores without an object; missing bytes count as zeros. */
const orderIn = (bytes: Uint8Array, from: number, end: number): number => {
  if (from + 4 <= end) return uint32At(bytes, from) >>> 1;
  let order = 0;
  for (let at = from; at < from + 4; at++) order = (order << 8) | (at < end ? bytes[at]! : 0);
  return order >>> 1;
};

/**
 * FNV-1a of the first bytes: the partition and half of the MD5, if it is a record's key. Packed
 * keys may share their position, so all of their bytes count.
 */
const hashIn = (bytes: Uint8Array, from: number, to: number): number => {
  const isPacked = to - from > KEY_AT && isPackedPosition(bytes, from + POSITION_AT);
  const end = isPacked ? to : Math.min(to, from + HASHED_BYTES);
  return fnv1aOfBytes(bytes, from, end) >>> 1;
};
const HASHED_BYTES = 10;

/** Whether its key equals `key` between `from` and `to`. */
const hasKey = (row: HeldRow, key: Uint8Array, from: number, to: number): boolean => {
  const { bytes, keyAt, keyEnd } = row;
  if (keyEnd - keyAt !== to - from) return false;
  for (let at = from; at < to; at++) if (bytes[keyAt + at - from] !== key[at]) return false;
  return true;
};

/** The order of `compareBytes` on their keys, without making views. */
const byKey = (a: HeldRow, b: HeldRow): number => {
  if (a.order !== b.order) return a.order - b.order;
  const [lengthOfA, lengthOfB] = [a.keyEnd - a.keyAt, b.keyEnd - b.keyAt];
  const length = Math.min(lengthOfA, lengthOfB);
  for (let i = 0; i < length; i++) {
    const difference = a.bytes[a.keyAt + i]! - b.bytes[b.keyAt + i]!;
    if (difference !== 0) return difference;
  }
  return lengthOfA - lengthOfB;
};

/** The first index whose key is not below `key`. */
const placeIn = (rows: readonly HeldRow[], key: Uint8Array): number => {
  let low = 0;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compareBytes(rows[middle]!.key, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
};
