/** Seeded chance for benchmarks, so that a run can be repeated, and YCSB's ways to choose a key. */

/** Numbers in [0, 1). */
export type Chance = () => number;

/** mulberry32: 32 bits of state, plenty for choosing keys. */
export const seeded = (seed: number): Chance => {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
};

export type KeyChoice = 'uniform' | 'zipfian' | 'latest';

/** Chooses among a number of keys that may grow. */
export type Chooser = (keys: number) => number;

/** YCSB's constant: 0 is uniform, 1 cannot be computed this way. */
const THETA = 0.99;

/**
 * YCSB's "zipfian" ranks so many items, however few keys there are, and scatters them over the keys.
 * So the most popular key gets 3.8 % of the requests, and all keys get some.
 */
const RANKS = 1e10;
/** Their zeta, the sum of 1 / rank ** THETA, which would take minutes to add up. */
const ZETA_OF_RANKS = 26.469028;

export const chooserOf = (choice: KeyChoice, chance: Chance): Chooser => {
  if (choice === 'uniform') return (keys) => Math.floor(chance() * keys);
  if (choice === 'zipfian')
    return (keys) => scrambled(rankOf(chance(), RANKS, ZETA_OF_RANKS)) % keys;
  let counted = 0;
  let zeta = 0;
  return (keys) => {
    for (; counted < keys; counted++) zeta += 1 / (counted + 1) ** THETA;
    return keys - 1 - rankOf(chance(), keys, zeta);
  };
};

/** Rank 0 is the most popular (Gray et al., "Quickly generating billion-record databases", § 3.2). */
const rankOf = (fraction: number, ranks: number, zeta: number): number => {
  const zeta2 = 1 + 0.5 ** THETA;
  if (fraction * zeta < 1) return 0;
  if (fraction * zeta < zeta2) return Math.min(1, ranks - 1);
  const eta = (1 - (2 / ranks) ** (1 - THETA)) / (1 - zeta2 / zeta);
  return Math.min(ranks - 1, Math.floor(ranks * (eta * fraction - eta + 1) ** (1 / (1 - THETA))));
};

/** FNV-1a over the five bytes of a rank. */
const scrambled = (rank: number): number => {
  let hash = 0x811c9dc5;
  for (let unit = 1; unit < RANKS; unit *= 256) {
    hash = Math.imul(hash ^ ((rank / unit) & 0xff), 0x01000193);
  }
  return hash >>> 0;
};

/** The pause before the next arrival of a Poisson process, in units of the mean pause. */
export const exponential = (chance: Chance): number => -Math.log(1 - chance());
