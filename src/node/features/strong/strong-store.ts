/**
 * The table `strong` has an acceptor's row for each key, and one *head* row with the rest of its
 * state. Changes are buffered here, and join the commits of the write buffer.
 *
 *   0                 →  disk │ epochs │ votes │ last epochs with votes │ votes on first epochs │ CRC-32
 *   shard │ 0 │ key   →  stamp │ doubtful │ register │ CRC-32, which covers the name too
 *
 * The name of the disk shares its row with the votes. So a disk that loses them has a new name.
 */
import { ByteReader } from '../../../core/base/byte-reader.ts';
import { ByteWriter } from '../../../core/base/byte-writer.ts';
import { bytesOfString, hexOf } from '../../../core/base/ids.ts';
import type { Key } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import type { Row, Votes } from '../../../core/strong/acceptor.ts';
import type { Ballot } from '../../../core/strong/ballots.ts';
import type { Epoch, ShardId } from '../../../core/strong/epochs.ts';
import type { Storage, StorageOp } from '../../../ports/storage.ts';
import { list, object, optional, text, uint } from '../../../wire/binary.ts';
import type { Form } from '../../../wire/binary.ts';
import * as forms from '../../../wire/strong-forms.ts';
import type { FirstEpochs, ShardEpoch } from '../../../wire/strong-forms.ts';
import { shardKey } from '../../../wire/strong-messages.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { CommitShare, DurableTask, RecordStore } from '../../storage/store/record-store.ts';
import {
  isSoundStrongRow,
  strongChecksumOf,
  strongRowName,
} from '../../storage/rows/strong-row-name.ts';
import { CHECKSUM_BYTES, eachEntry, successorOf } from '../../storage/rows/stored.ts';
import type { SweepTimes } from './sweep-times.ts';

export type StrongStoreDependencies = Pick<NodeBasics, 'digest' | 'random' | 'trace'> & {
  readonly storage: Storage;
  readonly store: Pick<RecordStore, 'shareCommits' | 'changedElsewhere' | 'whenAllDurable'>;
  readonly times: Pick<SweepTimes, 'changed'>;
};

/** A node's vote on the first epochs of the site `home` (S2). */
export type FirstVote = {
  readonly home: string;
  readonly promised: Ballot;
  readonly accepted?: FirstEpochs | undefined;
};

/** A stored row. `key` is undefined if its name is damaged. */
export type StoredRow = {
  readonly name: Uint8Array;
  readonly key: Key | undefined;
  readonly row: Row | 'damaged';
};

type Change = { readonly name: Uint8Array; readonly row: Row | undefined };
type ShardVotes = { readonly shard: ShardId; readonly votes: Votes };
type LastVoted = { readonly shard: ShardId; readonly epoch: number };
type Head = {
  readonly disk: string;
  readonly epochs: readonly ShardEpoch[];
  readonly votes: readonly ShardVotes[];
  readonly lastVoted: readonly LastVoted[];
  readonly first: readonly FirstVote[];
};

/** Each change of one shard writes the head again, so the bytes of the other shards' parts are kept. */
const encodedOnce = <T extends object>(form: Form<T>): Form<T> => {
  const encoded = new WeakMap<T, Uint8Array>();
  const encode = (value: T): Uint8Array => new Uint8Array(forms.encodeAs(form, value));
  return {
    ...form,
    write: (writer, value) => writer.raw(encoded.getOrInsertComputed(value, encode)),
  };
};

const HEAD = Uint8Array.of(0);
const head = object<Head>({
  disk: text,
  epochs: list(object<ShardEpoch>({ shard: forms.shard, epoch: encodedOnce(forms.epoch) })),
  votes: list(object<ShardVotes>({ shard: forms.shard, votes: encodedOnce(forms.votes) })),
  lastVoted: list(object<LastVoted>({ shard: forms.shard, epoch: uint })),
  first: list(
    object<FirstVote>({
      home: text,
      promised: forms.ballot,
      accepted: optional(forms.firstEpochs),
    }),
  ),
});
const PAGE_BYTES = knob('shards.pageBytes', 512 * 1024, [1, 500]);

export class StrongStore {
  readonly #dependencies: StrongStoreDependencies;
  readonly #epochs = new Map<ShardId, Epoch>();
  readonly #votes = new Map<ShardId, Votes>();
  readonly #lastVoted = new Map<ShardId, number>();
  readonly #first = new Map<string, FirstVote>();
  #disk: string | undefined;
  /**
   * `#buffered` has the changes that are not durable yet, by shard and key. `#open` has the subset
   * that is not in a commit yet.
   */
  readonly #buffered = new Map<string, Change>();
  #open = new Map<string, Change>();
  /** How often the head has changed, and how many of those changes are committed and durable. */
  readonly #head = { changed: 0, committed: 0, durable: 0 };

  constructor(dependencies: StrongStoreDependencies) {
    this.#dependencies = dependencies;
    dependencies.store.shareCommits(() => this.#share());
    const bytes = dependencies.storage.get('strong', HEAD);
    const stored = bytes && this.#decode(head, HEAD, bytes);
    if (stored === 'damaged') dependencies.trace.log('error', 'strong.damaged', { row: 'votes' });
    if (typeof stored !== 'object') return;
    this.#disk = stored.disk;
    for (const { shard, epoch } of stored.epochs) this.#epochs.set(shard, epoch);
    for (const { shard, votes } of stored.votes) this.#votes.set(shard, votes);
    for (const { shard, epoch } of stored.lastVoted) this.#lastVoted.set(shard, epoch);
    for (const vote of stored.first) this.#first.set(vote.home, vote);
  }

  /** The name of this disk. It must be durable before it is sent to any node. */
  get disk(): string {
    if (this.#disk === undefined) {
      this.#disk = hexOf(this.#dependencies.random.bytes(8));
      this.#headChanged();
    }
    return this.#disk;
  }

  /** S2: takes a new disk name, and so gives up all votes. False if it had no name yet. */
  rename(): boolean {
    if (this.#disk === undefined) return false;
    this.#disk = hexOf(this.#dependencies.random.bytes(8));
    this.#votes.clear();
    this.#lastVoted.clear();
    this.#headChanged();
    return true;
  }

  get epochs(): ReadonlyMap<ShardId, Epoch> {
    return this.#epochs;
  }

  get votes(): ReadonlyMap<ShardId, Votes> {
    return this.#votes;
  }

  /** The last epoch of `shard` for which this disk has had votes; 0 if none. */
  lastVotedIn(shard: ShardId): number {
    return this.#lastVoted.get(shard) ?? 0;
  }

  setEpoch(shard: ShardId, epoch: Epoch): void {
    this.#epochs.set(shard, epoch);
    this.#headChanged();
  }

  setVotes(shard: ShardId, votes: Votes | undefined): void {
    if (this.#votes.get(shard) === votes) return;
    if (votes === undefined) this.#votes.delete(shard);
    else {
      this.#votes.set(shard, votes);
      this.#lastVoted.set(shard, votes.epoch);
    }
    this.#headChanged();
  }

  firstVoteOf(home: string): FirstVote | undefined {
    return this.#first.get(home);
  }

  setFirstVote(home: string, vote: FirstVote | undefined): void {
    if (vote !== undefined) this.#first.set(home, vote);
    else if (!this.#first.delete(home)) return;
    this.#headChanged();
  }

  rowOf(shard: ShardId, key: Key): Row | 'damaged' | undefined {
    const change = this.#buffered.get(`${shard}\0${key}`);
    if (change !== undefined) return change.row;
    const name = strongRowName(shard, key);
    const bytes = this.#dependencies.storage.get('strong', name);
    return bytes && this.#decode(forms.row, name, bytes);
  }

  /** Stores a key's row, or removes it if `row` is undefined. */
  put(shard: ShardId, key: Key, row: Row | undefined): void {
    this.#dependencies.times.changed(shard);
    this.#change(`${shard}\0${key}`, { name: strongRowName(shard, key), row });
  }

  remove(shard: ShardId, { name, key }: StoredRow): void {
    if (key !== undefined) this.put(shard, key, undefined);
    else this.#change(name.join(), { name, row: undefined });
  }

  /** Whether the shard has no buffered changes, so that `page` shows its current rows. */
  isDurable(shard: ShardId): boolean {
    return ![...this.#buffered.keys()].some((id) => id.startsWith(`${shard}\0`));
  }

  /** Returns durable rows after the name `after`, or none at the end. Ignores the buffer. */
  page(shard: ShardId, after: Uint8Array | undefined, rowsMax: number): readonly StoredRow[] {
    const from = after === undefined ? bytesOfString(`${shard}\0`) : successorOf(after);
    const bounds = { from, to: bytesOfString(`${shard}\u0001`) };
    const rows: StoredRow[] = [];
    let bytes = 0;
    for (const { key: name, value } of eachEntry(this.#dependencies.storage, 'strong', bounds)) {
      rows.push({ name, key: keyIn(shard, name), row: this.#decode(forms.row, name, value) });
      bytes += name.length + value.length;
      if (rows.length === rowsMax || bytes >= PAGE_BYTES.value) break;
    }
    return rows;
  }

  /** Calls `task`, which is a reply, once the votes and the row of `key` are durable, perhaps at once. */
  whenDurable(shard: ShardId, key: Key, task: () => void): void {
    const isBuffered =
      this.#head.durable < this.#head.changed || this.#buffered.has(`${shard}\0${key}`);
    if (isBuffered) this.whenAllDurable(task, 'reply');
    else task();
  }

  whenAllDurable(task: () => void, kind: DurableTask): void {
    this.#dependencies.store.whenAllDurable(task, kind);
  }

  #change(id: string, change: Change): void {
    this.#buffered.set(id, change);
    this.#open.set(id, change);
    this.#dependencies.store.changedElsewhere();
  }

  #headChanged(): void {
    this.#head.changed += 1;
    this.#dependencies.store.changedElsewhere();
  }

  #share(): CommitShare | undefined {
    const [changes, { changed, committed }] = [this.#open, this.#head];
    if (changes.size === 0 && changed === committed) return undefined;
    this.#open = new Map();
    this.#head.committed = changed;
    const ops: StorageOp[] = [];
    for (const { name, row } of changes.values()) {
      ops.push(
        row ? this.#putOp(forms.row, name, row) : { type: 'remove', table: 'strong', key: name },
      );
    }
    if (changed > committed) ops.push(this.#putOp(head, HEAD, this.#headNow()));
    const durable = (): void => {
      this.#head.durable = changed;
      for (const [id, change] of changes) {
        if (this.#buffered.get(id) === change) this.#buffered.delete(id);
      }
    };
    return { ops, durable };
  }

  #headNow(): Head {
    return {
      disk: (this.#disk ??= hexOf(this.#dependencies.random.bytes(8))),
      epochs: [...this.#epochs].map(([shard, epoch]) => ({ shard, epoch })),
      votes: [...this.#votes].map(([shard, votes]) => ({ shard, votes })),
      lastVoted: [...this.#lastVoted].map(([shard, epoch]) => ({ shard, epoch })),
      first: [...this.#first.values()],
    };
  }

  #putOp<T>(form: Form<T>, name: Uint8Array, value: T): StorageOp {
    const writer = new ByteWriter();
    form.write(writer, value);
    writer.uint32(strongChecksumOf(this.#dependencies.digest, name, writer.view()));
    return { type: 'put', table: 'strong', key: name, value: writer.take() };
  }

  #decode<T>(form: Form<T>, name: Uint8Array, bytes: Uint8Array): T | 'damaged' {
    if (!isSoundStrongRow(this.#dependencies.digest, name, bytes)) return 'damaged';
    return forms.decodeAs(form, bytes.subarray(0, -CHECKSUM_BYTES));
  }
}

const keyIn = (shard: ShardId, name: Uint8Array): Key | undefined => {
  try {
    const reader = new ByteReader(name);
    reader.skip(shard.length + 1);
    const key = shardKey.read(reader);
    return reader.atEnd ? key : undefined;
  } catch {
    return undefined;
  }
};
