/** Eviction beside a release that does not know it (RULES A28). */
import * as assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../eventually.ts';
import { suite } from '../suite.ts';
import { buildRelease, today, withCluster } from './clusters.ts';

const eviction = suite('eviction during an upgrade');

const LAST_WITHOUT_EVICTION = '24e217a7';
const CACHE = ['--defaults=cache:=evict', '--replica-evict-bytes=1MiB'];
const PAGE = 'v'.repeat(50_000);

eviction('an old owner confirms nothing, but takes the deletes, and its client stops', async () => {
  const release = await buildRelease(LAST_WITHOUT_EVICTION);
  await withCluster(release, async ({ urls, start, settled, running }) => {
    const { connect } = await release.load('./client');
    const dbs = urls.map((url) => connect(url, { addresses: 'given', timeoutMs: 30_000 }));
    const upgrade = async (at) => {
      assert.equal(await running.get(at).end(), 0);
      await start(at, today, CACHE);
      await settled();
    };
    const isAtOldNode = async (key) => (await dbs[2].get(key, { r: 1 })).values.length > 0;
    try {
      await dbs[2].set('cache:page', PAGE, { w: 3 });
      for (let at = 0; at < 30; at++) await dbs[2].set(`session:${at}`, PAGE, { w: 3 });
      await upgrade(0);
      await assert.rejects(dbs[0].put('cache:new', 'v'), { code: 'INSUFFICIENT_STORAGE' });
      await sleep(1000);
      const { evicted, refused } = (await dbs[0].status()).eviction;
      assert.deepEqual({ evicted, refused }, { evicted: 0, refused: 1 });
      await upgrade(1);
      await eventually('an eviction', async () => !(await isAtOldNode('cache:page')));
      assert.ok(await isAtOldNode('session:0'));
    } finally {
      await Promise.all(dbs.map((db) => db.close()));
    }
  });
});

eviction.run();
