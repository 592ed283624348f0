/** A snapshot of a node is started beside its original (RULES D4). */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { cluster, clusterOf, codeOf, until } from './cluster.ts';

const stories = suite('twins');

const ALL = { w: 3, strict: true };
const IDLE = { neighbours: 2, linkIdleMs: 500, exchangeIntervalMs: 600_000 };
const EXIT = /the twin of n1 ends: another process already runs as n1: n\d has known it for \d+ s/;

const said = (world, pattern) => world.transcript.filter((line) => pattern.test(line));

const assertOnlyTwinExits = (world) => {
  world.clock.advance(3000);
  assert.deepEqual(said(world, /peer\.unlinked|node\.outlived| fails: /), []);
  assert.equal(said(world, EXIT).length, 1);
};

stories('a twin exits, and its original loses neither a link nor a request', () => {
  const { world, put } = cluster();
  world.startTwin(world.hosts[0]);
  for (let i = 0; i < 30; i++) assert.equal(codeOf(put(i % 3, 'v', ALL, 30)), 'applied');
  assertOnlyTwinExits(world);
});

stories('a peer whose link to the original is idle dials it, also in a far site', () => {
  const sites = ['eu', 'eu', 'us', 'us', 'us', 'us'];
  const { world } = clusterOf({ seed: 1, nodes: 6, sites, siteDelayMs: 170, config: IDLE });
  const [original, , , peer] = world.hosts;
  world.clock.advance(8000);
  const isIdle = () =>
    said(world, /n4 \w+ peer\.(idle|linked) .*"n1"/)
      .at(-1)
      .includes('idle');
  until(world, 'the link is idle', isIdle);
  const twin = world.startTwin(original);
  for (const host of world.hosts) if (host !== peer) world.network.cut(twin.name, host.name);
  assertOnlyTwinExits(world);
});

stories('a peer that pauses after its ping still hears the original', () => {
  const { world } = cluster(2);
  const [original, peer] = world.hosts;
  original.clock.pause(100);
  world.startTwin(original);
  world.clock.advance(50);
  peer.clock.pause(1200);
  assertOnlyTwinExits(world);
});

stories('an original that a peer meets second dials on, and returns once the twin exits', () => {
  const { world, put } = cluster();
  const [original, knowing, restarted] = world.hosts;
  world.crash(restarted);
  const twin = world.startTwin(original);
  world.network.cut(twin.name, knowing.name);
  world.network.cut(original.name, restarted.name);
  world.start(restarted);
  world.clock.advance(2000);
  world.network.mend(original.name, restarted.name);
  world.clock.advance(5000);
  const refusals = said(world, /n1 warn node\.twin {"peer":"n3"/).length;
  assert.ok(refusals >= 2 && refusals <= 10, `${refusals} refusals`);
  assert.equal(said(world, /n3 warn peer\.twin/).length, 1);
  world.network.heal();
  world.clock.advance(4000);
  assert.deepEqual([said(world, EXIT).length, said(world, / fails: /)], [1, []]);
  assert.equal(codeOf(put(2, 'v', ALL, 100)), 'applied');
});

stories('a restart after a power loss is served within a second, with what it has sent', () => {
  const { world, put } = cluster();
  const [host] = world.hosts;
  world.crash(host, 'power-loss');
  world.start(host);
  world.clock.advance(100);
  assert.equal(codeOf(put(0, 'v', ALL, 900)), 'applied');
});

stories('a late pong of a dead process does not end its successor', () => {
  const { world, put } = cluster();
  const [host, peer] = world.hosts;
  world.network.narrow(peer.name, { bytesPerMs: Infinity, delayMs: 300 });
  peer.node.sendTo(host.id, { type: 'ping', sentAtMs: peer.clock.wallMs() });
  world.clock.advance(10);
  world.network.widen(peer.name);
  world.crash(host, 'power-loss');
  world.start(host);
  world.clock.advance(1500);
  assert.deepEqual(said(world, /twin| fails: /), []);
  assert.equal(codeOf(put(1, 'v', ALL, 100)), 'applied');
});

stories.run();
