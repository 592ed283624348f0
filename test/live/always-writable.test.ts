/** Real processes and the real client, while nodes are dead, cut off, or replaced by strangers. */
import * as assert from 'node:assert/strict';
import { addWinsMap } from '../../src/client/index.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { LiveCluster, cli } from './harness.ts';

const writable = suite('always writable');

const CART = { merge: addWinsMap<number>() };

/** On a busy machine a fallback would answer for a slow owner, which degrades that read too. */
const WAIT_FOR_OWNERS = [
  '--patience-ms=5000',
  '--suspicion-unanswered-ms=5000',
  '--suspicion-slow-at-least-ms=5000',
  '--suspicion-suspect-after-ms=4000',
  '--suspicion-down-after-ms=4000',
];

writable(
  'with two of five nodes killed, every get and every update of a cart succeeds',
  async () => {
    const cluster = await LiveCluster.start(5, WAIT_FOR_OWNERS);
    try {
      const keys = Array.from({ length: 200 }, (_, i) => `cart:${i}`);
      await cluster.kill('n4', 'n5');
      await cluster.until(
        ({ nodes }) => nodes.filter(({ health }) => health === 'down').length === 2,
      );
      const degraded = [];
      for (const coordination of ['server', 'owner', 'client'] as const) {
        await using db = connect(cluster.urls.slice(0, 3), { coordination });
        await db.get('so that the ring is known');
        const reads = await Promise.all(keys.map((key) => db.get(key)));
        degraded.push(keys.filter((_, at) => reads[at]!.degraded));
      }
      const [expected] = degraded as [string[]];
      assert.ok(
        expected.length > 0 && expected.length < keys.length,
        `${expected.length} degraded`,
      );
      assert.deepEqual(degraded, [expected, expected, expected]);

      await using db = connect(cluster.urls.slice(0, 3));
      const forbidden = await cli(['get', expected[0]!, '--no-degraded'], cluster.urls[0]);
      assert.match(forbidden.stderr, /QUORUM_NOT_MET/);
      const updates = await Promise.all(
        keys.map((key) => db.update(key, (cart) => cart.set('milk', 1), CART)),
      );
      assert.deepEqual(
        keys.filter((_, at) => updates[at]!.degraded),
        expected,
      );
      for await (const { index, values } of db.getMany(keys)) {
        assert.deepEqual(
          [values?.as(CART.merge).get('milk'), values?.degraded],
          [1, expected.includes(keys[index]!)],
        );
      }
      const { code, stdout, stderr } = await cli(['get', expected[0]!, '--json'], cluster.urls[0]);
      assert.deepEqual([code, JSON.parse(stdout).degraded], [0, true]);
      assert.match(stderr, /^coterie: degraded: /);
    } finally {
      await cluster.end();
    }
  },
);

writable('puts go on while the node of a client is silently cut from its peers', async () => {
  const cluster = await LiveCluster.start(3, ['--allow-faults', '--admin', '127.0.0.1:0']);
  try {
    await using db = connect(cluster.urls[0]!, { timeoutMs: 8000 });
    for (const peer of ['n2', 'n3'])
      await db.admin('fault.apply', { fault: { type: 'cut', peer } });
    const puts = await Promise.all(Array.from({ length: 100 }, (_, i) => db.put(`k${i}`, 'v')));
    for (const { acks } of puts) assert.deepEqual([...acks].sort(), ['n2', 'n3']);
  } finally {
    await cluster.end();
  }
});

writable('after a failover nothing is written to another cluster on a known port', async () => {
  const cluster = await LiveCluster.start(2);
  try {
    await using db = connect(cluster.urls[0]!);
    await db.put('k', 'v');
    await cluster.kill('n2');
    const listen = cluster.urlOf('n2').slice('ws://'.length);
    await using stranger = await startNode({
      id: 'n2',
      dataDir: cluster.dataDir('stranger'),
      listen,
    });
    const passedOver = new Promise((resolve) =>
      db.on(
        (event) =>
          event.type === 'disconnected' &&
          /another cluster/.test(event.reason) &&
          resolve('passed over'),
      ),
    );
    await cluster.kill('n1');
    const writing = db.put('after', 'v').then(
      ({ outcome }) => outcome,
      ({ outcome }) => outcome,
    );
    assert.equal(await Promise.race([passedOver, writing]), 'passed over');
    assert.equal((await stranger.client().get('after')).state, 'never-seen');
    await db.close('now');
  } finally {
    await cluster.end();
  }
});

writable.run();
