/** Checks what one watcher is told against the promise of watching (RULES W1). */
import type { ChangedRow } from '../../wire/client-messages.ts';
import { demand } from '../runtime/invariants.ts';
import type { Invariant } from '../runtime/invariants.ts';
import { nameIn, shownIn } from '../world/history.ts';
import type { History } from '../world/history.ts';
import type { Scenario } from '../world/scenario.ts';

/** One state of a key, by the names of writes. */
export type SeenState = {
  readonly values: readonly string[];
  /** All siblings that its context covers: also deletes, and values that have expired. */
  readonly siblings: readonly string[];
};

/** A watcher learns of an expiry within this time, if nothing is in its way, ms. */
const EXPIRY_NOTICED_MS = 2000;
/** Longer than a lost notification takes to be noticed, and an expiry to be swept. */
export const QUIET_MS = 2500;

export class WatcherCheck {
  readonly #name: string;
  readonly #history: History;
  readonly #limits: Scenario['limits'];
  /** By key, the last state since the last reset. */
  readonly #held = new Map<string, SeenState>();

  /** `name` is the watcher's, for messages. */
  constructor(name: string, history: History, limits: Scenario['limits']) {
    this.#name = name;
    this.#history = history;
    this.#limits = limits;
  }

  stateOf({ values, context }: ChangedRow): SeenState {
    const siblings = shownIn(context).map(
      (put) => this.#history.ofPut(put)?.name ?? `stranger ${put}`,
    );
    return { values: values.map(nameIn), siblings };
  }

  reset(): void {
    this.#held.clear();
  }

  /** Throws InvariantBroken if `state` is older than the last one of `key`. */
  told(key: string, state: SeenState): void {
    const history = this.#history;
    const before = this.#held.get(key);
    this.#held.set(key, state);
    for (const name of state.values) {
      const write = history.get(name);
      const isPut = write?.kind === 'put' && write.key === key;
      demand(isPut, 'no invention', key, () => `${this.#name} is told of ${name}`);
    }
    if (before === undefined) return;
    const step = (): string => `${this.#name} goes from ${textOf(before)} to ${textOf(state)}`;
    // Truncated records may forget what they replaced, and then lose or regain siblings (A6).
    if (this.#limits === 'tiny') return;
    const isForward = before.siblings.every((name) =>
      history.isAccountedFor(history.get(name)!, state.siblings),
    );
    const gone = history.pastOf(before.siblings);
    for (const name of before.values) gone.delete(name);
    const isNoneBack = state.values.every((name) => !gone.has(name));
    demand(isForward && isNoneBack, 'watchers never go back', key, step);
  }

  /**
   * Throws InvariantBroken unless the watcher holds `values`, which a read of all owners returned in
   * calm. `earliestMs` is the time by the slowest clock.
   */
  settled(
    key: string,
    values: readonly string[],
    earliestMs: number,
    invariant: Invariant = 'watchers catch up',
  ): void {
    const held = this.#held.get(key)?.values ?? [];
    const writeOf = (name: string) => this.#history.get(name)!;
    const lacks = values.filter(
      (name) => !held.includes(name) && !this.#history.mayHaveExpired(writeOf(name)),
    );
    const keeps = held.filter((name) => {
      if (writeOf(name).expiresAt < earliestMs - EXPIRY_NOTICED_MS) return true;
      return !values.includes(name) && !this.#history.mayHaveExpired(writeOf(name));
    });
    demand(
      lacks.length + keeps.length === 0,
      invariant,
      key,
      () => `${this.#name} stays at ${listOf(held)}, and a get returns ${listOf(values)}`,
    );
  }
}

const listOf = (names: readonly string[]): string => names.join(' and ') || 'nothing';

const textOf = ({ values, siblings }: SeenState): string =>
  `${listOf(values)} (of ${listOf(siblings)})`;
