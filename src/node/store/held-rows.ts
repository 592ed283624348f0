/**
 * Records of the write log that are not in their places yet, found by a hash of the first bytes of
 * their keys. The first two bytes, a record's partition, group them; a group is sorted only when
 * somebody reads it in order.
 */
import { compareBytes } from '../../core/key-page.ts';
import { NumberMap } from '../../core/number-map.ts';
import type { LogEntry } from './log-rows.ts';

/** `rows` may include stale ones, which are no longer held; `held` counts the others. */
type Group = { rows: LogEntry[]; isSorted: boolean; held: number };

/** Stale rows that a group may have beyond as many as it holds. */
const STALE_ROWS_MAX = 8;

export class HeldRows {
  /** The newest row of each hash, linked to the others by `nextOfHash`. */
  readonly #byHash = new NumberMap<LogEntry>();
  readonly #groups = new Map<number, Group>();
  #size = 0;
  #bytes = 0;

  get size(): number {
    return this.#size;
  }

  /** Of keys and values. */
  get bytes(): number {
    return this.#bytes;
  }

  get(key: Uint8Array): LogEntry | undefined {
    return this.#find(hashIn(key, 0, key.length), key, 0, key.length);
  }

  set(row: LogEntry): void {
    const { keyAt, keyEnd } = row;
    const hash = (row.hash = hashIn(row.row, keyAt, keyEnd));
    const before = this.#find(hash, row.row, keyAt, keyEnd);
    if (before !== undefined) this.forget(before);
    row.isHeld = true;
    row.nextOfHash = this.#byHash.get(hash);
    this.#byHash.set(hash, row);
    this.#size += 1;
    this.#bytes += bytesIn(row);
    const prefix = (row.group = groupIn(row.row, keyAt, keyEnd));
    let group = this.#groups.get(prefix);
    if (group === undefined) {
      group = { rows: [], isSorted: true, held: 0 };
      this.#groups.set(prefix, group);
    }
    if (group.rows.length > 2 * group.held + STALE_ROWS_MAX) dropStale(group);
    group.rows.push(row);
    group.isSorted = false;
    group.held += 1;
  }

  remove(key: Uint8Array): void {
    const row = this.get(key);
    if (row !== undefined) this.forget(row);
  }

  forgetAll(rows: readonly LogEntry[]): void {
    for (const row of rows) this.forget(row);
  }

  /** Does nothing if `row` is no longer held. */
  forget(row: LogEntry): void {
    if (!row.isHeld) return;
    row.isHeld = false;
    this.#size -= 1;
    this.#bytes -= bytesIn(row);
    this.#unlink(row);
    const group = this.#groups.get(row.group)!;
    group.held -= 1;
    if (group.held === 0) this.#groups.delete(row.group);
  }

  #find(hash: number, bytes: Uint8Array, from: number, to: number): LogEntry | undefined {
    let row = this.#byHash.get(hash);
    while (row !== undefined && !hasKey(row, bytes, from, to)) row = row.nextOfHash;
    return row;
  }

  #unlink(row: LogEntry): void {
    const { hash } = row;
    let before = this.#byHash.get(hash)!;
    if (before === row) {
      if (row.nextOfHash === undefined) this.#byHash.delete(hash);
      else this.#byHash.set(hash, row.nextOfHash);
    } else {
      while (before.nextOfHash !== row) before = before.nextOfHash!;
      before.nextOfHash = row.nextOfHash;
    }
    row.nextOfHash = undefined;
  }

  /** The groups in order. */
  groups(): number[] {
    return [...this.#groups.keys()].sort((a, b) => a - b);
  }

  /** The rows of a group in order. */
  inGroup(prefix: number): readonly LogEntry[] {
    const group = this.#groups.get(prefix);
    return group === undefined ? [] : sorted(group);
  }

  /** The rows between two keys in order, `to` excluded. Change nothing meanwhile. */
  *between(from: Uint8Array | undefined, to: Uint8Array | undefined): Generator<LogEntry, void> {
    for (const prefix of this.#groupsBetween(from, to)) {
      const rows = this.inGroup(prefix);
      for (let at = from === undefined ? 0 : placeIn(rows, from); at < rows.length; at++) {
        const row = rows[at]!;
        if (to !== undefined && compareBytes(row.key, to) >= 0) return;
        yield row;
      }
    }
  }

  #groupsBetween(from: Uint8Array | undefined, to: Uint8Array | undefined): readonly number[] {
    const first = from === undefined ? 0 : groupIn(from, 0, from.length);
    const last = to === undefined ? Infinity : groupIn(to, 0, to.length);
    if (first === last) return this.#groups.has(first) ? [first] : [];
    return this.groups().filter((prefix) => prefix >= first && prefix <= last);
  }
}

const groupIn = (bytes: Uint8Array, from: number, to: number): number =>
  ((from < to ? bytes[from]! : 0) << 8) | (from + 1 < to ? bytes[from + 1]! : 0);

/** FNV-1a of the first bytes: the partition and half of the MD5, if it is a record's key. */
const hashIn = (bytes: Uint8Array, from: number, to: number): number => {
  let hash = 0x811c9dc5;
  const end = Math.min(to, from + HASHED_BYTES);
  for (let at = from; at < end; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193);
  return hash >>> 1;
};
const HASHED_BYTES = 10;

/** Whether its key equals `bytes` between `from` and `to`. */
const hasKey = (held: LogEntry, bytes: Uint8Array, from: number, to: number): boolean => {
  const { row, keyAt, keyEnd } = held;
  if (keyEnd - keyAt !== to - from) return false;
  for (let at = from; at < to; at++) if (row[keyAt + at - from] !== bytes[at]) return false;
  return true;
};

const sorted = (group: Group): readonly LogEntry[] => {
  if (group.held < group.rows.length) dropStale(group);
  if (!group.isSorted) group.rows.sort(byKey);
  group.isSorted = true;
  return group.rows;
};

/** The order of `compareBytes` on their keys, without making views. */
const byKey = (a: LogEntry, b: LogEntry): number => {
  if (a.order !== b.order) return a.order - b.order;
  const [lengthOfA, lengthOfB] = [a.keyEnd - a.keyAt, b.keyEnd - b.keyAt];
  const length = Math.min(lengthOfA, lengthOfB);
  for (let i = 0; i < length; i++) {
    const difference = a.row[a.keyAt + i]! - b.row[b.keyAt + i]!;
    if (difference !== 0) return difference;
  }
  return lengthOfA - lengthOfB;
};

const dropStale = (group: Group): void => {
  group.rows = group.rows.filter(({ isHeld }) => isHeld);
};

const bytesIn = ({ keyAt, keyEnd, valueAt, valueEnd }: LogEntry): number =>
  keyEnd - keyAt + valueEnd - valueAt;

/** The first index whose key is not below `key`. */
const placeIn = (rows: readonly LogEntry[], key: Uint8Array): number => {
  let low = 0;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compareBytes(rows[middle]!.key, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
};
