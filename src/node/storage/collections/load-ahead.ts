/**
 * A plain delete and the removal after an expiry are computed in one piece. For a very large
 * collection, most of that is loading and merging, which is done ahead in slices (RULES L7).
 */
import type { Key } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import type { Slices } from '../../../core/base/slices.ts';
import { loadedCounters } from '../../../core/datatypes/stored-form.ts';
import type { RecordOfKey } from '../../../core/record/record.ts';
import type { Turns } from '../../runtime/turns/turns.ts';
import type { SegmentStore } from './segment-store.ts';

export type LoadAheadDependencies = {
  readonly store: { readonly segments: SegmentStore };
  readonly clocks: { nowMs(): number };
  readonly turns: Pick<Turns, 'run' | 'counts'>;
};

type Loading = {
  readonly key: Key;
  readonly record: RecordOfKey;
  /** This is asked in each further turn. The loading ends early once it returns false. */
  readonly isWanted: () => boolean;
};

const AT_ONCE_BYTES_MAX = knob('delete.loadedAtOnceBytes', 16 * 2 ** 20, [0, 500]);

export const needsLoadAhead = (segmentBytes: number): boolean =>
  segmentBytes > AT_ONCE_BYTES_MAX.value;

/** The segments stay in memory until `release` is called. `then` must not throw. */
export const loadAhead = (
  { store, clocks, turns }: LoadAheadDependencies,
  { key, record, isWanted }: Loading,
  then: (release: () => void) => void,
): void => {
  const release = store.segments.pin(key, record);
  function* slices(): Slices<void> {
    for (const steps of loadedCounters(store.segments.stateOf(key, record, clocks.nowMs()))) {
      const turn = turns.counts.turns;
      yield steps;
      if (turns.counts.turns !== turn && !isWanted()) return;
    }
  }
  // The delete meets any error again, and reports it.
  turns.run(
    slices(),
    () => undefined,
    () => then(release),
  );
};
