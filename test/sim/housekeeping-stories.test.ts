/** Housekeeping has an actor of its own. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { World } from '../../src/sim/world/world.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';

const housekeeping = suite('housekeeping');

housekeeping('goes on while the transfer actor is stopped', () => {
  const supervisors = new Map();
  const ignoring = { get: (known, name) => known[name] ?? (() => undefined) };
  const watch = (node) => new Proxy({ supervises: (ref) => supervisors.set(node, ref) }, ignoring);
  const world = new World({ seed: 1, nodes: 2, digest: nodeDigest, watch });
  for (const host of world.hosts) world.start(host);
  world.clock.advance(3000);
  supervisors.get('n1').system.get('transfer').send({ type: 'xstate.stop' });
  assert.equal(supervisors.get('n1').system.get('transfer'), undefined);
  let comparisons = 0;
  world.observe(({ type, from, frame }) => {
    if (type !== 'frame' || from !== 'n1') return;
    comparisons += decodePeerFrame(frame).filter((each) => each.type === 'registers.digest').length;
  });
  world.clock.advance(5000);
  assert.equal(comparisons, 5);
});

housekeeping.run();
