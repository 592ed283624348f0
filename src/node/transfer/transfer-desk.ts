/**
 * Both sides of a transfer (RULES C6). The giving side, driven by the transfer actor, offers
 * records of partitions that it does not own to their owners, and deletes what all of them have.
 * The owners' side answers such offers.
 */
import type { TransferEvent, TransferPorts } from '../../../actors/transfer.ts';
import { NOTHING_CARRIED, carriedOf } from '../../core/load/admission.ts';
import type { Carried } from '../../core/load/admission.ts';
import { partitionId } from '../../core/base/ids.ts';
import type { Key, NodeId, PartitionId } from '../../core/base/ids.ts';
import { decodeHashes, encodeHashes } from '../../core/merkle/merkle.ts';
import { encodeRecord } from '../../core/record/record-bytes.ts';
import type { Surrender } from '../../wire/peer-messages.ts';
import type { DeskParts } from '../background/desk-parts.ts';

export type TransferDeskParts = DeskParts & {
  readonly send: (to: NodeId, message: Surrender) => void;
  readonly movesArePaused: () => boolean;
  readonly tell: (event: TransferEvent) => void;
};

/** Records in one offer. */
const BATCH_MAX = 64;
/** Partitions searched in vain in one round, since each search reads all rows. */
const LOOKS_MAX = 16;
/** With more hints for an owner the handoff comes first, since it delivers the same records. */
const HINTED_ROWS_MAX = 1000;

type Batch = {
  readonly number: number;
  readonly partition: PartitionId;
  readonly version: number;
  readonly entries: readonly { readonly key: Key; readonly hash: bigint }[];
  /** Owners that have not confirmed yet. */
  readonly waiting: Set<NodeId>;
};

export class TransferDesk implements TransferPorts {
  readonly #parts: TransferDeskParts;
  /** Partitions without an offer, or without all confirmations, which come after the others. */
  readonly #passedOver = new Set<PartitionId>();
  #batch: Batch | undefined;
  #given = 0;
  /** The work of the newest batch. */
  #carried: Carried = NOTHING_CARRIED;
  #sent = { records: 0, bytes: 0 };

  constructor(parts: TransferDeskParts) {
    this.#parts = parts;
  }

  /** Records given away since the start. */
  get given(): number {
    return this.#given;
  }

  /** Records that owners lacked, counted for each owner, and their bytes. */
  get sent(): { readonly records: number; readonly bytes: number } {
    return this.#sent;
  }

  /** Partitions that this node should hold nothing of, and does. */
  departing(): readonly PartitionId[] {
    const { ring, store } = this.#parts;
    return [...store.partitionsHeld()].filter((partition) => !ring.isHolder(partition));
  }

  offerBatch(): void {
    const { ring, tell, send, admission } = this.#parts;
    admission.begin('transfer');
    const batch = this.#parts.movesArePaused() ? undefined : this.#nextBatch();
    this.#batch = batch;
    if (batch === undefined) return tell({ type: 'batch.none' });
    const { number, partition, version } = batch;
    const entries = batch.entries.map(({ key, hash }) => ({ key, hash: encodeHashes([hash]) }));
    this.#carried = { ...NOTHING_CARRIED, looked: entries.length };
    for (const owner of ring.ownersIn(partition)) {
      send(owner, { type: 'offer', batch: number, partition, version, entries });
    }
    tell({ type: 'batch.offered', batch: number });
  }

  /** Deletes what has not changed, provided that the owners confirmed under the present register. */
  deleteBatch(number: number): void {
    const batch = this.#batch;
    if (batch?.number !== number) return;
    this.#batch = undefined;
    const { ring, store } = this.#parts;
    const { partition, version, entries } = batch;
    if (ring.versionOf(partition) !== version || ring.isHolder(partition)) return;
    const before = this.#given;
    store.change(() => {
      for (const { key, hash } of entries) {
        const slot = store.open(key);
        if (store.hashOf(slot) !== hash) continue;
        store.put(slot, 'removed');
        // Every owner has this record: no hint has to deliver it.
        store.hints.forgetAll(key);
        this.#given += 1;
      }
    });
    // Everything changed meanwhile, or memory and disk disagree: the same batch would fail again.
    if (this.#given === before) this.#passedOver.add(partition);
  }

  giveUpBatch(number: number): void {
    if (this.#batch?.number !== number) return;
    this.#passedOver.add(this.#batch.partition);
    this.#batch = undefined;
  }

  /** Takes an owner's answer to the offer under way, and ignores all others. */
  answered(from: NodeId, answer: Surrender): void {
    const batch = this.#batch;
    if (batch === undefined || answer.batch !== batch.number || !batch.waiting.has(from)) return;
    const { tell, replica, rounds, send } = this.#parts;
    const { number, partition, version } = batch;
    if (answer.type === 'offer.refused') {
      tell({ type: 'batch.refused', batch: number });
    } else if (answer.type === 'offer.answered' && answer.wanted.length > 0) {
      const entries = answer.wanted.flatMap((index) => {
        const key = batch.entries[index]?.key;
        const held = key === undefined ? undefined : replica.read(key);
        if (key === undefined || held === undefined) return [];
        return [{ key, record: encodeRecord(held, 'with-values') }];
      });
      const round = rounds.current;
      this.#count(carriedOf(entries));
      send(from, { type: 'surrender', batch: number, round, partition, version, entries });
    } else if (answer.type === 'offer.answered' || answer.type === 'surrendered') {
      batch.waiting.delete(from);
      if (batch.waiting.size === 0) tell({ type: 'batch.confirmed', batch: number });
    }
  }

  /** The owners' side: confirms only under the same register, and only what is durable. */
  asked(message: Surrender, say: (answer: Surrender) => void): void {
    const { ring, store, replica, admission } = this.#parts;
    if (message.type !== 'offer' && message.type !== 'surrender') return;
    const { batch, version } = message;
    // A leaving node has no clients to consider, but its receivers have.
    const reply = admission.paced('transfer', () => takenBy(message), say);
    const partition = partitionId(message.partition);
    const agrees = (): boolean => ring.versionOf(partition) === version && ring.isOwner(partition);
    if (!agrees()) return reply({ type: 'offer.refused', batch });
    if (message.type === 'surrender') {
      if (!replica.takeAll(message)) return;
      store.whenAllDurable(() => {
        if (agrees()) reply({ type: 'surrendered', batch });
      });
      return;
    }
    const wanted = message.entries.flatMap(({ key, hash }, index) => {
      const slot = store.open(key);
      return store.hashOf(slot) === decodeHashes(hash)[0] ? [] : [index];
    });
    store.whenAllDurable(() => {
      if (agrees()) reply({ type: 'offer.answered', batch, wanted });
    });
  }

  paceMs(): number {
    const { admission, config } = this.#parts;
    return Math.max(config.repairPaceMs, admission.grant('transfer', this.#carried));
  }

  #count({ records, bytes }: Carried): void {
    const { looked, ...before } = this.#carried;
    this.#carried = { looked, records: before.records + records, bytes: before.bytes + bytes };
    this.#sent = { records: this.#sent.records + records, bytes: this.#sent.bytes + bytes };
  }

  #nextBatch(): Batch | undefined {
    const { ring, store, replica, config, nextNumber } = this.#parts;
    let looks = 0;
    for (const partition of this.departing()) {
      const owners = ring.ownersIn(partition);
      // All owners have to confirm; and a search would read all the rows that the handoff takes.
      const isHopeless =
        owners.length === 0 ||
        owners.some(
          (owner) =>
            ring.healthOf(owner) === 'down' || store.hints.countOf(owner) > HINTED_ROWS_MAX,
        );
      if (isHopeless || this.#passedOver.has(partition)) continue;
      if (looks++ === LOOKS_MAX) return undefined;
      // The handoff delivers records with a hint.
      const isHinted = (key: Key): boolean => owners.some((o) => store.hints.find(o, key));
      // Few enough for one message, if an owner lacks them all.
      const most = { records: BATCH_MAX, bytes: config.hintBatchBytesMax };
      const entries = store.someOf(partition, most, {
        wanted: (key) => !isHinted(key),
        // Nothing else would remove the row, and a leaving node would wait for it for ever.
        damaged: (key) => void replica.readDamaged(key),
      });
      if (entries.length === 0) {
        this.#passedOver.add(partition);
        continue;
      }
      const version = ring.versionOf(partition);
      const waiting = new Set(owners);
      return { number: nextNumber(), partition, version, entries, waiting };
    }
    this.#passedOver.clear();
    return undefined;
  }
}

/** The work of an owner: to compare a batch, or to take it in. */
const takenBy = (message: Extract<Surrender, { readonly entries: unknown }>): Carried =>
  message.type === 'surrender'
    ? carriedOf(message.entries)
    : { ...NOTHING_CARRIED, looked: message.entries.length };
