/** The lines that `coterie story` prints for the steps of a request. */
import * as assert from 'node:assert/strict';
import { stepText } from '../../../src/cli/admin/story-text.ts';
import type { InspectionRecord } from '../../../src/inspector/data/records.ts';
import { suite } from '../../suite.ts';

const steps = suite('the steps of a story');

const textOf = (step) => stepText({ actor: 'operation 1', ...step } as InspectionRecord);

steps('show the outcome operated as done, but leave a key of that name alone', () => {
  const facts = { outcome: 'operated', key: 'operated' };
  assert.equal(textOf({ type: 'did', what: 'reply', facts }), 'replying outcome=done key=operated');
  assert.equal(textOf({ type: 'sent', what: 'operated', peer: 'n1' }), 'sent the result to n1');
  assert.equal(
    textOf({ type: 'heard', what: 'operated', peer: 'n2' }),
    'received the result from n2',
  );
});

steps.run();
