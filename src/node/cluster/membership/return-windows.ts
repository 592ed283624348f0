/**
 * Decides when a removed node may no longer come back (RULES C8). Each member counts on disk how
 * long it has run since it heard of the removal, by its monotonic clock, so that a wrong wall clock
 * changes nothing. The first count to fill up adds the event `gone` to the history, and only that
 * event counts: all nodes, newcomers too, then refuse the same records.
 *
 *   removed ──heard of──▶ may return ──somebody's count is full──▶ gone: nothing is taken from it
 *                             └──it came, gave all away and left──▶ left
 */
import { isNodeId } from '../../../core/base/ids.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Storage, StorageOp } from '../../../ports/storage.ts';
import { decodeCbor, encodeCbor } from '../../../wire/cbor.ts';
import type { Config } from '../../runtime/config/config.ts';
import { META } from '../../storage/meta/meta-rows.ts';
import type { ClusterMap } from './cluster-map.ts';

/** A restart loses at most this much of a count, ms. */
const SAVE_MS = 60_000;
/** Each member waits this much longer than the one before, ms: by then it has heard of the event. */
const STAGGER_MS = 5000;

export type ReturnWindowsParts = {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly storage: Storage;
  readonly map: Pick<ClusterMap, 'mayReturn' | 'ring'>;
  readonly config: Pick<Config, 'removedReturnMs'>;
  readonly failed: (reason: string) => void;
};

export class ReturnWindows {
  readonly #parts: ReturnWindowsParts;
  /** How long this node has waited for each removed node that may return, ms. */
  #waited: ReadonlyMap<NodeId, number>;
  #steppedAtMs: number;
  #savedAtMs: number;

  constructor(parts: ReturnWindowsParts) {
    this.#parts = parts;
    this.#waited = decodeWaits(parts.storage.get('meta', META.returns));
    this.#steppedAtMs = this.#savedAtMs = parts.clock.monotonicMs();
  }

  /** Counts on, and returns the nodes that this member should declare gone now. */
  step(): readonly NodeId[] {
    const { self, clock, map, config } = this.#parts;
    const nowMs = clock.monotonicMs();
    const passedMs = nowMs - this.#steppedAtMs;
    this.#steppedAtMs = nowMs;
    const before = this.#waited;
    const waitedFor = (node: NodeId): number => {
      const earlierMs = before.get(node);
      return earlierMs === undefined ? 0 : earlierMs + passedMs;
    };
    this.#waited = new Map(map.mayReturn().map((node) => [node, waitedFor(node)]));
    const isOther =
      before.size !== this.#waited.size ||
      [...this.#waited.keys()].some((node) => !before.has(node));
    const isDue = this.#waited.size > 0 && nowMs - this.#savedAtMs >= SAVE_MS;
    if (isOther || isDue) this.#save(nowMs);
    const rank = map.ring.members().findIndex(({ id }) => id === self);
    if (rank < 0) return [];
    const enoughMs = config.removedReturnMs + rank * STAGGER_MS;
    return [...this.#waited].flatMap(([node, waitedMs]) => (waitedMs >= enoughMs ? [node] : []));
  }

  #save(nowMs: number): void {
    const { storage, failed } = this.#parts;
    this.#savedAtMs = nowMs;
    const row = { table: 'meta', key: META.returns } as const;
    const op: StorageOp =
      this.#waited.size === 0
        ? { type: 'remove', ...row }
        : { type: 'put', ...row, value: encodeCbor([...this.#waited]) };
    storage.commit([op], (result) => {
      if (result.type === 'failed') failed(`commit failed: ${result.reason}`);
    });
  }
}

export const decodeWaits = (bytes: Uint8Array | undefined): ReadonlyMap<NodeId, number> => {
  const rows = bytes === undefined ? [] : (decodeCbor(bytes) as readonly (readonly unknown[])[]);
  return new Map(
    rows.flatMap(([node, waitedMs]) =>
      isNodeId(node) && typeof waitedMs === 'number' ? [[node, waitedMs]] : [],
    ),
  );
};
