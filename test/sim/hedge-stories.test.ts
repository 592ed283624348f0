/** Hedged requests between real clients and simulated nodes (RULES D8). */
import * as assert from 'node:assert/strict';
import { READ_NEWEST, asNewest } from '../../src/client/newest-writes.ts';
import { orderedWritesOf } from '../../src/client/ordered-writes.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { allKnobs } from '../../src/core/base/knobs.ts';
import { stepsOf } from '../../src/inspector/data/steps.ts';
import { RunRecorder } from '../../src/inspector/recorder/recording.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import { Testbed } from './latency/testbed.ts';

const stories = suite('hedged requests');

const save = (client, key, text) =>
  orderedWritesOf(client).write(key, asNewest({ type: 'put', valueAt: () => text }));

const metric = (hosts, name, label) =>
  hosts
    .flatMap(({ node }) => node?.metrics().find((each) => each.name === name).values ?? [])
    .filter(({ labels }) => Object.values(labels).includes(label))
    .reduce((sum, { value }) => sum + value, 0);

/** Returns a list that grows by the receiver of each read between nodes. */
const readsIn = (world) => {
  const receivers = [];
  world.observe(({ type, frame, to }) => {
    if (type === 'frame' && decodePeerFrame(frame).some((it) => it.type === 'read'))
      receivers.push(to);
  });
  return receivers;
};

/** Runs `story` with a client of the first node, which has timed enough requests to hedge. */
const withClient = async ({ nodes = 3, seed = 1, config, options, watch }, story) => {
  const testbed = new Testbed(seed, { nodes, slowdown: 1, config, watch });
  const { world } = testbed;
  const client = testbed.connect(world.hosts[0], options);
  const timed = async (request) => {
    const fromMs = world.clock.nowMs;
    await request;
    return world.clock.nowMs - fromMs;
  };
  const warmUp = async () => {
    for (let i = 0; i < 40; i++) await save(client, `warm:${i}`, 'v');
    await testbed.sleep(100);
  };
  const parts = { testbed, world, hosts: world.hosts, client, timed, warmUp };
  await testbed.run(warmUp().then(() => story(parts)));
};

stories('only the default client leaves its paused node, and only if nodes allow it', async () => {
  const cases = [
    [{}, true],
    [{ options: { coordination: 'client' } }, true],
    [{ options: { hedging: false } }, false],
    [{ options: { hedging: false, coordination: 'client' } }, false],
    [{ options: { coordination: 'server' } }, false],
    [{ options: { retriesMax: 0 } }, false],
    [{ options: { token: () => 'a.signed.token' } }, false],
    [{ options: { token: 'a.signed.token' } }, false],
    [{ config: { hedgesPercentMax: 0 } }, false],
    [{ config: { defaultR: 1 } }, false],
  ];
  for (const [setup, isFast] of cases) {
    await withClient(setup, async ({ hosts, client, timed }) => {
      hosts[0].clock.pause(150);
      const ms = await timed(Promise.all([1, 2, 3, 4].map((i) => client.get(`warm:${i}`))));
      assert.ok(isFast ? ms < 25 : ms > 100, `${JSON.stringify(setup)}: ${ms} ms`);
    });
  }
});

stories('a node hedges once for a paused owner, and avoids it until it answers', async () => {
  await withClient({ options: { hedging: false } }, async (parts) => {
    const { testbed, world, hosts, client, timed } = parts;
    const counts = () =>
      ['coterie_hedges_total', 'coterie_hedges_won_total'].map((it) => metric(hosts, it, 'read'));
    // A node reads from the same peer for a whole second.
    await testbed.sleep(1000 - (hosts[0].clock.wallMs() % 1000));
    const read = readsIn(world);
    await client.get('warm:0');
    const [usual] = read;
    const [sent, won] = counts();
    world.hostOf(usual).clock.pause(150);
    for (let n = 0; n < 20; n++) assert.ok((await timed(client.get('warm:0'))) < 25);
    assert.deepEqual(counts(), [sent + 1, won + 1]);
    await testbed.sleep(150);
    await client.get('warm:0');
    assert.deepEqual([read.at(-2) === usual, read.at(-1) === usual], [false, true]);
  });
});

stories("a slow disk is hedged and avoided, even the coordinator's own", async () => {
  for (const [hedgesPercentMax, hedges] of [
    [10, 1],
    [0, 0],
  ]) {
    await withClient({ config: { hedgesPercentMax } }, async ({ hosts, client, timed }) => {
      const before = metric(hosts, 'coterie_hedges_total', 'write');
      hosts[0].disk.faults.commitMs = [150, 150];
      let ms = 0;
      for (let i = 0; i < 5; i++) ms += await timed(client.put(`k${i}`, 'v'));
      assert.ok(hedges > 0 ? ms < 50 : ms > 500, `${ms} ms`);
      assert.equal(metric(hosts, 'coterie_hedges_total', 'write') - before, hedges);
    });
  }
});

stories('the inspector shows the hedges of a node and of a client', async () => {
  const recorder = new RunRecorder();
  const labelsOf = (key) => {
    const { records } = recorder.recording({ seed: 1, virtualMs: 0, transcript: [] });
    const { cause } = records.findLast(({ type, facts }) => type === 'born' && facts.key === key);
    return stepsOf(records.filter((each) => each.cause === cause)).map(({ label }) => label);
  };
  await withClient({ watch: recorder.watch }, async ({ hosts, client }) => {
    hosts[0].disk.faults.commitMs = [150, 150];
    await client.put('slow', 'v');
    const labels = labelsOf('slow');
    assert.ok(labels.includes('hedge') && labels.includes('hedge won'), labels.join());
    hosts[0].clock.pause(150);
    await client.get('warm:0');
    assert.equal(labelsOf('warm:0')[1], 'get coordinator · hedged');
  });
});

stories('a hedge asks no fallback, which may hold an old value', async () => {
  await withClient({ nodes: 5, options: { hedging: false } }, async ({ testbed, world, hosts }) => {
    const ids = hosts[0].node.ringView.ownersOf(keyOfText('warm:0'));
    const [coordinator, paused, dead] = ids.map((id) => world.hostOf(id));
    const client = testbed.connect(coordinator, { addresses: 'given' });
    world.killForGood(dead);
    await testbed.sleep(10_000);
    const read = readsIn(world);
    paused.clock.pause(150);
    assert.equal((await client.get('warm:0')).text(), 'v');
    assert.deepEqual(read, [paused.id]);
  });
});

stories("an isolated owner cannot win a hedge, so a get sees the client's own write", async () => {
  let hedged = 0;
  for (const index of [1, 2]) {
    await withClient({}, async ({ testbed, world, hosts, client, warmUp }) => {
      world.cutOff([hosts[index]]);
      await testbed.sleep(8000);
      await warmUp();
      await save(client, 'warm:0', 'new');
      const before = metric([hosts[index]], 'coterie_client_hedges_total', 'accepted');
      hosts[0].clock.pause(150);
      const read = await client.get('warm:0', { lastWriteWins: true });
      assert.deepEqual([read.text(), read.degraded], ['new', false]);
      hedged += metric([hosts[index]], 'coterie_client_hedges_total', 'accepted') - before;
    });
  }
  assert.equal(hedged, 1, 'the spare connection leads to one of the two');
});

stories('the loser of a hedged save undoes no DEL, even after its id is forgotten', async () => {
  await withClient({}, async ({ testbed, hosts, client }) => {
    const redis = testbed.redisAt(hosts[1]);
    // The node that applies the DEL must not be the paused one.
    const key = ['a', 'b', 'c', 'd', 'e', 'f'].find(
      (text) => hosts[0].node.ringView.ownersOf(keyOfText(text))[0] !== hosts[0].id,
    );
    const saving = orderedWritesOf(client).write(
      key,
      asNewest({
        type: 'put',
        valueAt: () => (hosts[0].clock.pause(900), 'late'),
      }),
    );
    await saving;
    for (let i = 0; i < 40; i++) await save(client, key, `v${i}`);
    await redis.call(`DEL ${key}`);
    assert.ok(hosts[0].clock.pausedForMs > 0);
    await testbed.sleep(3000);
    assert.deepEqual((await client.get(key, { r: 3 })).values, []);
  });
});

stories(
  'an increment goes to its silent first owner for half a second, then to another',
  async () => {
    await withClient({ nodes: 5 }, async ({ testbed, world, hosts, client }) => {
      const first = world.hostOf(hosts[0].node.ringView.ownersOf(keyOfText('n'))[0]);
      first.clock.pause(20_000);
      for (let i = 0; i < 20; i++) await client.get('n');
      const early = client.increment('n').catch(({ outcome }) => outcome);
      await testbed.sleep(600);
      assert.equal(await client.increment('n'), 1);
      assert.equal(await early, 'unknown');
    });
  },
);

stories('a near cache leaves a frozen node with its client, and sees a logout', async () => {
  await withClient({}, async ({ testbed, hosts, client }) => {
    const cache = client.nearCache();
    for (let i = 0; i < 3; i++) await cache.get('warm:0');
    assert.equal(cache.stats().keys, 1);
    hosts[0].clock.pause(20_000);
    await client.get('warm:1');
    await orderedWritesOf(testbed.connect(hosts[1])).write('warm:0', asNewest({ type: 'delete' }));
    await testbed.sleep(1400);
    assert.deepEqual((await cache.get('warm:0')).values, []);
  });
});

stories('with no delay, under pauses and partitions, a writer reads its last write', async () => {
  const delay = allKnobs().find(({ name }) => name === 'hedging.delayPercent');
  delay.value = 0;
  try {
    for (const seed of [1, 2, 3]) await withClient({ seed }, readsOwnWrites);
  } finally {
    delay.value = delay.usual;
  }
});

const readsOwnWrites = async ({ testbed, world, hosts, client }) => {
  const random = world.random('story');
  const faults = { areOver: false };
  const strike = async () => {
    for (let i = 0; i < 12; i++) {
      const host = hosts[random.integer(3)];
      const mend = random.integer(4) === 0 ? world.cutOff([host]) : () => undefined;
      hosts[random.integer(3)].clock.pause(random.integer(300));
      await testbed.sleep(400);
      mend();
    }
    faults.areOver = true;
  };
  const write = async (key) => {
    for (let n = 1; !faults.areOver; n++) {
      const text = n % 5 === 0 ? undefined : String(n);
      await (text
        ? save(client, key, text)
        : orderedWritesOf(client).write(key, asNewest({ type: 'delete' })));
      assert.equal((await client.get(key, READ_NEWEST)).text(), text);
      await testbed.sleep(20);
    }
  };
  await Promise.all([strike(), ...['a', 'b', 'c'].map(write)]);
  assert.ok(metric(hosts, 'coterie_client_hedges_total', 'accepted') > 20);
};

stories.run();
