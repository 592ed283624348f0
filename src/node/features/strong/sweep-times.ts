/**
 * Tracks when each shard next needs the sweep (RULES A21). A shard without a time needs it now, and
 * a change of one of its rows removes the time in the same commit.
 *
 * The times are saved with the node's incarnation. An older build raises the incarnation without
 * saving times, which invalidates them.
 */
import { uint32At } from '../../../core/base/bytes.ts';
import { ByteWriter } from '../../../core/base/byte-writer.ts';
import type { ShardId } from '../../../core/strong/epochs.ts';
import type { Storage } from '../../../ports/storage.ts';
import { finite, list, object, uint } from '../../../wire/binary.ts';
import * as forms from '../../../wire/strong-forms.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import { META } from '../../storage/meta/meta-rows.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import { CHECKSUM_BYTES } from '../../storage/rows/stored.ts';

export type SweepTimesDependencies = Pick<NodeBasics, 'digest'> & {
  readonly incarnation: number;
  readonly storage: Pick<Storage, 'get'>;
  readonly store: Pick<RecordStore, 'change' | 'putMeta'>;
};

type Time = { readonly shard: ShardId; readonly atMs: number };
type Saved = { readonly incarnation: number; readonly times: readonly Time[] };

const saved = object<Saved>({
  incarnation: uint,
  times: list(object<Time>({ shard: forms.shard, atMs: finite })),
});

export class SweepTimes {
  readonly #dependencies: SweepTimesDependencies;
  readonly #times = new Map<ShardId, number>();
  /** This has the earliest time found in each shard that is being read, until the shard changes. */
  readonly #readings = new Map<ShardId, number>();
  #hasToSave: boolean;

  constructor(dependencies: SweepTimesDependencies) {
    this.#dependencies = dependencies;
    for (const { shard, atMs } of this.#loaded()) this.#times.set(shard, atMs);
    this.#hasToSave = this.#times.size > 0;
  }

  /** A time after `latestMs` was set by a wrong clock, or with another setting. */
  isDue(shard: ShardId, passedMs: number, latestMs: number): boolean {
    const atMs = this.#times.get(shard);
    return atMs === undefined || atMs <= passedMs || atMs > latestMs;
  }

  changed(shard: ShardId): void {
    this.#readings.delete(shard);
    if (this.#times.delete(shard)) this.#save();
  }

  /** Begins a shard's scan. The next scan is due at `latestMs`, unless a row needs it sooner. */
  beginReading(shard: ShardId, latestMs: number): void {
    this.#readings.set(shard, latestMs);
  }

  /** Records that a row of a shard that is being read needs the sweep from `atMs` on. */
  found(shard: ShardId, atMs: number): void {
    const earliestMs = this.#readings.get(shard);
    if (earliestMs !== undefined) this.#readings.set(shard, Math.min(earliestMs, atMs));
  }

  endReading(shard: ShardId): void {
    const atMs = this.#readings.get(shard);
    this.#readings.delete(shard);
    if (atMs === undefined || !Number.isFinite(atMs)) return this.changed(shard);
    this.#times.set(shard, atMs);
    this.#hasToSave = true;
  }

  saveNewTimes(): void {
    if (this.#hasToSave) this.#save();
  }

  #save(): void {
    const { digest, incarnation, store } = this.#dependencies;
    const times = Array.from(this.#times, ([shard, atMs]) => ({ shard, atMs }));
    const writer = new ByteWriter();
    saved.write(writer, { incarnation, times });
    writer.uint32(digest.crc32(writer.view()) >>> 0);
    this.#hasToSave = false;
    store.change(() => store.putMeta(META.swept, writer.take()));
  }

  #loaded(): readonly Time[] {
    const { digest, incarnation, storage } = this.#dependencies;
    const row = storage.get('meta', META.swept);
    if (row === undefined || row.length <= CHECKSUM_BYTES) return [];
    const body = row.subarray(0, -CHECKSUM_BYTES);
    if (digest.crc32(body) >>> 0 !== uint32At(row, body.length)) return [];
    const last = forms.decodeAs(saved, body);
    return last.incarnation === incarnation - 1 ? last.times : [];
  }
}
