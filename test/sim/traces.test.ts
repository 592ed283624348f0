/** What the inspector records of every kind of call in the comparison's table. */
import * as assert from 'node:assert/strict';
import { stepsOf } from '../../src/inspector/data/steps.ts';
import { RunRecorder } from '../../src/inspector/recorder/recording.ts';
import { suite } from '../suite.ts';
import { runSituation } from './comparison/driver.ts';
import { KINDS } from './comparison/kinds.ts';
import { SITUATIONS } from './comparison/situations.ts';

const traces = suite('traces of every kind of call');

/** Makes each call once, and returns the steps of every request. */
const stepsIn = async (name) => {
  const recorder = new RunRecorder();
  const { machines, ...situation } = SITUATIONS[name];
  const once = Object.entries(KINDS).map(([kind, it]) => [kind, { ...it, startsMs: [0] }]);
  const kinds = Object.fromEntries(once);
  await runSituation({ ...situation, kinds, machines: { ...machines, watch: recorder.watch } }, 1);
  const { title, nodes, records } = recorder.recording({ seed: 1, transcript: [] });
  assert.doesNotMatch(title, /left out/);
  const requests = Map.groupBy(records, ({ cause }) => cause);
  requests.delete(undefined);
  // The run ends while the last requests still await late answers.
  const untilMs = records.at(-1).atMs - 1000;
  const over = requests.values().filter((own) => own[0].atMs < untilMs);
  return over.flatMap((own) => stepsOf(own, nodes)).toArray();
};

const labelsOf = (steps, wanted) =>
  new Set(steps.filter(({ certainty }) => certainty === wanted).map(({ what }) => what));

for (const situation of ['healthy', 'five nodes', 'two sites, scope all']) {
  traces(`${situation}: no message is lost`, async () => {
    const steps = await stepsIn(situation);
    assert.deepEqual(labelsOf(steps, 'lost'), new Set());
    const paired = labelsOf(steps, 'known');
    for (const type of ['written', 'answer', 'copies', 'operated', 'strong.accepted'])
      assert.ok(paired.has(type), type);
  });
}

traces('a broken link loses messages', async () => {
  assert.ok(labelsOf(await stepsIn('a broken link at another node'), 'lost').size > 0);
});

traces.run();
