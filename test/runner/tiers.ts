/** What the gate of CI leaves to the full run. Outside the gate, every test runs in full. */

/** `.ci/run` sets this. Some files then try fewer mixes. */
export const IS_GATE: boolean = process.env['TEST_TIER'] === 'gate';

/** `.ci/run full` sets this. Property checks then get a fresh seed. */
export const IS_FULL_RUN: boolean = process.env['TEST_TIER'] === 'full';

/** Slow tests that few changes affect. */
export const FULL_ONLY: readonly string[] = [
  'bench/bulk',
  'bench/micro',
  'bench/move-figures',
  'bench/paper',
  'bench/peers',
  'bench/soak',
  'bench/tail',
  'contributing',
  'endurance/heal',
  'interop/pm2',
  'sim/heavy-requests',
];
