/**
 * What a conditional put promises (RULES A12), judged when it is answered: it is not applied
 * against a conflicting write that its coordinator had to see, and not refused unless there may be
 * one. It is no lock: two puts that do not see each other may both succeed.
 */
import type { History, WriteFate } from '../world/history.ts';
import { demand } from '../runtime/invariants.ts';
import type { Scenario } from '../world/scenario.ts';
import type { Host } from '../world/world.ts';

export type ConditionsParts = {
  readonly history: History;
  readonly limits: Scenario['limits'];
  /** Whether the strict read ahead of `by` has to see `write`, whichever R owners it asks. */
  readonly isSeenByStrict: (write: WriteFate, by: WriteFate) => boolean;
  /** Whether `host` is an owner that has `write` and may answer reads of the key. */
  readonly isHeldBy: (host: Host, write: WriteFate) => boolean;
  /** Whether `host` orders the key, and so decides its conditional puts itself. */
  readonly coordinates: (host: Host, key: string) => boolean;
};

export class Conditions {
  readonly #parts: ConditionsParts;

  constructor(parts: ConditionsParts) {
    this.#parts = parts;
  }

  /** `coordinator`: undefined if unknown. Throws InvariantBroken. */
  applied(write: WriteFate, coordinator: Host | undefined): void {
    const { history, limits } = this.#parts;
    if (write.onlyIf === undefined || limits === 'tiny') return;
    const others = this.#othersOf(write);
    const missed = others.find((other) => {
      if (!this.#hadToBeSeen(other, write, coordinator)) return false;
      if (history.mayHaveExpired(other) || !isInTheWay(other, write)) return false;
      // A later write may have replaced it.
      const later = others.filter((each) => each !== other).map(({ name }) => name);
      return !history.isAccountedFor(other, later);
    });
    demand(
      missed === undefined,
      'conditions hold',
      write.key,
      () => `${write.name} (only if ${write.onlyIf}) was applied in spite of ${missed!.name}`,
    );
  }

  /** Throws InvariantBroken. */
  unmet(write: WriteFate, via: Host): void {
    const { limits, coordinates } = this.#parts;
    // A truncated write may come back beside one that has seen it, and no context covers it (A6).
    if (limits === 'tiny' && write.onlyIf === 'seen') return;
    const others = this.#othersOf(write);
    const isCoordinator = coordinates(via, write.key);
    const hidden = (other: WriteFate): boolean =>
      limits === 'roomy' &&
      others.some(
        (later) =>
          later.past.has(other.name) &&
          this.#hadToBeSeen(later, write, isCoordinator ? via : undefined),
      );
    const reason = others.find((other) => isInTheWay(other, write) && !hidden(other));
    demand(
      reason !== undefined,
      'refusals are true',
      write.key,
      () => `${via.id} refused ${write.name} (only if ${write.onlyIf}); nothing was in its way`,
    );
  }

  /** The other writes of its key that may have been applied. */
  #othersOf(write: WriteFate): readonly WriteFate[] {
    const ofKey = this.#parts.history.ofKey(write.key);
    return ofKey.filter((other) => other !== write && other.outcome !== 'refused');
  }

  #hadToBeSeen(other: WriteFate, write: WriteFate, coordinator: Host | undefined): boolean {
    if (other.outcome !== 'applied' || other.endedMs > write.startedMs) return false;
    const { isSeenByStrict, isHeldBy } = this.#parts;
    if (write.strict && isSeenByStrict(other, write)) return true;
    return coordinator !== undefined && isHeldBy(coordinator, other);
  }
}

const isInTheWay = (other: WriteFate, write: WriteFate): boolean =>
  write.onlyIf === 'absent' ? other.kind === 'put' : !write.past.has(other.name);
