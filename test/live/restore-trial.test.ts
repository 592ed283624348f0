/** An operator's worst day: the whole cluster is lost, and a node of the new one dies meanwhile. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import { connect } from '../nodes.ts';
import { suite } from '../suite.ts';
import { HOUR_MS, pictureOf, strongOf, writeEveryKind } from './every-kind.ts';
import { LiveCluster, cli } from './harness.ts';

const trial = suite('the trial of a restore');
const dir = mkdtempSync(join(tmpdir(), 'coterie-trial-'));
trial.after(() => rmSync(dir, { recursive: true, force: true }));
const folder = join(dir, 'backup');
const STRONG = ['--strong', strongOf('')];

const withCluster = async (count, partitions, body) => {
  const cluster = await LiveCluster.start(count, ['--partitions', partitions, ...STRONG]);
  const db = connect(cluster.urls);
  try {
    return await body(cluster, db);
  } finally {
    await db.close('now');
    await cluster.end();
  }
};

const succeeds = async (args, url) => {
  const { code, stdout, stderr } = await cli(args, url);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
};

const namesIn = async (db) => {
  const names = [];
  for await (const name of db.scan()) names.push(Buffer.from(name).toString('latin1'));
  return names.sort();
};

/** Fills a cluster of three nodes, backs it up and loses it. */
const lostCluster = () =>
  withCluster(3, '16', async (cluster, db) => {
    const keys = await writeEveryKind(db, '');
    for (let from = 0; from < 6000; from += 200) {
      const some = Array.from({ length: 200 }, (_, at) => `user:${from + at}`);
      const write = (key, at) =>
        at % 2 === 0 ? db.put(key, key.repeat(20)) : db.set(key, key, { ttlMs: HOUR_MS });
      await Promise.all(some.map(write));
      await db.delete(some[0]);
      keys.push(...some);
    }
    await succeeds(['backup', folder], cluster.urls[0]);
    await succeeds(['verify', folder]);
    return { keys, picture: await pictureOf(db, keys), names: await namesIn(db) };
  });

trial(
  'every kind of key comes back into five nodes, of which the asked one is killed',
  async () => {
    const { keys, picture, names } = await lostCluster();
    await withCluster(5, '64', async (cluster, db) => {
      await db.get('lock:put');
      const asked = connect(cluster.urlOf('n1'), { addresses: 'given' });
      const restoring = succeeds(['restore', folder, '--json'], cluster.urlOf('n1'));
      const hasRecords = async () => (await asked.admin('backup.plan')).held.length > 2;
      await eventually('the restore has begun', hasRecords).finally(() => asked.close());
      await cluster.kill('n1');
      const { missed, refused, damaged } = JSON.parse(await restoring);
      assert.ok(
        missed.some(({ node }) => node === 'n1'),
        'it was killed in time',
      );
      assert.deepEqual([refused, damaged], [0, 0]);
      assert.deepEqual(await pictureOf(db, keys, { strict: true }), picture);

      // Once the status is safe, any owner alone has all of its keys.
      await cluster.startNode('n1');
      await succeeds(['status', '--wait', '2m'], cluster.urlOf('n2'));
      assert.deepEqual(await namesIn(db), names);
      await cluster.kill('n2', 'n3');
      const isPlain = (_, at) => !JSON.stringify(keys[at]).includes(strongOf(''));
      const read = await pictureOf(db, keys.filter(isPlain), { r: 1, strict: true });
      assert.deepEqual(read, picture.filter(isPlain));
    });
  },
);

trial.run();
