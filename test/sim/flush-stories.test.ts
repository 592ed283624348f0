/** When replicas write what they hold in memory only (paper § 6.1). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import type { Config } from '../../src/node/runtime/config/config.ts';
import { suite } from '../suite.ts';
import { cluster, codeOf } from './cluster.ts';

const flushes = suite('unhurried writes are flushed');

const INTERVAL_MS = 100;
/** How long a commit takes at most, and what its layer waits for beside. */
const SLACK_MS = 20;

flushes('in time, and not by all replicas at once', () => {
  const { world, putOf } = cluster(3, 1, { flushIntervalMs: INTERVAL_MS });
  const atMs: number[][] = world.hosts.map(({ disk }) => {
    const ends: number[] = [];
    const { observe } = disk;
    disk.observe = (ops, result) => {
      observe?.(ops, result);
      if (ops.some(({ table }) => table === 'records')) ends.push(world.clock.nowMs);
    };
    return ends;
  });
  for (let put = 0; put < 4000; put++) {
    const key = keyOfText(`k${put}`);
    const request = putOf(put % 3, `${put}`, { key, dw: 0 });
    world.ask(world.hosts[put % 3]!, request, (reply) => assert.equal(codeOf(reply), 'applied'));
    world.clock.advance(5);
  }
  for (const [node, ends] of atMs.entries()) {
    const pauses = ends.slice(1).map((end, i) => end - ends[i]!);
    assert.ok(pauses.length > 150, `node ${node} flushed ${pauses.length} times`);
    const longest = Math.max(...pauses);
    assert.ok(longest <= INTERVAL_MS + SLACK_MS, `node ${node} waited ${longest} ms`);
  }
  // All three take every write. A quarter of the flushes meet those of another one by chance.
  const [ours, theirs] = atMs as [number[], number[]];
  const near = ours.filter((end) => theirs.some((other) => Math.abs(other - end) <= 10)).length;
  assert.ok(near < ours.length / 2, `${near} of ${ours.length} at the same time`);
});

flushes.run();

const durable = suite('durable writes');

const COMMIT_MS = 2;
/** From the simulated client to its node and back. */
const ROUND_TRIP_MS = 1;

/** One node, so that a put waits for nothing but its disk. Returns when each put was answered. */
const putsAt = (startsMs: readonly number[], config: Partial<Config>) => {
  const { world, putOf } = cluster(1, 1, config);
  const host = world.hosts[0]!;
  host.disk.faults.commitMs = [COMMIT_MS, COMMIT_MS];
  const zeroMs = world.clock.nowMs;
  const endsMs: number[] = [];
  for (const [at, startMs] of startsMs.entries()) {
    const put = () =>
      world.ask(host, putOf(0, 'v', { key: keyOfText(`k${at}`) }), (reply) => {
        assert.deepEqual(reply.type === 'applied' && reply.durable, [host.id]);
        endsMs[at] = Math.round(world.clock.nowMs - zeroMs - ROUND_TRIP_MS);
      });
    world.clock.schedule(put, startMs);
  }
  world.clock.advance(1000);
  return endsMs;
};

durable('that come alone take as long as a commit, whatever the window', () => {
  assert.deepEqual(putsAt([0, 3, 6], {}), [2, 5, 8]);
  assert.deepEqual(putsAt([0, 3, 6], { groupCommitMs: 50 }), [2, 5, 8]);
});

durable('share a commit with those of their turn, or with those that came during the last', () => {
  assert.deepEqual(putsAt([0, 0, 0, 1, 1.5], {}), [2, 2, 2, 4, 4]);
});

durable('wait for the window once there are two, and a lone one after them does not', () => {
  assert.deepEqual(putsAt([0, 0, 40, 53], { groupCommitMs: 50 }), [52, 52, 52, 55]);
});

durable.run();
