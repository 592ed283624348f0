/** Today's `coterie restore` against released nodes, and a released one against today's nodes. */
import * as assert from 'node:assert/strict';
import { join } from 'node:path';
import { RELEASES, SUPPORTED, keptOf } from '../release/build.ts';
import { checkSample } from '../release/sample.ts';
import { suite } from '../suite.ts';
import { buildRelease, today, withCluster } from './clusters.ts';

const restores = suite('restores beside a release');
const library = await today.load('./client');

const check = async (url, options) => {
  const db = library.connect(url, { addresses: 'given', timeoutMs: 30_000 });
  await checkSample(db, library, options).finally(() => db.close());
};

for (const commit of SUPPORTED) {
  const release = await buildRelease(commit);
  const restore = (build, url, ...args) =>
    build.cli(['restore', join(keptOf(RELEASES[0]), 'backup'), '--url', url, ...args]);

  restores(`nodes of ${commit} count towards the quorum, alone and beside today's`, () =>
    withCluster(release, async ({ urls, start, running }) => {
      for (const at of [1, 2]) await running.get(at).end('SIGKILL');
      const failed = await restore(today, urls[0], '--timeout', '1500');
      assert.equal(failed.code, 4, failed.stdout);
      assert.match(failed.stderr, /n2 \(.*n3 \(/);

      await start(1, today);
      const restored = await restore(today, urls[0], '--yes');
      assert.equal(restored.code, 0, restored.stderr);
      assert.match(restored.stdout, /\nn3 missed/);
      await running.get(0).end('SIGKILL');
      await start(2, release);
      await check(urls[2], { r: 2, strict: true });

      const db = library.connect(urls[2], { timeoutMs: 30_000 });
      await db.delete('siblings').finally(() => db.close());
      const undone = await restore(today, urls[2], '--key', 'siblings', '--overwrite', '--yes');
      assert.equal(undone.code, 0, undone.stderr);
      await check(urls[2], { r: 2, strict: true });
    }),
  );

  restores(`the command of ${commit} restores into today's nodes`, () =>
    withCluster(today, async ({ urls }) => {
      const { code, stderr } = await restore(release, urls[0]);
      assert.equal(code, 0, stderr);
      await check(urls[1], { r: 3 });
    }),
  );
}

restores.run();
