/**
 * Checks that no writer gives one number to two writes (RULES T4). Distinct dots do not show that,
 * since a writer goes on under a new actor once its vector entry is pruned.
 */
import type { PutId } from '../../core/base/ids.ts';
import { decodeState } from '../../core/datatypes/state-bytes.ts';
import { markOf } from '../../core/datatypes/typed-writes.ts';
import type { Sibling } from '../../core/record/record.ts';
import { demand } from '../runtime/invariants.ts';

export class WriterNumbers {
  readonly #putOfNumber = new Map<string, PutId>();

  /** Call for each sibling that reaches a disk. Throws InvariantBroken. */
  check({ isTyped, value, dot, putId }: Sibling): void {
    if (isTyped !== true || typeof value === 'string') return;
    const ownMark = markOf(dot);
    for (const [writer, { seq, mark }] of decodeState(value).writers) {
      if (mark !== ownMark) continue;
      const number = `write ${seq} of ${writer}`;
      const earlier = this.#putOfNumber.get(number) ?? putId;
      this.#putOfNumber.set(number, putId);
      const message = (): string => `${number} is both ${earlier} and ${putId}`;
      demand(earlier === putId, 'writers never repeat', '', message);
    }
  }
}
