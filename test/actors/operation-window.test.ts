import * as assert from 'node:assert/strict';
import { createActor } from 'xstate';
import { operationMachine } from '../../actors/operation.ts';
import { suite } from '../suite.ts';

const test = suite('the first window of an operation');

test('a long transaction gets more time to begin, and a full batch does not', () => {
  const windows = [];
  const ports = { submit: ({ windowMs }) => windows.push(windowMs) };
  for (const length of [1000, 4000]) {
    const commands = Array.from({ length }, () => ({ name: 'lpop', args: [] }));
    const input = { operation: { commands }, timeoutMs: 5000, route: { node: 'n2' }, ports };
    createActor(operationMachine, { input }).start().stop();
  }
  assert.deepEqual(windows, [1000, 3000]);
});

test.run();
