/** Clusters with more nodes than neighbours: links close when idle, and open when they are needed. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { World } from '../../src/sim/world/world.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { BASELINE } from '../../src/core/ring/features.ts';
import { suite } from '../suite.ts';
import { REAPING, cluster, clusterOf, codeOf, until } from './cluster.ts';

const stories = suite('idle links');

const FEW = { neighbours: 2, linkIdleMs: 1000, exchangeIntervalMs: 600_000 };

/** Eight nodes, each linked to two. */
const quiet = (config = {}) => {
  const c = cluster(8, 1, { ...FEW, ...config });
  c.world.clock.advance(12_000);
  return c;
};

const said = (world, event, from = 0) =>
  world.transcript.slice(from).filter((line) => line.includes(` ${event} `));

const allSee = (world, { id }, health) =>
  world.hosts.every(({ node }) => (node?.ringView.healthOf(id) ?? health) === health);

/** The pairs of nodes between which frames pass in the next five seconds, and the messages. */
const traffic = (world) => {
  const found = { pairs: new Set(), messages: 0 };
  world.observe(({ type, from, to, frame }) => {
    if (type !== 'frame') return;
    found.pairs.add([from, to].sort().join());
    found.messages += decodePeerFrame(frame).length;
  });
  world.clock.advance(5000);
  return { pairs: found.pairs.size, messages: found.messages };
};

stories('an idle node talks to its neighbours alone, and nobody is taken for down', () => {
  const { world } = quiet();
  const few = traffic(world);
  assert.equal(few.pairs, 8);
  assert.deepEqual([said(world, 'peer.down'), said(world, 'peer.unlinked')], [[], []]);
  for (const host of world.hosts) assert.ok(allSee(world, host, 'healthy'));
  const twice = cluster(16, 1, FEW).world;
  twice.clock.advance(12_000);
  assert.ok(traffic(twice).messages / 16 < (1.1 * few.messages) / 8);
});

stories('no request is lost or slowed while its links close and open again', () => {
  const { world, put } = quiet({ linkIdleMs: 100 });
  world.network.faults.delayMs = [5, 15];
  const [before, random] = [world.transcript.length, world.random('pauses')];
  for (let i = 0; i < 100; i++) {
    const all = { key: keyOfText(`k${i}`), w: 3, strict: true };
    assert.equal(codeOf(put(i % 8, 'v', all, 190)), 'applied');
    world.clock.advance(random.integer(300));
  }
  assert.ok(said(world, 'peer.idle', before).length > 100);
  assert.deepEqual(said(world, 'peer.unlinked'), []);
  for (const { node } of world.hosts) assert.equal(node.status().peerMailDropped, 0);
});

for (const [how, withinMs] of [
  ['kill', 100],
  ['power-loss', 4000],
]) {
  stories(`all hear of a ${how} that only neighbours notice, and of the restart`, () => {
    const { world } = quiet();
    const dying = world.hosts[3];
    world.crash(dying, how);
    until(world, 'all see it down', () => allSee(world, dying, 'down'), withinMs);
    world.start(dying);
    until(world, 'all see it healthy', () => allSee(world, dying, 'healthy'), 1000);
  });
}

stories('a node that only one neighbour cannot reach stays healthy for the others', () => {
  const { world } = quiet();
  const [a, b] = world.hosts;
  world.network.cut(a.name, b.name);
  world.clock.advance(10_000);
  const seeing = world.hosts.filter(({ node }) => node.ringView.healthOf(a.id) === 'down');
  assert.deepEqual(
    seeing.map(({ id }) => id),
    [b.id],
  );
});

stories('a peer whose idle link does not open again is down at once', () => {
  const { world, put } = quiet();
  const [a, far] = [world.hosts[0], world.hosts[4]];
  world.network.cut(a.name, far.name);
  const relay = { command: 'relay', args: { node: far.id, command: 'status' }, timeoutMs: 5000 };
  let reply;
  world.ask(a, { type: 'admin', ...relay }, (answer) => (reply = answer));
  world.clock.advance(10);
  assert.equal(reply.result.failed.code, 'CONNECTION_LOST');
  assert.equal(a.node.ringView.healthOf(far.id), 'down');
  assert.equal(codeOf(put(0, 'v', {}, 100)), 'applied');
  world.network.heal();
  until(world, 'it is dialled again', () => allSee(world, far, 'healthy'), 2000);
});

stories('a delete is purged although most members have no link to the leader', () => {
  const { world, put } = quiet(REAPING);
  const { context } = put(0, 'v', {}, 100);
  put(0, '', { value: 'tombstone', contexts: [context] }, 100);
  const isHeld = ({ node }) => node.recordOf(keyOfText('k')) !== undefined;
  assert.ok(world.hosts.some(isHeld));
  until(world, 'it is purged', () => !world.hosts.some(isHeld), 30_000, 500);
});

stories('an operator enables a held feature over idle links, but not past a silent node', () => {
  const world = new World({ seed: 1, nodes: 8, digest: nodeDigest, config: FEW });
  for (const host of world.hosts) {
    host.featureSupport = { features: [...BASELINE, 'probe'], holdsFeatures: true };
    world.start(host);
  }
  const [a, far] = [world.hosts[0], world.hosts[4]];
  const enable = () => {
    world.clock.advance(8000);
    const request = { type: 'admin', command: 'features.enable', args: {}, timeoutMs: 1000 };
    let reply;
    world.ask(a, request, (answer) => (reply = answer));
    world.clock.advance(1000);
    return [reply.type === 'failed', a.node.hasFeature('probe')];
  };
  world.clock.advance(8000);
  world.network.clog(far.name, a.name);
  assert.deepEqual(enable(), [true, false]);
  world.clock.advance(6000);
  world.network.heal();
  assert.deepEqual(enable(), [false, true]);
});

stories('peers in a far site stay healthy while their links close and open again', () => {
  const sites = ['eu', 'eu', 'eu', 'eu', 'us', 'us', 'us', 'us'];
  const config = { neighbours: 2, linkIdleMs: 100 };
  const { world } = clusterOf({ seed: 1, nodes: 8, sites, siteDelayMs: 150, config });
  world.clock.advance(10_000);
  const from = world.transcript.length;
  for (let ms = 0; ms < 30_000; ms += 100) {
    world.clock.advance(100);
    for (const host of world.hosts)
      assert.ok(allSee(world, host, 'healthy'), `${host.id} at ${ms}`);
  }
  assert.ok(said(world, 'peer.linked', from).length > 20);
});

stories('a node that dials two addresses of a peer after a restart keeps its link', () => {
  const { world } = clusterOf({ seed: 1, nodes: 3, hasSecondAddresses: true });
  const [host] = world.hosts;
  for (let restart = 0; restart < 8; restart++) {
    world.stop(host, () => undefined);
    world.clock.advance(3000);
    world.start(host);
    world.clock.advance(500);
    const before = world.transcript.length;
    world.clock.advance(7000);
    for (const event of ['peer.down', 'peer.unlinked'])
      assert.deepEqual(said(world, event, before), []);
  }
});

stories.run();
