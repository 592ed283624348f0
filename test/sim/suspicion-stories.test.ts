/** Dead, slow and paused peers, as the others see them (paper § 4.8). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { World } from '../../src/sim/world/world.ts';
import type { Host } from '../../src/sim/world/world.ts';
import { suite } from '../suite.ts';
import { cluster, codeOf } from './cluster.ts';

const suspicion = suite('what nodes believe of each other');

const hostOf = ({ address }: Host): string => address.slice(5);

const beliefOf = (host: Host, peer: Host): string =>
  host.node!.status().nodes.find(({ id }) => id === peer.id)!.health;

/** Hints that `host` keeps. */
const hintsAt = (host: Host): number =>
  host.node!.status().nodes.find(({ id }) => id === host.id)!.hints;

type Cluster = ReturnType<typeof cluster>;

/** Everything to and from `slow` waits up to `stepMs` for `forMs`. */
const slowDown = ({ world }: Cluster, slow: Host, stepMs: number, forMs: number): void => {
  const others = world.hosts.filter((host) => host !== slow);
  const each = (act: 'clog' | 'unclog'): void => {
    for (const other of others) {
      world.network[act](hostOf(slow), hostOf(other));
      world.network[act](hostOf(other), hostOf(slow));
    }
  };
  for (let ms = 0; ms < forMs; ms += stepMs) {
    each('clog');
    world.clock.advance(stepMs);
    each('unclog');
  }
};

suspicion('a slow peer is asked last, and used again within seconds of being quick', () => {
  const c = cluster(4, 3);
  const [a, , , slow] = c.world.hosts as [Host, Host, Host, Host];
  c.world.clock.advance(3000);
  assert.equal(beliefOf(a, slow), 'healthy');
  // Three pings must be slow, and an unused peer of three is pinged every three seconds.
  slowDown(c, slow, 100, 12_000);
  assert.equal(beliefOf(a, slow), 'suspect');
  assert.equal(beliefOf(a, c.world.hosts[1]!), 'healthy', 'only the slow one');
  c.world.clock.advance(3000);
  assert.equal(beliefOf(a, slow), 'healthy');
});

suspicion('who is only far away is told what it missed', () => {
  const c = cluster(3, 1);
  const [a, , far] = c.world.hosts as [Host, Host, Host];
  c.world.network.fartherMs = (...ends) => (ends.includes(hostOf(far)) ? 30 : 0);
  c.world.clock.advance(5000);
  assert.equal(beliefOf(a, far), 'suspect');
  c.world.network.cut(hostOf(a), hostOf(far));
  assert.equal(codeOf(c.put(0, 'missed', { w: 2 }, 1200)), 'applied');
  assert.equal(hintsAt(a), 1);
  c.world.network.heal();
  c.world.clock.advance(10_000);
  assert.deepEqual([beliefOf(a, far), hintsAt(a)], ['suspect', 0]);
});

suspicion('a peer that goes silent is asked last before half a second has passed', () => {
  const c = cluster(3, 1);
  const [a, , silent] = c.world.hosts as [Host, Host, Host];
  for (const other of c.world.hosts) {
    if (other !== silent) c.world.network.clog(hostOf(silent), hostOf(other));
  }
  const put = c.put(0, 'meanwhile', { w: 2 }, 500);
  assert.equal(codeOf(put), 'applied');
  assert.equal(beliefOf(a, silent), 'suspect');
  c.world.network.heal();
  c.world.clock.advance(500);
  assert.equal(beliefOf(a, silent), 'healthy');
});

suspicion(
  'nodes that stood still together believe in each other when a link breaks as they wake',
  () => {
    const { world } = cluster(4, 1);
    // By then the second connection of a pair that dialled at once is closed.
    world.clock.advance(6130);
    const before = world.transcript.length;
    for (const { clock } of world.hosts) clock.pause(2000);
    world.network.resetOne();
    world.clock.advance(4000);
    const said = world.transcript.slice(before);
    const pairs = (event: string): readonly string[] =>
      said
        .filter((line) => line.includes(` peer.${event} `))
        .map((line) => line.replace(/^\S+ (\S+) .*"peer":"(\w+)".*/, '$1 $2'));
    assert.equal(pairs('unlinked').length, 2);
    assert.deepEqual(pairs('down'), pairs('unlinked'));
  },
);

suspicion('nodes of one busy process take only a silent one for dead', () => {
  const { world } = cluster(4, 1);
  const [a, b, , silent] = world.hosts as [Host, Host, Host, Host];
  /** Each turn of their event loop takes a second, and each frame at least one turn. */
  const turns = (count: number): void => {
    for (let turn = 0; turn < count; turn++) {
      for (const { clock } of world.hosts) clock.pause(1000);
      world.clock.advance(1000.5);
    }
  };
  const before = world.transcript.length;
  turns(20);
  const fallen = world.transcript.slice(before).filter((line) => line.includes(' peer.down '));
  assert.deepEqual(fallen, []);
  world.network.clog(hostOf(silent), hostOf(a));
  // Its turn to be pinged comes within twelve ticks, and six more make it down.
  turns(19);
  assert.equal(beliefOf(a, silent), 'down');
  assert.notEqual(beliefOf(a, b), 'down');
});

suspicion('with three zones the loss of any one leaves every key readable and writable', () => {
  for (const lost of [0, 1, 2]) {
    const c = cluster(6, 5, {}, 6, 3);
    const zoneOf = (host: Host): number => c.world.hosts.indexOf(host) % 3;
    const keys = Array.from({ length: 20 }, (_, i) => `k${i}`);
    const survivor = c.world.hosts.findIndex((host) => zoneOf(host) !== lost);
    for (const key of keys) {
      const put = c.put(survivor, `kept of ${key}`, { key: keyOfText(key), w: 2 }, 200);
      assert.equal(codeOf(put), 'applied');
    }
    c.world.clock.advance(2000);
    for (const host of c.world.hosts) if (zoneOf(host) === lost) c.world.crash(host);
    c.world.clock.advance(3000);
    for (const key of keys) {
      assert.deepEqual(c.get(survivor, 2, key, 200).texts, [`kept of ${key}`]);
      const again = c.put(survivor, 'again', { key: keyOfText(key), strict: true, w: 2 }, 2000);
      assert.equal(codeOf(again), 'applied', `${key} without zone ${lost}`);
    }
  }
});

suspicion('flapping moves no data and changes no owner', () => {
  const c = cluster(4, 3);
  assert.equal(codeOf(c.put(0, 'kept', { key: keyOfText('k'), w: 3 }, 300)), 'applied');
  const flapping = c.world.hosts[3]!;
  const before = JSON.stringify(c.world.hosts[0]!.node!.ringView.inForce);
  for (let i = 0; i < 8; i++) {
    for (const other of c.world.hosts.slice(0, 3)) {
      c.world.network.cut(hostOf(flapping), hostOf(other));
      c.world.network.cut(hostOf(other), hostOf(flapping));
    }
    c.world.clock.advance(2500);
    c.world.network.heal();
    c.world.clock.advance(1500);
  }
  assert.equal(JSON.stringify(c.world.hosts[0]!.node!.ringView.inForce), before);
  for (const { node } of c.world.hosts) {
    assert.equal(node!.status().transfers.recordsGiven, 0);
    assert.equal(node!.status().transfers.moving, 0);
  }
});

suspicion('a node that waits for its founder keeps the seeds that it hears of', () => {
  const world = new World({ seed: 1, nodes: 3, founders: 1, digest: nodeDigest });
  const [, b, c] = world.hosts as [Host, Host, Host];
  const heard = (event: string): number =>
    world.transcript.filter((line) => line.includes(` n3 info peer.${event} `)).length;
  world.start(b);
  world.start(c);
  world.clock.advance(5000);
  world.crash(b);
  b.disk.wipe();
  world.start(b);
  world.clock.advance(5000);
  assert.deepEqual([heard('linked'), heard('unlinked')], [2, 1]);
  // The other connections are dials to the founder, who is not there.
  while (heard('unlinked') === 1) {
    world.network.resetOne();
    world.clock.advance(10);
  }
  // Its peer, of the smaller id, would wait longer before it dials itself.
  world.clock.advance(400);
  assert.equal(heard('linked'), 3);
});

suspicion.run();
