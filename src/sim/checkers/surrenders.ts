/**
 * Checks what former owners let go (RULES C6): a node that neither owns a partition nor will own it
 * deletes a record there only when every current owner has it on disk. The check runs as the delete
 * is committed, while the former owner's disk still has the record. The node decided on it at some
 * time since its previous commit, so only nodes that were owners then and still are must have the
 * record. A copy kept for one owner goes together with its hint, and is not checked.
 */
import { sameBytes } from '../../core/base/bytes.ts';
import { showKey } from '../../core/base/ids.ts';
import type { Key, NodeId } from '../../core/base/ids.ts';
import type { Ring } from '../../node/runtime/ring/rings.ts';
import type { Node } from '../../node/node.ts';
import { keyOfRecordKey, nameOfHint } from '../../node/storage/rows/stored.ts';
import type { StorageOp } from '../../ports/storage.ts';
import { namesIn } from './checks.ts';
import type { History } from '../world/history.ts';
import type { Holdings } from './holdings.ts';
import { demand } from '../runtime/invariants.ts';
import type { RingsSeen } from './rings-seen.ts';
import type { Host, World } from '../world/world.ts';

/** The longest from an owner's confirmation to the delete, ms: rounds, pauses, slow commits. */
const WORD_MS_MAX = 15_000;

export type SurrendersParts = {
  readonly world: World;
  readonly history: History;
  readonly holdings: Holdings;
  readonly rings: RingsSeen;
};

export class Surrenders {
  readonly #parts: SurrendersParts;
  /** Per life of a node, the ring it saw when it last began a commit. */
  readonly #ringBefore = new WeakMap<Node, Ring>();

  constructor(parts: SurrendersParts) {
    this.#parts = parts;
  }

  /** Throws InvariantBroken; `ops` are about to be committed by `host`. */
  check(host: Host, ops: readonly StorageOp[]): void {
    if (host.node === undefined) return;
    const { inForce: ring } = host.node.ringView;
    const before = this.#ringBefore.get(host.node) ?? ring;
    // A commit of the history or of registers leaves the write buffer as it is.
    const isOfRing = ops.some(({ table }) => table === 'members');
    this.#ringBefore.set(host.node, isOfRing ? before : ring);
    const ofRecords = ops.filter(({ table }) => table === 'records');
    // A record that shrinks may be replaced by a removal and a put in one commit (RULES A28).
    const isReplaced = (name: Uint8Array): boolean =>
      ofRecords.some(({ type, key }) => type === 'put' && sameBytes(key, name));
    const removed = ofRecords.filter(({ type, key }) => type === 'remove' && !isReplaced(key));
    if (removed.length === 0) return;
    const handedOff = new Set(
      ops.flatMap(({ type, table, key }) =>
        type === 'remove' && table === 'hints' ? [nameOfHint(key)?.key] : [],
      ),
    );
    for (const { key: name } of removed) {
      const key = keyOfRecordKey(name);
      if (!handedOff.has(key)) this.#checkKey(host, key, before);
    }
  }

  #checkKey(host: Host, key: Key, before: Ring): void {
    const { history, holdings, world } = this.#parts;
    const view = host.node?.ringView;
    if (view === undefined) return;
    const { partition } = view.placeOf(key);
    if (view.isHolder(partition)) return;
    const text = showKey(key);
    if (history.ofKey(text).length === 0) return;
    const gone = namesIn([holdings.onPlatter(host, text)], history);
    // An owner that has ceased to be one since it confirmed may have handed the record on.
    const owners = this.#parts.rings.in(view.inForce.site.name).ownersNow(text);
    for (const id of view.inForce.table[partition]!) {
      if (!owners.includes(id) || this.#hasLostDisk(id)) continue;
      if (!before.table[partition]!.includes(id)) continue;
      const there = namesIn([holdings.onPlatter(world.hostOf(id), text)], history);
      const lacking = gone.find((each) => !history.isAccountedFor(history.get(each)!, there));
      demand(
        lacking === undefined,
        'former owners hold on',
        text,
        () => `${host.id} lets go of ${lacking}, and ${id} has ${there.join() || 'nothing'}`,
      );
    }
  }

  #hasLostDisk(id: NodeId): boolean {
    const { history, world } = this.#parts;
    const sinceMs = world.clock.nowMs - WORD_MS_MAX;
    return history.losses.some(
      ({ node, of, atMs }) => node === id && of === 'disk' && atMs >= sinceMs,
    );
  }
}
