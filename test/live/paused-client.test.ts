/** Clients in a program that blocks or is frozen while nodes close their connections. */
import * as assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectOn } from '../../src/client/api/connect.ts';
import { NODE_PLATFORM } from '../../src/client/transport/node-platform.ts';
import { connect } from '../nodes.ts';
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

paused('counts each increment once if a node has stopped during the pause', async () => {
  const cluster = await LiveCluster.start(3, ['--partitions', '8']);
  const clients = cluster.urls.map((url) => connect(url));
  const incrementAll = () =>
    Promise.all(
      Array.from({ length: 36 }, (_, at) =>
        clients[at % 3].increment(`n${at}`).catch(({ code }) => code),
      ),
    );
  try {
    await incrementAll();
    await incrementAll();
    // A pause in an I/O callback is the worst case: the requests and a ping precede the next read.
    const lock = join(cluster.dataDir('n1'), 'LOCK');
    await stat(lock);
    cluster.signal('n1', 'SIGTERM');
    freeze(2500);
    for (let ms = 0; existsSync(lock) && ms < 60_000; ms += 100) freeze(100);
    assert.deepEqual(await incrementAll(), Array(36).fill(3));
  } finally {
    await Promise.all(clients.map((db) => db.close()));
    await cluster.end();
  }
});

paused('keeps its connection if the program blocks just after a heartbeat', async () => {
  const cluster = await LiveCluster.start(1, ['--partitions', '8']);
  const db = connect(cluster.urls, { coordination: 'server' });
  const events = [];
  try {
    await db.increment('n');
    db.on(({ type }) => events.push(type));
    // This timer and the heartbeat fall due in the same iteration of the event loop.
    const afterHeartbeat = sleep(2050);
    freeze(2100);
    await afterHeartbeat;
    freeze(2100);
    cluster.signal('n1', 'SIGSTOP');
    await sleep(100);
    cluster.signal('n1', 'SIGCONT');
    assert.deepEqual([await db.increment('n'), events], [2, []]);
  } finally {
    await db.close();
    await cluster.end();
  }
});

paused.run();
