/** `coterie status --wait` after real nodes have missed writes beyond their hints (RULES C11). */
import * as assert from 'node:assert/strict';
import { eventually } from '../eventually.ts';
import { connect } from '../nodes.ts';
import { suite } from '../suite.ts';
import { LiveCluster, cli } from './harness.ts';

const catchUp = suite('status --wait on nodes that were away');

const KEYS = Array.from({ length: 2000 }, (_, at) => `k${at}`);
const FLAGS = ['--partitions', '16', '--replica-hints-max', '10'];

const inBatches = async (url, each) => {
  await using db = connect(url, { addresses: 'given' });
  const results = [];
  for (let at = 0; at < KEYS.length; at += 50) {
    results.push(...(await Promise.all(KEYS.slice(at, at + 50).map((key) => each(db, key)))));
  }
  return results;
};

/** Once it is safe, all nodes but `id` are killed, and it has to hold every key. */
const assertHoldsAllWhenSafe = async (cluster, id) => {
  const waited = await cli(['status', '--wait', '90s'], cluster.urlOf('n1'));
  assert.match(waited.stdout, /^it is safe to stop one node[^\n]*\n$/, waited.stderr);
  await cluster.kill(...cluster.ids.filter((each) => each !== id));
  const read = await inBatches(cluster.urlOf(id), (db, key) => db.get(key, { r: 1 }));
  assert.equal(read.filter(({ values }) => values.length === 1).length, KEYS.length);
};

catchUp('a node that missed more than its hints holds everything when it is safe', async () => {
  const cluster = await LiveCluster.start(3, FLAGS);
  try {
    await cluster.kill('n3');
    await inBatches(cluster.urlOf('n1'), (db, key) => db.put(key, key));
    // A put keeps or refuses its hint only after it has answered.
    await eventually('the note that n3 is behind', async () =>
      (await cli(['status'], cluster.urlOf('n1'))).stdout.includes('note: n3 is behind'),
    );
    await cluster.startNode('n3');
    await assertHoldsAllWhenSafe(cluster, 'n3');
  } finally {
    await cluster.end();
  }
});

catchUp('so does each owner of a site that was away', async () => {
  const sites = ['--bootstrap', 'eu/n1,eu/n2,eu/n3,us/n4,us/n5'];
  const cluster = await LiveCluster.start(5, [...FLAGS, ...sites]);
  try {
    await cluster.kill('n4', 'n5');
    await inBatches(cluster.urlOf('n1'), (db, key) => db.put(key, key));
    await Promise.all(['n4', 'n5'].map((id) => cluster.startNode(id)));
    await assertHoldsAllWhenSafe(cluster, 'n5');
  } finally {
    await cluster.end();
  }
});

catchUp('beside a full disk, only the full node may be stopped', async () => {
  const cluster = await LiveCluster.start(3, ['--partitions', '8']);
  try {
    await cluster.stop('n3');
    await cluster.startNode('n3', 'this-version', ['--replica-free-bytes-min', '1024GiB']);
    // The hints for these writes stay undelivered.
    for (const key of ['a', 'b']) await cli(['put', key, 'v'], cluster.urlOf('n1'));
    const own = await cli(['status', '--wait', '1m'], cluster.urlOf('n3'));
    assert.equal(own.code, 0, own.stderr);
    // A list of addresses does not say which node is to be stopped.
    for (const url of [cluster.urlOf('n1'), cluster.urls.toReversed().join()]) {
      const { code, stdout, stderr } = await cli(['status', '--wait', '1s'], url);
      assert.equal(code, 4, stdout);
      assert.match(stderr, /writes would fail, because the disk of n3 is full/);
    }
    assert.match(own.stdout, /^it is safe to stop n3, but no node that can write\n/);
  } finally {
    await cluster.end();
  }
});

catchUp.run();
