/**
 * Checks streams (RULES C10) against what their source had on disk when it was asked to compare.
 * Whenever a cursor reaches a disk, the rows up to it must be there. Whenever a snapshot counts,
 * all rows must be. This is stricter than the promises to clients, which a second source would
 * often keep by mending what the first stream missed.
 */
import { sameBytes } from '../../core/base/bytes.ts';
import { bytesOfKey, keyOfText, partitionId } from '../../core/base/ids.ts';
import type { NodeId } from '../../core/base/ids.ts';
import { compareBytes } from '../../core/quorum/key-page.ts';
import { META } from '../../node/storage/meta/meta-rows.ts';
import { recordKey } from '../../node/storage/rows/stored.ts';
import { decodeCursors } from '../../node/repair/streaming/cursors.ts';
import type { Digest } from '../../ports/digest.ts';
import type { StorageOp } from '../../ports/storage.ts';
import { decodePeerFrame } from '../../wire/peer-codec.ts';
import { demand } from '../runtime/invariants.ts';
import type { SimEvent } from '../world/events.ts';
import type { History } from '../world/history.ts';
import type { Host, World } from '../world/world.ts';
import { namesIn } from './checks.ts';
import type { Holdings } from './holdings.ts';

export type StreamChecksParts = {
  readonly world: World;
  readonly keys: readonly string[];
  readonly history: History;
  readonly holdings: Holdings;
  readonly digest: Digest;
};

/** The writes that a source held of each key of a partition. */
type Owed = {
  readonly source: NodeId;
  readonly view: bigint;
  readonly writes: ReadonlyMap<string, readonly string[]>;
};

const FINISHED = / debug stream\.finished /;

export class StreamChecks {
  readonly #parts: StreamChecksParts;
  /** By receiver, source and partition. The first comparison counts, since a stream may resume. */
  readonly #owed = new Map<string, Owed>();
  /** A cursor is checked when it moves. It stays in its row even if its source has lost its disk. */
  readonly #positions = new Map<string, string>();

  constructor(parts: StreamChecksParts) {
    this.#parts = parts;
  }

  /** Throws InvariantBroken. */
  hear(event: SimEvent): void {
    if (event.type === 'frame') {
      for (const message of decodePeerFrame(event.frame)) {
        if (message.type === 'compare') this.#asked(event.from, event.to, message);
      }
    } else if (event.type === 'lost' && event.of === 'disk') {
      // A node that is removed by mistake keeps its disk, so its streams may still resume.
      if (event.atMs === Infinity) return;
      for (const [name, { source }] of this.#owed) {
        if (source === event.node) this.#owed.delete(name);
      }
    } else if (event.type === 'committed' && event.result.type === 'durable') {
      this.#checkCursors(event.host, event.ops);
    } else if (event.type === 'said' && FINISHED.test(event.text)) this.#checkFinished(event.text);
  }

  #asked(
    receiver: NodeId,
    source: NodeId,
    { partition, view }: { readonly partition: number; readonly view: bigint },
  ): void {
    const { history, holdings, keys, world } = this.#parts;
    const name = nameOf(receiver, source, partition);
    if (this.#owed.get(name)?.view === view) return;
    const host = world.hostOf(source);
    const writes = keys
      .filter((key) => world.partitionOf(key) === partition)
      .map((key) => [key, namesIn([holdings.onPlatter(host, key)], history)] as const);
    // A source that sees another ring may give these records away before it agrees to stream.
    const agrees = host.node?.ringView.seenAs(partitionId(partition)) === view;
    this.#owed.set(name, { source, view, writes: new Map(agrees ? writes : []) });
  }

  #checkCursors(host: Host, ops: readonly StorageOp[]): void {
    const { digest, world } = this.#parts;
    const op = ops.find(({ table, key }) => table === 'meta' && sameBytes(key, META.cursors));
    if (op?.type !== 'put' || host.node === undefined) return;
    const generation = new TextDecoder().decode(host.disk.platter.get('meta', META.generation));
    for (const cursor of decodeCursors(digest, op.value)) {
      // A cursor from before a loss stays in the row, but no stream resumes at it.
      if (cursor.ownGeneration !== generation) continue;
      const { source, sourceGeneration, partition, view, after } = cursor;
      const stream = nameOf(host.id, source, partition);
      const position = `${view} ${sourceGeneration} ${after.join()}`;
      if (this.#positions.get(stream) === position) continue;
      this.#positions.set(stream, position);
      const owed = this.#owed.get(stream);
      const isVoid = host.node.ringView.seenAs(partitionId(partition)) !== view;
      if (owed?.view !== view || isVoid) continue;
      for (const [text, writes] of owed.writes) {
        const key = keyOfText(text);
        const name = recordKey(world.partitionOf(text), digest.md5(bytesOfKey(key)), key);
        if (compareBytes(name, after) <= 0) this.#demandOnDisk(host, text, writes, 'its cursor');
      }
    }
  }

  #checkFinished(line: string): void {
    const receiver = line.slice(0, line.indexOf(' ')) as NodeId;
    const { peer, partition } = JSON.parse(line.slice(line.indexOf('{'))) as {
      readonly peer: NodeId;
      readonly partition: number;
    };
    const name = nameOf(receiver, peer, partition);
    const host = this.#parts.world.hostOf(receiver);
    for (const [key, writes] of this.#owed.get(name)?.writes ?? []) {
      this.#demandOnDisk(host, key, writes, `its snapshot of ${peer}`);
    }
    this.#owed.delete(name);
  }

  #demandOnDisk(host: Host, key: string, writes: readonly string[], claim: string): void {
    const { history, holdings } = this.#parts;
    const there = namesIn([holdings.onPlatter(host, key)], history);
    const lacking = writes.find((each) => !history.isAccountedFor(history.get(each)!, there));
    demand(
      lacking === undefined,
      'streams are whole',
      key,
      () => `${host.id} lacks ${lacking} on disk, which ${claim} covers`,
    );
  }
}

const nameOf = (receiver: NodeId, source: NodeId, partition: number): string =>
  `${receiver} ${source} ${partition}`;
