/** A fixed batch of simulated clusters under faults; and that a seed is one story. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { COMMANDS } from '../../src/core/datatypes/commands/table.ts';
import { NO_LIMITS } from '../../src/core/datatypes/limits.ts';
import { applyOperations } from '../../src/core/datatypes/operation.ts';
import { isError } from '../../src/core/datatypes/results.ts';
import { EMPTY_STATE } from '../../src/core/datatypes/state.ts';
import { FAULT_NAMES } from '../../src/sim/world/faults.ts';
import { PATHS } from '../../src/sim/checkers/paths.ts';
import { runSeed } from '../../src/sim/runner/run.ts';
import { lineOf } from '../../src/sim/runner/table-commands.ts';
import { commandIn } from '../../src/sim/runner/typed-requests.ts';
import { randomStream } from '../../src/sim/runtime/random.ts';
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

/** Each seed has few kinds of fault and of key, so the batch goes on with those that are missed. */
const mayVisit = (seed, missed) => {
  const { side, strikes } = scenarioOf(seed, {});
  const paths = missed.filter((path) => !FAULT_NAMES.includes(path));
  const isWanted = (path) => path.includes('strong') === (side === 'strong');
  return strikes.some(({ kind }) => missed.includes(kind)) || paths.some(isWanted);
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

swarm('clients can draw every command of the table, with arguments that it accepts', () => {
  const random = randomStream(1, 'arguments');
  const write = { nowMs: 0, id: '00', writer: '00', mark: '00', limits: NO_LIMITS };
  const scripts = { check: () => undefined, run: () => null };
  const refused = [...COMMANDS.keys()].filter((name) => {
    const operation = { commands: [commandIn(lineOf(name, random, 5000))], stopsAtError: true };
    const environment = { key: 'key', random, scripts };
    return isError(applyOperations(EMPTY_STATE, [operation], write, environment).results[0][0]);
  });
  assert.deepEqual(refused, []);
});

swarm.run();
