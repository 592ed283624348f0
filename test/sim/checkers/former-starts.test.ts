/** After a power loss, a peer keeps its link to the node's former start until it admits the new one. */
import * as assert from 'node:assert/strict';
import { watchOwnersInReach } from '../../../src/sim/checkers/round-reads.ts';
import { SoundLinks } from '../../../src/sim/checkers/sound-links.ts';
import { suite } from '../../suite.ts';
import { until } from '../cluster.ts';
import { requestOf, send, typed } from '../typed-cluster.ts';

const checkers = suite('checkers and links to a former start');

const restart = (world, host, peer) => {
  world.crash(host, 'power-loss');
  world.start(host);
  until(world, 'the greeting', () => host.node.startOfPeer(peer.id) !== undefined, 1000, 1);
  world.clock.advance(10);
  assert.notEqual(peer.node.startOfPeer(host.id), host.node.startId);
};

checkers('pub/sub is promised over a link only once it leads to the running start', () => {
  const { world } = typed();
  const [peer, host] = world.hosts;
  const links = new SoundLinks(world);
  // A paused peer sends nothing on the dead link, so no lost frame reveals it to the checker.
  world.network.troubled = () => undefined;
  const isSound = () => links.isSound(host, peer, world.clock.nowMs);
  world.crash(host);
  world.start(host);
  until(world, 'the checker has seen a link', isSound);
  restart(world, host, peer);
  assert.equal(isSound(), false);
  until(world, 'the new link counts', isSound, 5000);
  assert.equal(peer.node.startOfPeer(host.id), host.node.startId);
});

checkers('an operation waits for such an owner until it is down', () => {
  const { world, first, second } = typed();
  const [applier, owner] = [world.hosts[first], world.hosts[second]];
  world.crash(world.hosts[3 - first - second]);
  world.clock.advance(5000);
  restart(world, owner, applier);
  const inReachOf = watchOwnersInReach(world, 'k');
  assert.ok(inReachOf(applier.id).includes(owner.id));
  const sent = send(world, first, requestOf('incr', { w: 1 }));
  until(world, 'the answer', () => sent.reply !== undefined, 5000, 1);
  assert.equal(sent.reply.type, 'operated');
  assert.deepEqual(inReachOf(applier.id), [applier.id]);
});

checkers.run();
