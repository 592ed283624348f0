/** What the scenarios of faults and of overload share. */
import type { Spread } from './figures.ts';
import type { Samples } from './traffic.ts';

export type Scenario = {
  readonly name: string;
  readonly spread: Spread;
  /** Returns the samples of each of its rows. */
  run(seed: number): Promise<ReadonlyMap<string, Samples>>;
};

export const VALUE = 'v'.repeat(100);
