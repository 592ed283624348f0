/** What the gate of CI leaves to the full run. Outside the gate, every test runs in full. */

/** `.ci/run` sets this. Some files then try fewer releases or mixes. */
export const IS_GATE: boolean = process.env['TEST_TIER'] === 'gate';

/** The slow tests of benchmarks and of pm2, and the clusters that have nodes of older releases. */
export const FULL_ONLY: readonly string[] = [
  'bench/bulk',
  'bench/micro',
  'bench/move-figures',
  'bench/paper',
  'bench/peers',
  'bench/tail',
  'interop/pm2',
  'upgrade/aside',
  'upgrade/catch-up',
  'upgrade/gone',
  'upgrade/upgrade',
  'upgrade/writers',
];
