/**
 * Where several replicas would do equally well all coordinators ask the same one for a second, and its
 * disk makes puts durable: so that requests share frames and commits (src/core/quorum/preference.ts).
 */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import { cluster, codeOf } from './cluster.ts';

const turns = suite('replicas have their turns');

const TURN_MS = 1000;
type Cluster = ReturnType<typeof cluster>;

/** To the middle of a turn. */
const toNextTurn = ({ world }: Cluster): void =>
  world.clock.advance(1.5 * TURN_MS - (world.hosts[0]!.clock.wallMs() % TURN_MS));

/** Puts at every node at once: on which disks each of them was when it was answered. */
const putMany = (c: Cluster, name: string): readonly string[] => {
  const disks: string[] = [];
  for (let i = 0; i < 12; i++) {
    const put = c.putOf(i % 3, name, { key: keyOfText(`${name}${i}`) });
    c.world.ask(c.world.hosts[i % 3]!, put, (reply) =>
      disks.push(reply.type === 'applied' ? reply.durable.join() : codeOf(reply)),
    );
  }
  c.world.clock.advance(TURN_MS / 4);
  assert.equal(disks.length, 12);
  return disks;
};

turns('one disk makes all puts of a second durable, then the next', () => {
  const c = cluster();
  // The first of those who write at once cannot know that others will.
  putMany(c, 'before');
  const used = ['x', 'y', 'z', 'x again'].map((name) => {
    toNextTurn(c);
    const disks = new Set(putMany(c, name));
    assert.equal(disks.size, 1, [...disks].join(' '));
    return [...disks][0];
  });
  assert.equal(new Set(used).size, 3);
  assert.equal(used[3], used[0]);
});

turns('who writes alone, or far from all others, uses its own disk', () => {
  const alone = cluster();
  for (let turn = 0; turn < 3; turn++) {
    toNextTurn(alone);
    const reply = alone.put(0, `${turn}`, {}, TURN_MS / 4);
    assert.ok(reply.type === 'applied');
    assert.deepEqual(reply.durable, [alone.world.hosts[0]!.id]);
  }
  const far = cluster();
  far.world.network.faults.delayMs = [25, 30];
  far.world.clock.advance(20_000);
  putMany(far, 'before');
  toNextTurn(far);
  assert.equal(new Set(putMany(far, 'far')).size, 3);
});

turns('all coordinators read from the same other owner', () => {
  const c = cluster();
  const asked: string[] = [];
  c.world.network.observe = (from, to, frame) => {
    for (const { type } of decodePeerFrame(frame)) if (type === 'read') asked.push(`${from}>${to}`);
  };
  toNextTurn(c);
  for (let i = 0; i < 60; i++) {
    const get = {
      type: 'get',
      key: keyOfText(`k${i}`),
      r: 2,
      strict: false,
      timeoutMs: 400,
    } as const;
    c.world.ask(c.world.hosts[i % 3]!, get, () => undefined);
  }
  c.world.clock.advance(TURN_MS / 4);
  assert.equal(asked.length, 60);
  assert.equal(new Set(asked).size, 3, 'one for each coordinator');
  assert.equal(new Set(asked.map((way) => way.split('>')[1])).size, 2, 'and two of them the same');
});

turns('what one disk made durable outlives power cuts of all nodes, at whatever moment', () => {
  for (let ms = 1; ms <= 40; ms += 3) {
    const c = cluster(3, ms);
    putMany(c, 'before');
    toNextTurn(c);
    // Slower than an answer travels: who said it too early is found out.
    for (const { disk } of c.world.hosts) disk.faults.commitMs = [10, 20];
    const applied: string[] = [];
    for (let i = 0; i < 12; i++) {
      const put = c.putOf(i % 3, 'kept', { key: keyOfText(`k${i}`) });
      c.world.ask(c.world.hosts[i % 3]!, put, (reply) => {
        if (reply.type === 'applied') applied.push(`k${i}`);
      });
    }
    c.world.clock.advance(ms);
    const acknowledged = [...applied];
    for (const host of c.world.hosts) c.world.crash(host, 'power-loss');
    for (const host of c.world.hosts) c.world.start(host);
    c.world.clock.advance(30_000);
    for (const key of acknowledged) assert.deepEqual(c.get(0, 3, key, 500).texts, ['kept'], key);
    if (ms === 40) assert.equal(acknowledged.length, 12);
  }
});

turns.run();
