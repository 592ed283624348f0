/** A client that was frozen for so long that its nodes have closed the connections. */
import * as assert from 'node:assert/strict';
import { connectOn } from '../../src/client/api/connect.ts';
import { NODE_PLATFORM } from '../../src/client/transport/node-platform.ts';
import { suite } from '../suite.ts';
import { LiveCluster } from './harness.ts';

const paused = suite('a paused client');
const freeze = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

/** A client whose clock `name` can be made to show a pause of 50 s. */
const clientOf = (url, name, coordination) => {
  let skippedMs = 0;
  const clock = { ...NODE_PLATFORM.clock, [name]: () => NODE_PLATFORM.clock[name]() + skippedMs };
  const db = connectOn({ ...NODE_PLATFORM, clock }, url, { coordination, timeoutMs: 30_000 });
  return { db, key: name + coordination, skip: () => (skippedMs += 50_000) };
};

paused('checks its connection before it sends, by either clock', async () => {
  const cluster = await LiveCluster.start(1, ['--partitions', '8', '--links-heartbeat-ms', '1000']);
  const clients = ['wallMs', 'monotonicMs'].flatMap((name) =>
    ['owner', 'server'].map((coordination) => clientOf(cluster.urls[0], name, coordination)),
  );
  const incrementAll = () => Promise.all(clients.map(({ db, key }) => db.increment(key)));
  let lost = 0;
  for (const { db } of clients) db.on(({ type }) => (lost += Number(type === 'disconnected')));
  try {
    for (let count = 0; count < 5; count++) await incrementAll();
    for (const { skip } of clients) skip();
    assert.deepEqual([await incrementAll(), lost], [[6, 6, 6, 6], 0]);
    freeze(2800);
    for (const { skip } of clients) skip();
    assert.deepEqual(await incrementAll(), [7, 7, 7, 7]);
    assert.ok(lost >= clients.length);
    // Only the node's WELCOME tells that so short a pause is too long.
    freeze(3200);
    assert.deepEqual(await incrementAll(), [8, 8, 8, 8]);
  } finally {
    await Promise.all(clients.map(({ db }) => db.close()));
    await cluster.end();
  }
});

paused.run();
