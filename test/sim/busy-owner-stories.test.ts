/** An owner whose own clients fill its throttle still serves other nodes (RULES A27). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { suite } from '../suite.ts';
import { lastOf, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('a busy owner');

stories('it refuses a new operation, and takes one that is short of time', () => {
  const { world, first, second } = typed();
  const { id, node } = world.hosts[first];
  for (const { disk } of world.hosts) disk.faults.commitMs = [150, 150];
  const keys = Array.from({ length: 1500 }, (_, at) => keyOfText(`k${at}`));
  for (const key of keys.filter((each) => node.ringView.ownersOf(each)[0] === id))
    send(world, first, requestOf('incr', { key, timeoutMs: 5000 }));
  world.clock.advance(10);
  const sent = [5000, 3000].map((timeoutMs) =>
    send(world, second, requestOf('incr', { timeoutMs })),
  );
  world.clock.advance(1000);
  assert.deepEqual(
    sent.map(({ reply }) => lastOf(reply)),
    ['OVERLOADED', 1],
  );
});

stories.run();
