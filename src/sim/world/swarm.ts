/**
 * Swarm testing (Groce and others, 2012): a seed switches a few kinds of fault and of command fully
 * on, and the others off. Under all faults at once most requests fail, and so show nothing.
 */
import { allKnobs } from '../../core/base/knobs.ts';
import type { Random } from '../../ports/random.ts';
import type { NetworkFaults } from '../runtime/network.ts';
import { pick, randomStream } from '../runtime/random.ts';
import type { FaultName } from './fault-names.ts';
import { FAULTS } from './faults.ts';
import type { Mechanism } from './mechanisms.ts';
import { MOVES } from './moves.ts';
import { SITE_FAULTS } from './sites.ts';
import { STRONG_FAULTS } from './strong-faults.ts';

/** A strike is one occurrence of a fault. Places and sizes are fractions, to fit any cluster. */
export type Strike = {
  readonly index: number;
  readonly kind: FaultName;
  readonly atMs: number;
  /** If set, the strike waits from `atMs` until this mechanism is at work. */
  readonly aimedAt?: Mechanism;
  readonly where: number;
  readonly other: number;
  readonly size: number;
  readonly chance: number;
};

/** Faults strike for at most this long. They end early when the clients are done. */
export const FAULTS_MS = 20_000;
/** A kind that is on strikes for the first time within this time, however rare it is. */
const FIRST_STRIKE_MS_MAX = 8000;
/** Aimed strikes begin to wait within this time, and so in a random order. */
const AIMED_FROM_MS_MAX = 2000;
/** The chance that a kind that is off strikes at a rare mechanism. Many clusters allow no move. */
const [AIMED_SHARE, AIMED_MOVES_SHARE] = [0.1, 0.2];
const SITE_MOVES: readonly FaultName[] = ['site-add', 'site-leave', 'site-loss'];
/** About so many kinds of fault are on in a seed. */
const KINDS_ON = [2, 3, 4, 4, 5, 6, 8, 12];

/** Returns the probability `full` in half of the seeds, and 0 in the others. */
export const fullOrNone = (random: Random, full: number): number =>
  random.fraction() < 0.5 ? full : 0;

/** Returns about half of `kinds`, and at least one. */
export const someOf = <Kind>(random: Random, kinds: readonly Kind[]): readonly Kind[] => {
  const on = new Set([...new Set(kinds)].filter(() => random.fraction() < 0.5));
  on.add(pick(random, kinds));
  return kinds.filter((kind) => on.has(kind));
};

/** A seed lowers none of the limits that split or batch work, or this share of them. */
const LOWERED_SHARES = [0, 0.25, 0.5, 0.5, 0.9];

/** Returns the value to which a seed lowers a limit, if any. Limits draw from separate streams. */
export const loweredOf = (
  seed: number,
  name: string,
  values: readonly number[],
): number | undefined => {
  const share = pick(randomStream(seed, 'knobs'), LOWERED_SHARES);
  const random = randomStream(seed, `knob ${name}`);
  return random.fraction() < share ? pick(random, values) : undefined;
};

export const knobsOf = (seed: number): Readonly<Record<string, number>> =>
  Object.fromEntries(
    allKnobs().flatMap(({ name, lowered }) => {
      const value = loweredOf(seed, name, lowered);
      return value === undefined ? [] : [[name, value]];
    }),
  );

/** Each kind has a random stream of its own, so that a new kind moves no strike of another. */
export const strikesOf = (
  seed: number,
  possible: readonly FaultName[],
  always: readonly FaultName[],
): readonly Strike[] => {
  const share = pick(randomStream(seed, 'kinds of fault'), KINDS_ON) / possible.length;
  return possible
    .flatMap((kind) => {
      const random = randomStream(seed, `fault ${kind}`);
      // Faults that few seeds can have, or that only help other faults to hit, are on more often.
      const isAimed = kind in SITE_FAULTS || kind in STRONG_FAULTS || kind === 'slow-turns';
      const isOn = random.fraction() < Math.max(share, isAimed ? 0.5 : 0);
      return isOn || always.includes(kind) ? atFullRate(kind, random) : [];
    })
    .toSorted((a, b) => a.atMs - b.atMs)
    .map((strike, index) => ({ index, ...strike }));
};

/**
 * Adds strikes that wait for a mechanism, since one at a random time rarely meets it. Each kind that
 * is on strikes once at rebalancing, and once at each `rare` mechanism. Few seeds have those, so a
 * few other kinds strike at them too. `rare` lists replication between sites last.
 */
export const withAimedStrikes = (
  seed: number,
  strikes: readonly Strike[],
  possible: readonly FaultName[],
  rare: readonly Mechanism[],
): readonly Strike[] => {
  const on = new Set(strikes.map(({ kind }) => kind));
  const aimed = possible.flatMap((kind) =>
    (['rebalancing', ...rare] as const).flatMap((aimedAt) => {
      const random = randomStream(seed, `fault ${kind} at ${aimedAt}`);
      const share = kind in MOVES || kind in SITE_FAULTS ? AIMED_MOVES_SHARE : AIMED_SHARE;
      if (!on.has(kind) && !(rare.includes(aimedAt) && random.fraction() < share)) return [];
      return [{ aimedAt, ...strikeAt(kind, random.fraction() * AIMED_FROM_MS_MAX, random) }];
    }),
  );
  // A run adds or gives up a site only once, so an earlier strike would leave none for `rare[0]`.
  const savesSites = rare.length > 1 && randomStream(seed, 'saves sites').fraction() < 0.75;
  const isKept = ({ kind, aimedAt }: Omit<Strike, 'index'>): boolean =>
    !savesSites || !SITE_MOVES.includes(kind) || aimedAt === rare[0];
  return [...strikes, ...aimed].filter(isKept).map((strike, index) => ({ ...strike, index }));
};

const strikeAt = (kind: FaultName, atMs: number, random: Random): Omit<Strike, 'index'> => {
  const [where, other] = [random.fraction(), random.fraction()];
  return { kind, atMs, where, other, size: random.fraction(), chance: random.fraction() };
};

const atFullRate = (kind: FaultName, random: Random): readonly Omit<Strike, 'index'>[] => {
  const pauseMs = (): number =>
    (-1000 * Math.log(1 - random.fraction())) / FAULTS[kind].perSecondMax;
  const strikes: Omit<Strike, 'index'>[] = [];
  for (let atMs = pauseMs() % FIRST_STRIKE_MS_MAX; atMs < FAULTS_MS; atMs += pauseMs()) {
    strikes.push(strikeAt(kind, atMs, random));
  }
  return strikes;
};

/** Loss, duplication and reordering of frames are each on in this `share` of the seeds. */
export const networkOf = (seed: number, share: number): NetworkFaults => {
  const random = randomStream(seed, 'network faults');
  const chance = (full: number): number => (random.fraction() < share ? full : 0);
  const delayMs = [0.1, pick(random, [1, 1, 40])] as const;
  return { delayMs, loss: chance(0.05), duplication: chance(0.1), reordering: chance(0.2) };
};
