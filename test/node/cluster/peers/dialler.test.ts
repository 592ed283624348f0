/** How often the nodes of a cluster dial one that does not answer. */
import * as assert from 'node:assert/strict';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { Dialler } from '../../../../src/node/cluster/peers/dialler.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { suite } from '../../../suite.ts';

const dialling = suite('the dialler');

const dialsOfAll = (nodes) => {
  const world = new WorldClock();
  let dials = 0;
  const dialler = new Dialler({
    self: 'a',
    clock: new LifeClock(world),
    random: randomStream(1, 'dials'),
    config: DEFAULT_CONFIG,
    isInReach: () => false,
    countInReach: () => nodes,
    hasLinks: () => true,
    dial: (route) => {
      const connection = { number: ++dials };
      world.schedule(() => dialler.closed(route, connection), 1);
      return connection;
    },
  });
  dialler.add('ws://b:1', 'b');
  world.advance(300_000);
  return dials * nodes;
};

dialling('300 nodes together dial a missing one about as often as ten', () => {
  const ratio = dialsOfAll(300) / dialsOfAll(10);
  assert.ok(ratio > 0.5 && ratio < 2, `${ratio}`);
});

dialling.run();
