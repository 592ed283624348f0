/**
 * A get can wait in line while its key loses an owner. Its R is then capped by the owners that its
 * coordinator sees when the read begins (RULES C2), so an answer of all of them is not degraded.
 */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../../src/core/base/ids.ts';
import { DegradedReads } from '../../../src/sim/checkers/degraded-reads.ts';
import { suite } from '../../suite.ts';
import { clusterOf, until } from '../cluster.ts';

const checker = suite('the checker of degraded reads');
const key = keyOfText('k');
const getOf = () => ({ type: 'get', key, strict: false, degraded: 'one-owner', timeoutMs: 5000 });
const ownersAt = ({ node }) => node.ringView.ownersOf(key).length;

/** Three nodes with R = 3. The checker hears each event as `shown` returns it. */
const checked = (shown = (event) => event) => {
  const config = { defaultR: 3, defaultW: 1, coordinatorsMax: 8 };
  const { world, put, ask } = clusterOf({ seed: 1, nodes: 3, config, waitsInLine: true });
  put(0, 'kept', { w: 3 }, 100);
  const reads = new DegradedReads(config.defaultR);
  const complaints = [];
  world.observe((event, atMs) => {
    try {
      reads.hear(shown(event), atMs);
    } catch (error) {
      complaints.push(error.message);
    }
  });
  const [first, second, leaver] = world.hosts;
  /** Waits until one of the nodes that stay has dropped the leaver, and returns the other. */
  const leave = () => {
    assert.equal(first.node.changeMembership({ type: 'leave', node: leaver.id }), undefined);
    const isDropped = () => ownersAt(first) === 2 || ownersAt(second) === 2;
    until(world, 'the key has two owners', isDropped, 60_000, 1);
    return ownersAt(first) === 2 ? second : first;
  };
  return { world, ask, leave, complaints };
};

checker('a get that waits while an owner leaves needs only the owners that stay', () => {
  const { world, leave, complaints } = checked();
  world.network.faults.delayMs = [10, 10];
  const via = leave();
  const replies = [];
  for (let at = 0; at < 8; at++) world.ask(via, getOf(), (reply) => replies.push(reply));
  world.clock.advance(1);
  assert.equal(ownersAt(via), 3, 'the gets arrive before the new ring');
  world.clock.advance(1000);
  // One key gets half of the coordinators, so four gets began with three owners and four waited.
  assert.deepEqual(
    replies.map(({ values, degraded }) => [Buffer.concat(values).toString(), degraded === true]),
    Array.from({ length: 8 }, (_, at) => ['kept', at < 4]),
  );
  assert.deepEqual(complaints, []);
});

checker('an answer without a mark still needs every owner that stays', () => {
  const unmarked = (event) =>
    event.type === 'answered'
      ? { ...event, reply: { ...event.reply, degraded: undefined } }
      : event;
  const { world, ask, leave, complaints } = checked(unmarked);
  leave();
  world.clock.advance(1000);
  world.crash(world.hosts[1]);
  world.clock.advance(3000);
  assert.equal(ask(0, getOf(), 1000).degraded, true);
  assert.equal(complaints.length, 1);
  assert.match(complaints[0], /n1 heard only the owners \[n1\] of r=2/);
});

checker.run();
