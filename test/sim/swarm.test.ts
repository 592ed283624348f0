/** A fixed batch of simulated clusters under faults; and that a seed is one story. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { FAULT_NAMES } from '../../src/sim/world/faults.ts';
import { PATHS } from '../../src/sim/checkers/paths.ts';
import { hasRows } from '../../src/sim/runner/row-workload.ts';
import { runSeed } from '../../src/sim/runner/run.ts';
import { hasStrongKeys } from '../../src/sim/runner/strong-workload.ts';
import { hasTypedKeys } from '../../src/sim/runner/typed-workload.ts';
import { scenarioOf } from '../../src/sim/world/scenario.ts';
import { suite } from '../suite.ts';

const swarm = suite('the simulator');

const FIRST_SEED = 1;
const BATCH = 13;
const LAST_SEED = 80;
/** Too rare for a batch this small; fresh seeds of every change visit them. */
const RARE: readonly string[] = [
  'old retry',
  'the dead are removed',
  'disk-wipe',
  'old-backup',
  'clock refused',
  'expired value forgotten',
  'strong row reaped',
  'prefix made strong',
  'segments not at their source',
];

/** Few seeds have strong or typed keys, so the batch goes on with those while paths are missed. */
const mayVisit = (seed, missed) => {
  const scenario = scenarioOf(seed, {});
  if (hasStrongKeys(scenario)) return missed.some((path) => path.includes('strong'));
  const isTyped = !hasRows(scenario) && hasTypedKeys(scenario);
  return isTyped && missed.some((path) => !path.includes('strong'));
};

swarm('a batch of clusters under faults keeps every promise and visits every path', () => {
  let missed = [...PATHS, ...FAULT_NAMES].filter((path) => !RARE.includes(path));
  for (let seed = FIRST_SEED; seed <= LAST_SEED; seed++) {
    if (seed >= FIRST_SEED + BATCH && !mayVisit(seed, missed)) continue;
    const { broken, counters } = runSeed({ seed, digest: nodeDigest });
    assert.equal(broken, undefined, `coterie simulate --seed ${seed}: ${broken?.message}`);
    missed = missed.filter((path) => counters.get(path) === 0);
  }
  assert.deepEqual(missed, [], 'never visited');
});

for (const [seed, n] of [1, 2, 4, 5].entries()) {
  swarm(`so does one with N = ${n}, and operators who change it`, () => {
    const { broken, counters } = runSeed({ seed, n, digest: nodeDigest, operations: 240 });
    assert.equal(broken, undefined, `coterie simulate --seed ${seed} --n ${n}: ${broken?.message}`);
    assert.ok(counters.get('applied')! > 0);
  });
}

swarm('the same seed tells the same story, another seed another', () => {
  const small = { digest: nodeDigest, operations: 60 };
  const once = runSeed({ seed: 7, ...small }).transcript;
  assert.ok(once.length > 100);
  assert.deepEqual(runSeed({ seed: 7, ...small }).transcript, once);
  assert.notDeepEqual(runSeed({ seed: 8, ...small }).transcript, once);
});

swarm('coordinators tell the same story in the light host as in stock actors of XState', () => {
  // A clock that drifts shortens and lengthens only what is timed anew.
  const faults = [...FAULT_NAMES.filter((name) => name !== 'clock-drift'), 'network' as const];
  for (const seed of [1, 2]) {
    const [light, stock] = (['light', 'stock'] as const).map(
      (actorHost) =>
        runSeed({ seed, digest: nodeDigest, actorHost, faults, operations: 160 }).transcript,
    );
    assert.deepEqual(light, stock, `seed ${seed}`);
  }
});

swarm('without faults every operation is applied, if its condition lets it', () => {
  const { counters, broken } = runSeed({ seed: 11, digest: nodeDigest, faults: 'none' });
  assert.equal(broken, undefined, broken?.message);
  assert.equal(counters.get('unknown') ?? 0, 0);
  assert.ok((counters.get('refused') ?? 0) <= counters.get('condition not met')!);
});

swarm.run();
