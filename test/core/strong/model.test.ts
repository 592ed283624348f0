/** Searches the model of strong keys. `STRONG_MODEL=large` adds scenarios, and prints their sizes. */
import * as assert from 'node:assert/strict';
import { suite } from '../../suite.ts';
import { explore } from './explorer.ts';
import { LARGE, SMALL } from './model-scenarios.ts';
import { modelOf } from './model.ts';

const test = suite('the model of strong keys');
const isLarge = process.env['STRONG_MODEL'] === 'large';

test('the explorer visits each state once, and gives a shortest counterexample', () => {
  const grid = {
    initial: [{ at: 0 }, { at: 0 }],
    steps: (axes) =>
      axes.map(({ at }, axis) => ['xy'[axis], axes.with(axis, { at: (at + 1) % 200 })]),
    violationIn: () => undefined,
  };
  assert.deepEqual(explore(grid), { states: 40_000 });
  const violationIn = ([x, y]) => (x.at === 2 && y.at === 1 ? 'found' : undefined);
  assert.equal(explore({ ...grid, violationIn }).counterexample, 'x\nx\ny\nfound');
});

for (const [name, scenario] of Object.entries(isLarge ? { ...SMALL, ...LARGE } : SMALL)) {
  test(`every history is linearizable with ${name}`, () => {
    const model = modelOf(scenario);
    const unanswered = new Set(
      scenario.clients.flatMap((operations, client) =>
        operations.map((_, at) => `${client + 1}.${at + 1}`),
      ),
    );
    for (const begun in model.initial.history) unanswered.delete(begun);
    let lastEpoch = 0;
    const violationIn = (state) => {
      for (const id of unanswered) if (state.history[id]?.result) unanswered.delete(id);
      for (const { disk } of Object.values(state.nodes))
        lastEpoch = Math.max(lastEpoch, disk.votes?.epoch ?? 0);
      return model.violationIn(state);
    };
    const { states, counterexample } = explore({ ...model, violationIn });
    if (isLarge) process.stdout.write(`${states} states: ${name}\n`);
    assert.equal(counterexample, undefined, counterexample);
    // A model that gets stuck has no violation either.
    assert.deepEqual([...unanswered], []);
    assert.ok(lastEpoch >= scenario.rings.length);
  });

  for (const broken of scenario.catches ?? []) {
    test(`${broken}: there is a counterexample with ${name}`, () => {
      assert.match(
        explore(modelOf({ ...scenario, broken })).counterexample ?? 'none',
        /not linearizable/,
      );
    });
  }
}

test.run();
