/** What is recorded of one machine, in the order in which it happened. */
import * as assert from 'node:assert/strict';
import { createActor, setup } from 'xstate';
import { translator } from '../../../src/inspector/recorder/translate.ts';
import { suite } from '../../suite.ts';

const translation = suite('the records of one machine');

translation('the first state stands before what its entry action was answered', () => {
  const told: string[] = [];
  const machine = setup({ actions: { ask: () => actor.send({ type: 'answered' }) } }).createMachine(
    {
      initial: 'asking',
      states: { asking: { entry: 'ask', on: { answered: 'done' } }, done: {} },
    },
  );
  const inspect = translator(({ type, what }) => told.push(`${type} ${what}`));
  const actor = createActor(machine, { inspect });
  actor.start();
  assert.deepEqual(told, ['state asking', 'event answered', 'state done']);
});

translation(
  'an event stands after the state in which it was sent, and before what it led to',
  () => {
    const told: string[] = [];
    const machine = setup({
      actions: { ask: () => actor.send({ type: 'answered' }) },
    }).createMachine({
      initial: 'idle',
      states: {
        idle: { on: { wake: 'asking' } },
        asking: { entry: 'ask', on: { answered: 'idle' } },
      },
    });
    const inspect = translator(({ type, what }) => told.push(`${type} ${what}`));
    const actor = createActor(machine, { inspect });
    actor.start();
    for (const turn of ['first', 'second']) {
      told.length = 0;
      actor.send({ type: 'wake' });
      const steps = ['event wake', 'state asking', 'event answered', 'state idle'];
      assert.deepEqual(told, steps, turn);
    }
  },
);

translation.run();
