/** Tells which keys have had more runs than a delete remembers (RULES T3). */
import { isBytes } from '../../core/base/realms.ts';
import { REMOVED_RUNS_MAX } from '../../core/datatypes/removed-fields.ts';
import { orMissing } from '../../core/datatypes/segments/segment.ts';
import { decodeState } from '../../core/datatypes/state-bytes.ts';
import { keyOfLabel } from '../world/key-labels.ts';
import type { Host } from '../world/world.ts';

export class StoredRuns {
  /** By the name of the key: each run of a field or score that any node has held. */
  readonly #runs = new Map<string, Set<string>>();

  /** Call when `host` may hold a new record of the key `name`. */
  look({ node }: Host, name: string): void {
    if (REMOVED_RUNS_MAX.value === REMOVED_RUNS_MAX.usual) return;
    const key = keyOfLabel(name);
    const runs = this.#runs.get(name) ?? new Set();
    this.#runs.set(name, runs);
    for (const { isTyped, value } of node?.recordOf(key)?.siblings ?? []) {
      if (isTyped !== true || !isBytes(value)) continue;
      const { fields, sorted } = decodeState(value, node!.segmentsOf(key));
      orMissing(() => {
        for (const [field, { counter }] of [
          ...fields.entries(),
          ...(sorted?.scores.entries() ?? []),
        ]) {
          for (const { writer, since } of [...counter.runs, ...counter.removed])
            runs.add(`${writer} ${since} ${field}`);
        }
      });
    }
  }

  isBeyondLimit(name: string): boolean {
    return (this.#runs.get(name)?.size ?? 0) > REMOVED_RUNS_MAX.value;
  }
}
