/**
 * Finds the nodes that are down and hold up moves of partitions (RULES C4-C6), or the refill of this
 * node (C7), so that an operator knows which to bring back or to remove.
 *
 *   who lost its disk   and
 *   a newcomer          fills itself, when it is its turn, from N - W + 1 owners
 *   those that stay     have to answer without the leavers before these may go
 *   all owners          confirm what a leaver gives away
 */
import type { NodeId, PartitionId } from '../../../core/base/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Completeness } from '../../requests/replica/completeness.ts';
import type { Rebuild } from '../streaming/rebuild.ts';
import type { Awaited } from '../../runtime/telemetry/status.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import type { TransferService } from './transfer-service.ts';

export type StalledMovesParts = {
  readonly self: NodeId;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly ring: RingView;
  readonly completeness: Pick<Completeness, 'missing'>;
  readonly rebuild: Pick<Rebuild, 'enoughOf' | 'neededFor'>;
  readonly transfers: Pick<TransferService, 'departing'>;
};

export class StalledMoves {
  readonly #parts: StalledMovesParts;
  readonly #downSinceMs = new Map<NodeId, number>();

  constructor(parts: StalledMovesParts) {
    this.#parts = parts;
  }

  /** To be called whenever the failure detector has looked at all peers. */
  looked(): void {
    const { clock, ring } = this.#parts;
    const down = new Set(ring.nodes().filter((node) => ring.healthOf(node) === 'down'));
    for (const node of this.#downSinceMs.keys()) {
      if (!down.has(node)) this.#downSinceMs.delete(node);
    }
    for (const node of down) {
      if (!this.#downSinceMs.has(node)) this.#downSinceMs.set(node, clock.monotonicMs());
    }
  }

  awaited(): readonly Awaited[] {
    const { clock, completeness, rebuild, ring, self, transfers } = this.#parts;
    const nowMs = clock.monotonicMs();
    const waiting = new Map<NodeId, Set<PartitionId>>();
    const wait = (partition: PartitionId, nodes: readonly NodeId[]): void => {
      for (const node of nodes) waiting.set(node, (waiting.get(node) ?? new Set()).add(partition));
    };
    for (const partition of ring.moving()) wait(partition, this.#awaitedToMove(partition));
    for (const partition of ring.leavers().includes(self) ? transfers.departing() : []) {
      if (!ring.isMoving(partition)) wait(partition, this.#downAmong(ring.ownersIn(partition)));
    }
    for (const partition of completeness.missing()) {
      wait(partition, rebuild.neededFor(partition));
    }
    return [...waiting].map(([node, { size: partitions }]) => {
      const sinceMs = this.#downSinceMs.get(node) ?? nowMs;
      return { node, partitions, downForMs: Math.round(nowMs - sinceMs) };
    });
  }

  #awaitedToMove(partition: PartitionId): readonly NodeId[] {
    const { rebuild, ring } = this.#parts;
    const owners = ring.ownersIn(partition).filter((node) => !ring.isRemoved(node));
    const wanted = ring.targetOf(partition);
    const down = this.#downAmong(owners);
    const up = owners.length - down.length;
    const enough = rebuild.enoughOf(partition);
    const [next] = ring.newcomersOf(partition);
    if (next !== undefined) {
      if (ring.healthOf(next) === 'down') return [next];
      return up < enough ? down : [];
    }
    const staying = owners.filter((node) => wanted.includes(node));
    if (staying.length === owners.length) return [];
    // So few may lack what others acknowledged: first they fill themselves, also from the leavers.
    const isFilling = staying.length < enough && up <= enough;
    return down.filter((node) => isFilling || wanted.includes(node));
  }

  #downAmong(nodes: readonly NodeId[]): readonly NodeId[] {
    const { ring } = this.#parts;
    return nodes.filter((node) => ring.healthOf(node) === 'down' && !ring.isRemoved(node));
  }
}
