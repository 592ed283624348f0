/** What capabilities export reaches the node: messages, commands, status, metrics and events. */
import * as assert from 'node:assert/strict';
import { CapabilitySet } from '../../../../src/node/runtime/capability/capability-set.ts';
import { handling } from '../../../../src/node/runtime/capability/capability.ts';
import { suite } from '../../../suite.ts';

const capabilities = suite('the capabilities of a node');

const setOf = (...members) => {
  const set = new CapabilitySet();
  for (const member of members) set.add(member);
  return set;
};

capabilities('all that handle a message or an event get it, in the order they were added', () => {
  const log = [];
  const member = (name) => ({
    messages: handling(['delivered', 'pong'], (from, { type }) =>
      log.push(`${name} ${type} ${from}`),
    ),
    on: { peerLost: (node) => log.push(`${name} lost ${node}`) },
  });
  const set = setOf(member('first'), {}, member('second'));
  for (const type of ['delivered', 'ping']) {
    for (const handle of set.handlersOf(type)) handle('n2', { type });
  }
  set.events.peerLost('n3');
  set.events.ringChanged();
  assert.deepEqual(log, [
    'first delivered n2',
    'second delivered n2',
    'first lost n3',
    'second lost n3',
  ]);
});

capabilities('status, notes, metrics and the inputs of actors are joined', () => {
  const set = setOf(
    {
      status: () => ({ clients: 2 }),
      notes: () => ({ overloaded: ['a', false], 'disk-low': false }),
      actors: { scrub: 1 },
    },
    {
      status: () => ({ buffered: 3 }),
      notes: () => ({ overloaded: 'b' }),
      metrics: () => ['m'],
      actors: { reap: 2 },
    },
  );
  assert.deepEqual(set.status(), {
    clients: 2,
    buffered: 3,
    notes: ['a', 'b'],
    notesByCode: { overloaded: ['a', 'b'] },
  });
  assert.deepEqual(set.metrics(), ['m']);
  assert.deepEqual(set.actorInputs, { scrub: 1, reap: 2 });
});

capabilities('a command cannot take the name of another', () => {
  const member = { commands: { 'ring.show': () => undefined } };
  assert.throws(() => setOf(member, member), /two commands are named ring\.show/);
});

capabilities('a node has drained only when each of them has, one after the other', () => {
  const waiting = [];
  const member = { drain: (done) => waiting.push(done) };
  let isDrained = false;
  setOf(member, {}, member).drain(() => (isDrained = true));
  for (let finished = 0; finished < 2; finished++) {
    assert.deepEqual([waiting.length, isDrained], [1, false]);
    waiting.pop()();
  }
  assert.ok(isDrained);
});

capabilities.run();
