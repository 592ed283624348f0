/** The list of planted bugs covers the invariants. Only `npm run mutants` runs them. */
import * as assert from 'node:assert/strict';
import { INVARIANTS } from '../../src/sim/runtime/invariants.ts';
import { checkWishes } from '../../src/sim/world/scenario.ts';
import { suite } from '../suite.ts';
import { SEED_MUTANTS } from './seed-mutants.ts';
import { STORY_MUTANTS } from './story-mutants.ts';
import { checkChanges } from './trials.ts';

const mutants = suite('the planted bugs');

mutants('every invariant has one, and none names an invariant that does not exist', () => {
  const named = new Set([...SEED_MUTANTS, ...STORY_MUTANTS].flatMap((it) => it.invariant ?? []));
  assert.deepEqual([...named].sort(), Object.keys(INVARIANTS).sort());
});

mutants('each has a name of its own, and options that the simulator takes', () => {
  assert.equal(new Set(SEED_MUTANTS.map(({ name }) => name)).size, SEED_MUTANTS.length);
  for (const { options } of SEED_MUTANTS) checkWishes(options);
});

mutants('each can still be planted', () => {
  for (const mutant of [...SEED_MUTANTS, ...STORY_MUTANTS]) checkChanges(mutant);
});

mutants.run();
