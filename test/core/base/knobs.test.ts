import * as assert from 'node:assert/strict';
import { knob, withKnobs } from '../../../src/core/base/knobs.ts';
import { suite } from '../../suite.ts';

const test = suite('knobs');
const ROWS = knob('test.rows', 100, [1, 2]);

test('a knob is lowered only while the task runs, even if that throws', () => {
  assert.equal(
    withKnobs({ 'test.rows': 2 }, () => ROWS.value),
    2,
  );
  assert.throws(() => withKnobs({ 'test.rows': 1 }, () => assert.fail('broken')), /broken/);
  assert.equal(ROWS.value, 100);
});

test('a name that is unknown or taken is refused, and changes nothing', () => {
  assert.throws(() => withKnobs({ 'test.rows': 1, rows: 1 }, () => {}), /no knob is called rows/);
  assert.throws(() => knob('test.rows', 5, [1]), /two knobs/);
  assert.equal(ROWS.value, 100);
});

test.run();
