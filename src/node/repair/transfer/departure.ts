/**
 * How a node leaves for good (RULES C8). Once it is no member, owns nothing and has given away all
 * its records, it stops taking part and adds to the history that it has left. After that nobody has
 * to ask it before a delete is forgotten (A9), or to wait for its return.
 *
 *   taking part ──retired, owns nothing, holds nothing──▶ silent ──requests over, still empty──▶ left
 *        ▲                                                  └──something had come in──┐
 *        └────────────────────────────────────────────────────────────────────────────┘
 */
import type { NodeId } from '../../../core/base/ids.ts';
import type { Nursery } from '../../requests/coordinator/nursery.ts';
import type { HintStore } from '../../storage/store/hint-store.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import type { Ring } from '../../runtime/ring/rings.ts';

export type DepartureParts = {
  readonly self: NodeId;
  readonly ring: Pick<RingView, 'nodes' | 'hasLeft' | 'isRemoved'> & {
    readonly inForce: Pick<Ring, 'retired'>;
  };
  readonly store: Pick<RecordStore, 'isEmpty' | 'whenAllDurable'> & {
    readonly hints: Pick<HintStore, 'total'>;
  };
  readonly nursery: Pick<Nursery, 'whenEmpty'>;
  /** Whether no strong key needs it as an acceptor, or needs its rows (RULES S6). */
  readonly isSpare?: () => boolean;
  /** From here on nothing is taken, and clients are sent elsewhere. */
  readonly fellSilent: () => void;
  /** Something had come in before that, and has to be given away first. */
  readonly spokeAgain: () => void;
  /** All is given away: the history may say so. */
  readonly left: () => void;
};

export class Departure {
  readonly #parts: DepartureParts;
  #isSilent = false;

  constructor(parts: DepartureParts) {
    this.#parts = parts;
  }

  /** Whether this node takes nothing any more, neither from clients nor from nodes. */
  get isSilent(): boolean {
    return this.#isSilent || this.#parts.ring.isRemoved(this.#parts.self);
  }

  /** Leaves if it can; to be called now and then. */
  step(): void {
    if (this.#isSilent || !this.#isEmptied()) return;
    const { nursery, store, fellSilent, spokeAgain, left } = this.#parts;
    this.#isSilent = true;
    fellSilent();
    nursery.whenEmpty(() =>
      store.whenAllDurable(() => {
        if (this.#isEmptied()) return left();
        this.#isSilent = false;
        spokeAgain();
      }),
    );
  }

  #isEmptied(): boolean {
    const { self, ring, store } = this.#parts;
    const isOut = ring.inForce.retired.includes(self) && !ring.nodes().includes(self);
    const isEmpty = isOut && !ring.hasLeft(self) && store.isEmpty && store.hints.total === 0;
    return isEmpty && this.#parts.isSpare?.() !== false;
  }
}
