/**
 * Delivers the hints of a stopping node whose targets can take them now. Hints for nodes that are
 * down stay on disk until its next start. The supervisor's drain timeout limits all this.
 */
import type { Clock } from '../../../ports/clock.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';

export type HandOverParts = {
  readonly clock: Clock;
  readonly store: RecordStore;
  readonly ring: RingView;
  /** Makes the handoff actor send the next batch at once. */
  readonly hurry: () => void;
  /** Whether the node still waits, or its time has run out. */
  readonly isAwaited: () => boolean;
};

const LOOK_AGAIN_MS = 50;

/** Calls `done` once no hint is left that could be delivered now. */
export const handHintsOver = (parts: HandOverParts, done: () => void): void => {
  const { clock, store, ring, hurry, isAwaited } = parts;
  if (!isAwaited()) return;
  // A suspect target is soon either down or healthy again.
  const left = store.hints.targets().some((target) => ring.healthOf(target) !== 'down');
  if (!left) return done();
  hurry();
  clock.setTimeout(() => handHintsOver(parts, done), LOOK_AGAIN_MS);
};
