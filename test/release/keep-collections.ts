/**
 * Keeps large collections as the first build with segments stored them, for collections.test.ts: a
 * data directory and a backup. Later builds must read these, so do not run it again.
 *
 *   node dist/test/release/keep-collections.js
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { keptOf } from './build.ts';
import { writeCollections } from './sample-collections.ts';
import { inScratch, run } from './scratch.ts';

const kept = keptOf('collections');
mkdirSync(kept);
await inScratch(async (dataDir, start) => {
  const node = await start({ dataDir, id: 'n1', partitions: 1 });
  await writeCollections(node.client());
  await run('backup', join(kept, 'backup'), '--url', node.url);
  await node.stop();
  writeFileSync(join(kept, 'stopped.mdb.gz'), gzipSync(readFileSync(join(dataDir, 'coterie.mdb'))));
});
