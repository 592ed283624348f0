/** Which nodes a simulated client sends its requests to. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { Tries } from '../../src/sim/runner/tries.ts';
import { World } from '../../src/sim/world/world.ts';
import { suite } from '../suite.ts';

const clients = suite('simulated clients');

for (const [state, isRunning, isDeclaredGone, expected] of [
  ['is down', false, false, 'n1'],
  ['was declared gone but still runs', true, true, 'n1'],
  ['was declared gone and has stopped', false, true, 'n2'],
]) {
  clients(`if n1 ${state}, a client that prefers it asks ${expected}`, () => {
    const world = new World({ seed: 1, nodes: 3, founders: 3, digest: nodeDigest });
    for (const host of world.hosts.slice(isRunning ? 0 : 1)) world.start(host);
    if (isDeclaredGone) world.givenUpForGood.add(world.hosts[0].id);
    let asked;
    new Tries({ world, random: world.random('client'), count: () => undefined }).begin({
      plan: { via: [0, 0, 0, 0], deaf: [], twice: 'no' },
      from: 0,
      build: () => ({ type: 'get', key: keyOfText('k'), timeoutMs: 1000 }),
      done: (_reply, host) => (asked = host.id),
    });
    world.clock.advance(10_000);
    assert.equal(asked, expected);
  });
}

clients.run();
