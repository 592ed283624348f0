/**
 * The owners that this node reports as behind, each until it has compared anew (RULES C11). This
 * file keeps the reports; ../anti-entropy tells the owners, and hears their answers.
 */
import type { NodeId } from '../../../core/base/ids.ts';
import type { Clock } from '../../../ports/clock.ts';

/** What an owner has to do before the report ends. */
export type Demand = {
  /** It has to compare with these nodes. */
  readonly sources: Set<NodeId>;
  /** It lacks writes that no hint will bring, so it has to compare with all co-owners of its site. */
  hasMissedWrites: boolean;
  /** By the monotonic clock. */
  readonly sinceMs: number;
};

export type NumberedDemand = Demand & { readonly request: number };

export class BehindOwners {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** An owner is told one demand at a time, so that later ones do not make it start over. */
  readonly #told = new Map<NodeId, NumberedDemand>();
  readonly #untold = new Map<NodeId, Demand>();
  readonly #refusedHints = new Map<NodeId, number>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** How many hints for each owner were refused since the start. */
  get refusedHints(): ReadonlyMap<NodeId, number> {
    return this.#refusedHints;
  }

  /** `owner`, which may be this node, lacks writes that other owners of its site hold by now. */
  missedWrites(owner: NodeId): void {
    this.#untoldOf(owner).hasMissedWrites = true;
  }

  hintRefused(owner: NodeId): void {
    this.#refusedHints.set(owner, (this.#refusedHints.get(owner) ?? 0) + 1);
    this.missedWrites(owner);
  }

  /** `owner` may lack something that `source` holds now. */
  mayLack(owner: NodeId, source: NodeId): void {
    this.#untoldOf(owner).sources.add(source);
  }

  /** An owner may have two demands. */
  all(): readonly (readonly [NodeId, Demand])[] {
    return [...this.#told, ...this.#untold];
  }

  /** The demand to tell `owner` now. It stays the same until it is met. */
  toTell(owner: NodeId, nextNumber: () => number): NumberedDemand | undefined {
    const untold = this.#untold.get(owner);
    if (untold !== undefined && !this.#told.has(owner)) {
      this.#untold.delete(owner);
      this.#told.set(owner, { ...untold, request: nextNumber() });
    }
    return this.#told.get(owner);
  }

  met(owner: NodeId, request: number): void {
    if (this.#told.get(owner)?.request === request) this.#told.delete(owner);
  }

  /** `owner` will never answer. */
  forget(owner: NodeId): void {
    this.#told.delete(owner);
    this.#untold.delete(owner);
  }

  #untoldOf(owner: NodeId): Demand {
    let demand = this.#untold.get(owner);
    if (demand === undefined) {
      demand = { sources: new Set(), hasMissedWrites: false, sinceMs: this.#clock.monotonicMs() };
      this.#untold.set(owner, demand);
    }
    return demand;
  }
}
