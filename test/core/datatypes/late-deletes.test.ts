/** The stored time of the last delete, as older releases write it back (RULES T12). */
import * as assert from 'node:assert/strict';
import { decodeState, encodeState } from '../../../src/core/datatypes/state-bytes.ts';
import { mergeStates } from '../../../src/core/datatypes/state-merge.ts';
import { EMPTY_STATE, NO_STAMP } from '../../../src/core/datatypes/state.ts';
import { suite } from '../../suite.ts';

const times = suite('the delete time of a state');
const RESERVED = '64656c6574656421';
const TIME = 1_800_000_000_000;

times('an older release may list its entry first, and name it in an expiry', () => {
  const writer = ['0'.repeat(16), { seq: 3, mark: '' }];
  const expiries = [{ writer: RESERVED, seq: 0, at: TIME + 1, over: NO_STAMP }];
  const writers = new Map([[RESERVED, { seq: TIME, mark: '' }], writer]);
  const state = decodeState(encodeState({ ...EMPTY_STATE, writers, expiries }));
  assert.deepEqual([[...state.writers], state.deleteTime], [[writer], TIME]);
  assert.deepEqual(decodeState(encodeState(state)), state);
  assert.deepEqual(state.expiries, expiries);
});

times('a merge keeps the later time, in either order', () => {
  const [a, b] = [TIME, TIME + 1].map((deleteTime) => ({ ...EMPTY_STATE, deleteTime }));
  assert.equal(mergeStates(a, b).deleteTime, TIME + 1);
  assert.equal(mergeStates(b, a).deleteTime, TIME + 1);
});

times.run();
