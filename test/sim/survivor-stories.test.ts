/** When a real client keeps a node that fails its requests, and when it leaves one. */
import * as assert from 'node:assert/strict';
import type { Client } from '../../src/client/api/client.ts';
import { connectOn } from '../../src/client/api/connect.ts';
import type { Platform } from '../../src/client/api/connect.ts';
import { nodeMd5 } from '../../src/client/transport/node-socket.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import { decodeServerReply, encodeServerReply } from '../../src/wire/reply-codec.ts';
import { simulated } from '../client/simulated.ts';
import type { Simulated } from '../client/simulated.ts';
import { suite } from '../suite.ts';

const stories = suite('a failing node');

type Coordination = 'server' | 'owner' | 'client';

/** A client that is connected to the first node, and has learnt of the others. */
const connected = async (
  { world, after }: Simulated,
  coordination: Coordination,
  eventsOf = (events) => events,
): Promise<Client> => {
  const links = world.network.linksOf('app');
  const platform: Platform = {
    sockets: { dial: (address, events) => links.dial(address, 'client', eventsOf(events)) },
    clock: new LifeClock(world.clock, 0),
    random: world.random('app'),
    md5: nodeMd5,
    coordination: 'owner',
  };
  const db = connectOn(platform, world.hosts[0]!.address, { coordination });
  for (let round = 0; round < 2; round++) {
    await db.set('k', 'old');
    await after(200);
  }
  return db;
};

/** Reads 40 times, each time beside a write that is refused. Returns the longest read, ms. */
const slowestGetMs = async ({ world, after }: Simulated, db: Client): Promise<number> => {
  let slowestMs = 0;
  for (let round = 0; round < 40; round++) {
    void db.set('other', 'refused').catch(() => undefined);
    const fromMs = world.clock.nowMs;
    assert.equal((await db.get('k')).text(), 'old');
    slowestMs = Math.max(slowestMs, world.clock.nowMs - fromMs);
    await after(250);
  }
  return slowestMs;
};

const killOthers = async ({ world, after }: Simulated): Promise<void> => {
  for (const host of world.hosts.slice(1)) world.crash(host);
  await after(5000);
};

for (const coordination of ['server', 'owner', 'client'] as const) {
  stories(`${coordination}: the only live node keeps serving reads while it refuses writes`, () =>
    simulated(async (cluster) => {
      const db = await connected(cluster, coordination);
      await killOthers(cluster);
      const slowestMs = await slowestGetMs(cluster, db);
      assert.ok(slowestMs < 50, `a get took ${slowestMs} ms`);
    }),
  );

  stories(`${coordination}: the client soon returns to the only live node after a pause`, () =>
    simulated(async (cluster) => {
      const db = await connected(cluster, coordination);
      await killOthers(cluster);
      await slowestGetMs(cluster, db);
      cluster.world.hosts[0]!.clock.pause(200);
      await assert.rejects(db.get('k', { timeoutMs: 100 }), { code: 'TIMEOUT' });
      const slowestMs = await slowestGetMs(cluster, db);
      assert.ok(slowestMs < 500, `a get took ${slowestMs} ms`);
    }),
  );

  for (const dead of [1, 2]) {
    stories(`${coordination}: a frozen node is left, although node ${dead} is dead`, () =>
      simulated(async (cluster) => {
        const { world } = cluster;
        const db = await connected(cluster, coordination);
        world.crash(world.hosts[dead]!);
        world.hosts[0]!.clock.pause(60_000);
        // A status request is never hedged, so only the circuit breaker moves the client.
        for (let failures = 0; failures < 5; failures++)
          await assert.rejects(db.status({ timeoutMs: 100 }), { code: 'TIMEOUT' });
        await db.status({ timeoutMs: 1000 });
      }),
    );

    stories(`${coordination}: a partitioned node is left, although node ${dead} is dead`, () =>
      simulated(async (cluster) => {
        const { world, after } = cluster;
        const db = await connected(cluster, coordination);
        world.crash(world.hosts[dead]!);
        for (const { name } of world.hosts.slice(1)) {
          world.network.cut(world.hosts[0]!.name, name);
          world.network.cut(name, world.hosts[0]!.name);
        }
        await after(8000);
        const fromMs = world.clock.nowMs;
        await Promise.all(Array.from({ length: 5 }, (_, at) => db.put(`new ${at}`, 'v')));
        const tookMs = world.clock.nowMs - fromMs;
        assert.ok(tookMs < 1000, `the puts took ${tookMs} ms`);
      }, 4),
    );
  }
}

/** Cuts every link between the live nodes, and returns what restores those of `hosts`. */
const isolateAll = ({ world }: Simulated) => {
  const change = (action, hosts): void => {
    for (const { name: from } of hosts)
      for (const { name } of hosts) world.network[action](from, name);
  };
  change('cut', world.hosts);
  return (hosts) => change('mend', hosts);
};

/** Sets a new key every 10 ms until `isOver`, and returns whether any set was applied. */
const keepSetting = async ({ after }: Simulated, db: Client, isOver): Promise<boolean> => {
  let isApplied = false;
  for (let at = 0; !isOver(isApplied); at++) {
    db.set(`key ${at}`, 'v').then(
      () => (isApplied = true),
      () => undefined,
    );
    await after(10);
  }
  return isApplied;
};

stories('a client moves ever more slowly while every node refuses its writes', () =>
  simulated(async (cluster) => {
    const { clock } = cluster.world;
    const db = await connected(cluster, 'server');
    isolateAll(cluster);
    await cluster.after(5000);
    let moves = 0;
    db.on(({ type }) => (moves += Number(type === 'connected')));
    const untilMs = clock.nowMs + 5000;
    assert.equal(await keepSetting(cluster, db, () => clock.nowMs > untilMs), false);
    assert.ok(moves > 5 && moves < 50, `${moves} moves`);
  }),
);

stories('a dead node does not keep a client from those that have recovered', () =>
  simulated(async (cluster) => {
    const { world } = cluster;
    const db = await connected(cluster, 'server');
    const [dead, ...live] = world.hosts.toReversed();
    world.crash(dead);
    const mend = isolateAll(cluster);
    await cluster.after(5000);
    let moves = 0;
    const dialled = [];
    db.on(({ type, address }) => {
      if (type === 'connected') moves += 1;
      if (type === 'disconnected' && address === dead.address) dialled.push(moves);
    });
    const untilMs = world.clock.nowMs + 20_000;
    await keepSetting(cluster, db, () => world.clock.nowMs > untilMs);
    assert.ok(dialled.length > 0);
    assert.deepEqual(dialled, [...new Set(dialled)], 'it tries a live node after the dead one');
    mend(live);
    await keepSetting(cluster, db, (isApplied) => isApplied);
  }, 4),
);

/** A client that never reads the node's clock sends no begin-by times. */
const withoutNodeClock = (events) => ({
  ...events,
  received: (frame) => {
    const { id, reply } = decodeServerReply(frame);
    events.received(encodeServerReply(id, { ...reply, clockMs: undefined }));
  },
});

stories('a write that timed out in a short freeze of its node is not applied afterwards', () =>
  simulated(async (cluster) => {
    const { world, after } = cluster;
    const [frozen] = world.hosts;
    const db = await connected(cluster, 'server', withoutNodeClock);
    // No other node can apply these writes: they are not hedged, and have different first owners.
    const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
    assert.ok(keys.some((key) => frozen.node.ringView.ownersOf(key)[0] === frozen.id));
    frozen.clock.pause(900);
    const writes = keys.map((key) => db.increment(key, 1, { timeoutMs: 500 }));
    await Promise.all(writes.map((write) => assert.rejects(write, { code: 'TIMEOUT' })));
    await after(3000);
    for (const key of keys) assert.deepEqual((await db.get(key, { r: 3 })).texts(), []);
  }),
);

stories('a short freeze refuses no write that has time left, nor any write after it', () =>
  simulated(async (cluster) => {
    const db = await connected(cluster, 'server');
    const retries = [];
    db.on(({ type }) => type === 'retrying' && retries.push(type));
    cluster.world.hosts[0].clock.pause(900);
    await db.put('patient', 'v', { timeoutMs: 2000 });
    await cluster.after(110);
    await db.put('hasty', 'v', { timeoutMs: 50 });
    assert.deepEqual(retries, []);
  }),
);

stories.run();
