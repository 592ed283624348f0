/**
 * The names one program writes under in its mergeable values. Each writer's history must be linear,
 * every write built on the one before (as RULES A4). So an update reuses a writer only if the state
 * it read ends with that writer's last write; otherwise it takes another.
 *
 *   last writes {a: 3, b: 1}    state read {a: 3, b: 1}    written as a ─▶ {a: 4, b: 1}
 *   meanwhile   {a: 4, b: 1}    state read {a: 3, b: 1}    written as b ─▶ {a: 3, b: 2}
 *
 * A write counts as soon as it is made, even if its outcome is unknown: whoever reads it knows that
 * it was applied.
 */
import { Newest } from './newest.ts';

/** How many writes each writer has made. */
export type Counts = Readonly<Record<string, number>>;

/** About 150 bytes each. If a value's last writer is forgotten, its next update adds one. */
export const WRITERS_MAX = 65_536;

export class OwnWriters {
  /** The last write of each. */
  readonly #last = new Newest<string, number>(WRITERS_MAX);

  /**
   * The writer for one more write to a state with the counts `seen`; `taken` gets its old count.
   */
  take(seen: Counts, taken: Map<string, number>, newName: () => string): string {
    const free = Object.keys(seen).find((writer) => this.#last.get(writer) === seen[writer]);
    const writer = free ?? newName();
    const n = seen[writer] ?? 0;
    if (!taken.has(writer)) taken.set(writer, n);
    this.#last.set(writer, n + 1);
    return writer;
  }

  /** Undoes `take` after an update that wrote nothing. */
  giveBack(taken: ReadonlyMap<string, number>): void {
    for (const [writer, n] of taken) {
      // Nobody will ever see a name that was new.
      if (n === 0) this.#last.delete(writer);
      else this.#last.set(writer, n);
    }
  }
}

/** Of all clients in this program: values keep each writer, and a program may make many clients. */
export const ownWriters = new OwnWriters();
