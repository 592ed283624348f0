/**
 * The ports of the handoff actor (paper § 4.6): sends hinted records in batches, and forgets the
 * hints once their target has made the records durable.
 */
import type { HandoffEvent, HandoffPorts } from '../../../actors/handoff.ts';
import { NOTHING_CARRIED, carriedOf, travelMs } from '../../core/load/admission.ts';
import type { Carried } from '../../core/load/admission.ts';
import type { NodeId } from '../../core/base/ids.ts';
import { encodeRecord } from '../../core/record/record-bytes.ts';
import type { Handoff } from '../../wire/peer-messages.ts';
import type { Hint } from '../storage/stored.ts';
import type { DeskParts } from '../background/desk-parts.ts';

export type HandoffDeskParts = DeskParts & {
  readonly send: (to: NodeId, message: Handoff) => void;
  readonly tell: (event: HandoffEvent) => void;
};

type Batch = {
  readonly number: number;
  readonly target: NodeId;
  readonly entries: readonly { readonly hint: Hint; readonly record: Uint8Array }[];
};

export class HandoffDesk implements HandoffPorts {
  readonly #parts: HandoffDeskParts;
  readonly #passedOver = new Set<NodeId>();
  #batch: Batch | undefined;
  /** The work of the newest batch. */
  #carried: Carried = NOTHING_CARRIED;

  constructor(parts: HandoffDeskParts) {
    this.#parts = parts;
  }

  sendBatch(): void {
    const { store, ring, rounds, tell, send, admission } = this.#parts;
    admission.begin('handoff');
    const targets = store.hints.targets();
    const nodes = ring.nodes();
    for (const former of targets) if (!nodes.includes(former)) this.#retarget(former);
    // A node that is merely far away stays suspect for ever.
    const [healthy, suspect] = (['healthy', 'suspect'] as const).map((health) =>
      targets.filter((node) => !this.#passedOver.has(node) && ring.healthOf(node) === health),
    ) as [NodeId[], NodeId[]];
    let batch: Batch | undefined;
    for (const target of [...healthy, ...suspect]) batch ??= this.#batchFor(target);
    if (batch === undefined) {
      this.#passedOver.clear();
      tell({ type: 'batch.none' });
      return;
    }
    const entries = batch.entries.map(({ hint, record }) => ({ key: hint.key, record }));
    this.#batch = batch;
    this.#carried = carriedOf(entries);
    send(batch.target, { type: 'deliver', batch: batch.number, round: rounds.current, entries });
    tell({ type: 'batch.sent', batch: batch.number });
  }

  forgetBatch(number: number): void {
    if (this.#batch?.number !== number) return;
    for (const { hint } of this.#batch.entries) this.#forget(hint);
    this.#batch = undefined;
  }

  giveUpBatch(number: number): void {
    if (this.#batch?.number !== number) return;
    this.#passedOver.add(this.#batch.target);
    this.#batch = undefined;
  }

  deliveryTimeoutMs(): number {
    return this.#parts.config.hintDeliveryTimeoutMs + travelMs(this.#carried.bytes);
  }

  paceMs(): number {
    return this.#parts.admission.grant('handoff', this.#carried);
  }

  /** `from` has made a batch durable; ignored unless that batch is under way to it. */
  delivered(from: NodeId, number: number): void {
    if (this.#batch?.number !== number || this.#batch.target !== from) return;
    this.#parts.tell({ type: 'batch.delivered', batch: number });
  }

  /** The link to `peer` broke: it will not answer any more. */
  lost(peer: NodeId): void {
    if (this.#batch?.target !== peer) return;
    this.#parts.tell({ type: 'batch.lost', batch: this.#batch.number });
  }

  /** Whether the target of a hint still owns the key, or is about to. */
  #isMeantFor({ target, key }: Hint): boolean {
    const { ring } = this.#parts;
    return ring.holdersOf(ring.placeOf(key).partition).includes(target);
  }

  /** Turns hints for a node that is gone into hints for the owners (C6). */
  #retarget(former: NodeId): void {
    const { store, config } = this.#parts;
    for (const hint of store.hints.next(former, config.hintBatchMax)) this.#retargetOne(hint);
  }

  /**
   * If the hint store is full, an owner leaves the other owners to anti-entropy; any other node
   * keeps the old hint until it has given the record away (C6).
   */
  #retargetOne(hint: Hint): void {
    const { self, store, ring, replica } = this.#parts;
    if (replica.read(hint.key) === undefined) return this.#forget(hint);
    const all = ring.ownersOf(hint.key);
    const others = all.filter((owner) => owner !== self);
    const hasRoom = store.hints.hasRoomFor(others, hint.key);
    if (!hasRoom && !all.includes(self)) return;
    const owners = hasRoom ? others : [];
    store.change(() => {
      for (const owner of owners) store.hints.keep(owner, hint.key, hint.sinceMs);
      store.hints.forget(hint);
    });
  }

  /** The record itself stays until every owner has it: the transfer desk sees to that (C6). */
  #forget(hint: Hint): void {
    const { store } = this.#parts;
    store.change(() => store.hints.forget(hint));
  }

  #batchFor(target: NodeId): Batch | undefined {
    const { replica, store, config, nextNumber } = this.#parts;
    const entries: { hint: Hint; record: Uint8Array }[] = [];
    let bytes = 0;
    for (const hint of store.hints.next(target, config.hintBatchMax)) {
      if (!this.#isMeantFor(hint)) {
        this.#retargetOne(hint);
        continue;
      }
      const held = replica.read(hint.key);
      if (held === undefined) this.#forget(hint);
      else {
        const record = encodeRecord(held, 'with-values');
        entries.push({ hint, record });
        // Not only the values: of many small ones the keys and histories take more.
        bytes += hint.key.length + record.length;
      }
      if (bytes >= config.hintBatchBytesMax) break;
    }
    if (entries.length === 0) return undefined;
    return { number: nextNumber(), target, entries };
  }
}
