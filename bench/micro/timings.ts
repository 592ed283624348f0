/** What samples say about a case, and about its change since an earlier run. */
import { median } from '../support/numbers.ts';

/** The median of the samples, and their median distance from it. */
export type Timing = {
  readonly name: string;
  readonly medianNs: number;
  readonly madNs: number;
  readonly samples: number;
  /** What the reference took just before and after the case. Files of earlier releases lack it. */
  readonly referenceNs?: readonly number[];
};

export type Verdict = 'new' | 'same' | 'faster' | 'slower' | 'too noisy';

export const timingOf = (name: string, samplesNs: readonly number[]): Timing => {
  const medianNs = median(samplesNs);
  const madNs = median(samplesNs.map((ns) => Math.abs(ns - medianNs)));
  return { name, medianNs, madNs, samples: samplesNs.length };
};

/** Two runs of the same code differ by up to this share. */
const NOISE = 0.1;
/** The spread of fewer samples says nothing. */
const SAMPLES_MIN = 10;

/** The share by which the host's speed varied around the two runs of a case. */
export const driftOf = (before: Timing, now: Timing): number => {
  const all = [before, now].flatMap(({ referenceNs = [] }) => referenceNs);
  return all.length === 0 ? 0 : Math.max(...all) / Math.min(...all) - 1;
};

/**
 * A case has changed if the medians differ by more than a tenth, and by more than three times the
 * spread within each run. It is the same if both their difference and the spreads are within a tenth.
 * There is no verdict if the host drifted by over a tenth, or by enough to explain the change.
 */
export const verdictOf = (before: Timing | undefined, now: Timing): Verdict => {
  if (before === undefined) return 'new';
  if (Math.min(before.samples, now.samples) < SAMPLES_MIN) return 'too noisy';
  const drift = driftOf(before, now);
  if (drift > NOISE) return 'too noisy';
  const apartNs = Math.abs(now.medianNs - before.medianNs);
  const spreadNs = Math.max(now.madNs, before.madNs);
  const noiseNs = NOISE * before.medianNs;
  if (apartNs <= noiseNs) return spreadNs <= noiseNs ? 'same' : 'too noisy';
  if (apartNs <= Math.max(3 * spreadNs, noiseNs + drift * before.medianNs)) return 'too noisy';
  return now.medianNs < before.medianNs ? 'faster' : 'slower';
};
