/** Sums records by prefix, and finds the largest keys and groups, in bounded memory. */
import { nodeDigest } from '../../adapters/node-digest.ts';
import type { BackupRow } from '../../core/backup/backup.ts';
import { decodeBundle } from '../../core/backup/bundle.ts';
import { databaseKey, databaseOf } from '../../core/base/databases.ts';
import type { Key } from '../../core/base/ids.ts';
import { groupOf, isRowKey } from '../../core/base/row-keys.ts';
import { shownOf } from '../../core/datatypes/record-state.ts';
import { decodeRecord } from '../../core/record/record-bytes.ts';

/** A dead key is deleted or has expired, and is not purged yet. A row counts as a key. */
export type Sums = { keys: number; bytes: number; deadKeys: number; deadBytes: number };

export const noSums = (): Sums => ({ keys: 0, bytes: 0, deadKeys: 0, deadBytes: 0 });

export const addTo = (sums: Sums, more: Sums): Sums => {
  sums.keys += more.keys;
  sums.bytes += more.bytes;
  sums.deadKeys += more.deadKeys;
  sums.deadBytes += more.deadBytes;
  return sums;
};

/** Sums by name. Once it has `namesMax` names, the smaller half goes into `other`. */
export class Ranking {
  readonly other: Sums = noSums();
  readonly #namesMax: number;
  #sums = new Map<Key, Sums>();

  constructor(namesMax: number) {
    this.#namesMax = namesMax;
  }

  add(name: Key, more: Sums): void {
    const known = this.#sums.get(name);
    if (known !== undefined) return void addTo(known, more);
    if (this.#sums.size >= this.#namesMax) this.keepLargest(this.#namesMax / 2);
    this.#sums.set(name, { ...more });
  }

  /** Returns those that stay, the largest first. */
  keepLargest(many: number): readonly (readonly [Key, Sums])[] {
    const sorted = [...this.#sums].toSorted(
      ([, a], [, b]) => b.bytes + b.deadBytes - a.bytes - a.deadBytes,
    );
    for (const [, sums] of sorted.splice(many)) addTo(this.other, sums);
    this.#sums = new Map(sorted);
    return sorted;
  }
}

const PREFIXES_MAX = 100_000;

export class UsageTally {
  readonly total: Sums = noSums();
  readonly prefixes: Ranking = new Ranking(PREFIXES_MAX);
  readonly keys: Ranking;
  readonly groups: Ranking;
  readonly #prefix: RegExp;
  readonly #nowMs: number;

  constructor({ depth, many }: { readonly depth: number; readonly many: number }, nowMs: number) {
    this.keys = new Ranking(2 * many);
    this.groups = new Ranking(2 * many);
    this.#prefix = new RegExp(`^(?:[^:/]*[:/]){0,${depth}}`);
    this.#nowMs = nowMs;
  }

  /** Returns what the row adds. The rows of a group must come together, as they do in a backup. */
  add({ key, record }: BackupRow): Sums {
    const bytes = key.length + record.length;
    const sums = isLive(record, this.#nowMs)
      ? { keys: 1, bytes, deadKeys: 0, deadBytes: 0 }
      : { keys: 0, bytes: 0, deadKeys: 1, deadBytes: bytes };
    const name = groupOf(key);
    addTo(this.total, sums);
    this.prefixes.add(databaseKey(databaseOf(key), this.#prefix.exec(name)![0] as Key), sums);
    this.keys.add(key, sums);
    if (isRowKey(key)) this.groups.add(name, sums);
    return sums;
  }
}

/** Whether the record of a backup row has a value. */
export const isLive = (bytes: Uint8Array, nowMs: number): boolean => {
  const { record, segments } = decodeBundle(bytes, nodeDigest.md5);
  const shown = shownOf(decodeRecord(record), 'causal', nowMs, (id) => segments.get(id));
  return shown.content !== undefined || shown.values.length > 0;
};
