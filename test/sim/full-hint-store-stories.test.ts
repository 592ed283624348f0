/** A partition changes owners while the hint store of a fallback is full (RULES C8). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { withKnobs } from '../../src/core/base/knobs.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { suite } from '../suite.ts';
import { cluster, codeOf, until } from './cluster.ts';

const stories = suite('rebalancing with a full hint store');

const KEYS = Array.from({ length: 500 }, (_, i) => keyOfText(`k${i}`));
const ownersOf = (world, key) => world.hosts[0].node.ringView.ownersOf(key);

const lowerNToTwo = (world) => {
  world.hosts[0].node.changeMembership({ type: 'set-n', n: 2 });
  world.clock.advance(30_000);
};

/** `action` is 'cut' or 'mend'. */
const link = (world, action, one, other) => {
  const [from, to] = [one, other].map(({ address }) => address.slice('ws://'.length));
  world.network[action](from, to);
  world.network[action](to, from);
};

/** Disconnects n2 from n4 and n1, with a hint for each whose key only the other still owns. */
const withStaleHints = () => {
  const future = cluster(4).world;
  lowerNToTwo(future);
  const c = cluster(4, 1, { replica: { ...DEFAULT_CONFIG.replica, hintsMax: 2 } });
  const { world } = c;
  const [n1, n2, n3, n4] = world.hosts;
  const keys = [n4, n1].map((former) => {
    const key = KEYS.find(
      (each) =>
        !ownersOf(world, each).includes(n2.id) &&
        ownersOf(future, each).every((id) => id !== former.id && id !== n2.id),
    );
    for (const host of [n2, n3]) link(world, 'cut', host, former);
    world.clock.advance(10_000);
    assert.equal(codeOf(c.put(2, 'v', { key })), 'applied');
    assert.deepEqual(n2.node.hintTargetsOf(key), [former.id]);
    link(world, 'mend', n3, former);
    return key;
  });
  lowerNToTwo(world);
  return { world, keys };
};

stories('hints for two former owners do not stall the transfer', () => {
  withKnobs({ 'transfer.hintedRows': 0 }, () => {
    const { world, keys } = withStaleHints();
    const { node } = world.hosts[1];
    world.network.heal();
    until(world, 'the hints drain', () => node.hintGauges().length === 0);
    until(world, 'the transfer ends', () => keys.every((key) => node.recordOf(key) === undefined));
    for (const key of keys) {
      for (const id of ownersOf(world, key)) assert.ok(world.hostOf(id).node.recordOf(key));
    }
  });
});

stories(
  'the one hint that fits goes to a reachable owner, and the fallback keeps the record',
  () => {
    const { world, keys } = withStaleHints();
    const [n1, n2, n3, n4] = world.hosts;
    assert.deepEqual(ownersOf(world, keys[0]), [n1.id, n3.id]);
    link(world, 'mend', n2, n4);
    until(world, 'the hint is delivered', () => n2.node.hintTargetsOf(keys[0]).length === 0);
    world.clock.advance(20_000);
    assert.ok(n2.node.recordOf(keys[0]));
  },
);

stories.run();
