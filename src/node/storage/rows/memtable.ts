/**
 * Changes that are not durable yet (paper § 6.1), in layers: an open one, and those whose commit is
 * under way. Reads look here first, newest layer first. A durable layer is dropped.
 */
import type { Key, NodeId, PartitionId } from '../../../core/base/ids.ts';
import { isBytes } from '../../../core/base/realms.ts';
import type { Hint, Place, Row } from './stored.ts';

export type RecordChange = {
  readonly place: Place;
  readonly row: Row | 'removed';
  /** The size of the row that the commit of this change replaces in storage. */
  readonly replacedBytes: number;
  /** Whether it goes straight to its place, and not through the write log. */
  readonly isPlaced: boolean;
};
export type SegmentChange = Uint8Array | 'removed';
export type HintChange = { readonly hint: Hint; readonly state: 'kept' | 'removed' };

/** Changes that are committed as one transaction. */
export type Layer = {
  readonly records: Map<Key, RecordChange>;
  readonly hints: Map<string, HintChange>;
  /** Keys for which this layer has a new hint, with or without a change of the record. */
  readonly hinted: Set<Key>;
  /** Segments that come or go with its records, by their names in storage. */
  readonly segments: Map<string, SegmentChange>;
  /** Rows of the meta table, by name. */
  readonly meta: Map<string, { readonly name: Uint8Array; readonly value: Uint8Array }>;
  /** Changes that another store holds, and adds to the commit. */
  elsewhere: number;
  /** Size of its records and segments. */
  bytes: number;
  lastSequence: number;
};

export class Memtable {
  #open: Layer = newLayer(0);
  #committing: Layer[] = [];
  #sequence = 0;
  #durableSequence = 0;

  /** Changes in the open layer. */
  get openSize(): number {
    return sizeOf(this.#open);
  }

  /** Changes in all layers. */
  get size(): number {
    return this.#layers().reduce((sum, layer) => sum + sizeOf(layer), 0);
  }

  /** Size of the records in all layers. */
  get bytes(): number {
    return this.#committing.reduce((sum, { bytes }) => sum + bytes, this.#open.bytes);
  }

  get isCommitting(): boolean {
    return this.#committing.length > 0;
  }

  get durableSequence(): number {
    return this.#durableSequence;
  }

  record(key: Key): RecordChange | undefined {
    let found = this.#open.records.get(key);
    for (let at = this.#committing.length - 1; found === undefined && at >= 0; at--) {
      found = this.#committing[at]!.records.get(key);
    }
    return found;
  }

  hint(target: NodeId, key: Key): HintChange | undefined {
    const name = hintName(target, key);
    return this.#layers()
      .find(({ hints }) => hints.has(name))
      ?.hints.get(name);
  }

  /** The newest change of each hint. */
  hints(): readonly HintChange[] {
    const newest = new Map<string, HintChange>();
    for (const layer of this.#layers().reverse()) {
      for (const [name, change] of layer.hints) newest.set(name, change);
    }
    return [...newest.values()];
  }

  /** `heldBytes`: the size of the row that the key has now, buffered or stored. */
  putRecord(
    key: Key,
    place: Place,
    row: RecordChange['row'],
    heldBytes: number,
    isPlaced = false,
  ): void {
    const earlier = this.#open.records.get(key);
    const change = { place, row, replacedBytes: earlier?.replacedBytes ?? heldBytes, isPlaced };
    this.#next();
    this.#open.bytes += bytesOf(change) - (earlier === undefined ? 0 : bytesOf(earlier));
    this.#open.records.set(key, change);
  }

  /** The newest change of each record in one partition. */
  recordsIn(partition: PartitionId): ReadonlyMap<Key, RecordChange> {
    const found = new Map<Key, RecordChange>();
    for (const { records } of [...this.#committing, this.#open]) {
      records.forEach((change, key) => {
        if (change.place.partition === partition) found.set(key, change);
      });
    }
    return found;
  }

  segment(name: string): SegmentChange | undefined {
    return this.#layers()
      .find(({ segments }) => segments.has(name))
      ?.segments.get(name);
  }

  /** The change of its record has to follow before the layer is sealed. */
  putSegment(name: string, change: SegmentChange): void {
    const earlier = this.#open.segments.get(name);
    if (isBytes(earlier)) this.#open.bytes -= earlier.length;
    if (change !== 'removed') this.#open.bytes += change.length;
    this.#open.segments.set(name, change);
  }

  putHint(hint: Hint, state: 'kept' | 'removed'): void {
    this.#open.hints.set(hintName(hint.target, hint.key), { hint, state });
    if (state === 'kept') this.#open.hinted.add(hint.key);
    this.#next();
  }

  putMeta(name: Uint8Array, value: Uint8Array): void {
    this.#open.meta.set(name.join(), { name, value });
    this.#next();
  }

  countElsewhere(): void {
    this.#open.elsewhere += 1;
    this.#next();
  }

  /** The number of the newest change, which is durable once `durableSequence` reaches it. */
  get lastSequence(): number {
    return this.#sequence;
  }

  /** The change with which the record of `key` and its hints are durable; 0 if they are already. */
  sequenceOf(key: Key): number {
    if (isOf(this.#open, key)) return this.#open.lastSequence;
    return this.#committing.findLast((layer) => isOf(layer, key))?.lastSequence ?? 0;
  }

  /** The newest change that is committed or being committed. */
  get sealedSequence(): number {
    return this.#committing.at(-1)?.lastSequence ?? this.#durableSequence;
  }

  /** Closes the open layer for its commit, and opens a new one. */
  seal(): Layer {
    const layer = this.#open;
    this.#committing.push(layer);
    this.#open = newLayer(this.#sequence);
    return layer;
  }

  /** Drops the oldest sealed layer, which is durable now. */
  settle(): void {
    const layer = this.#committing.shift();
    if (layer !== undefined) this.#durableSequence = layer.lastSequence;
  }

  #next(): void {
    this.#sequence += 1;
    this.#open.lastSequence = this.#sequence;
  }

  /** Newest first. */
  #layers(): Layer[] {
    return [this.#open, ...this.#committing.slice().reverse()];
  }
}

const sizeOf = ({ records, hints, meta, elsewhere }: Layer): number =>
  records.size + hints.size + meta.size + elsewhere;

const isOf = ({ records, hinted }: Layer, key: Key): boolean => records.has(key) || hinted.has(key);

const bytesOf = ({ row }: RecordChange): number => (row === 'removed' ? 0 : row.bytes.length);

const newLayer = (lastSequence: number): Layer => ({
  records: new Map(),
  hints: new Map(),
  hinted: new Set(),
  segments: new Map(),
  meta: new Map(),
  elsewhere: 0,
  bytes: 0,
  lastSequence,
});

const hintName = (target: NodeId, key: Key): string => `${target}\0${key}`;
