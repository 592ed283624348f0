/**
 * Remembers the placements after the last few events of the membership history, so that a new event
 * does not fold the whole history again (RULES B1).
 */
import type { History } from '../../../core/ring/members.ts';
import { placeHistory } from '../../../core/ring/placement.ts';
import type { Placement } from '../../../core/ring/placement.ts';

/** More than one: events that were issued at the same time arrive in different orders. */
const STEPS = 8;

export class Placements {
  /** Each for a history that continues the one before. */
  #lately: readonly Placement[] = [];

  /** Undefined before the creation event. */
  of(history: History): Placement | undefined {
    const lately = this.#lately.filter((placed) => goesOn(placed.history, history));
    const known = lately.at(-1)?.history.length ?? 0;
    for (let end = Math.max(known, history.length - STEPS) + 1; end <= history.length; end++) {
      const placed = placeHistory(history.slice(0, end), lately.at(-1));
      if (placed !== undefined) lately.push(placed);
    }
    this.#lately = lately.slice(-STEPS);
    return lately.at(-1);
  }
}

/** Compares identities: events are never changed or copied. */
const goesOn = (part: History, history: History): boolean =>
  part.every((event, at) => event === history[at]);
