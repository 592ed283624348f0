/** Keys of databases that were stored once open whole, from a data directory and from a backup. */
import * as assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { verifyDataDirectory } from '../../src/server/offline.ts';
import { suite } from '../suite.ts';
import { keptOf } from './build.ts';
import { STRONG, checkDatabases } from './sample-databases.ts';
import { inScratch, run } from './scratch.ts';

const databases = suite('stored databases');
const kept = keptOf('databases');

databases('a data directory opens whole', () =>
  inScratch(async (dataDir, start) => {
    const file = gunzipSync(readFileSync(join(kept, 'stopped.mdb.gz')));
    writeFileSync(join(dataDir, 'coterie.mdb'), file);
    assert.deepEqual((await verifyDataDirectory(dataDir)).findings, []);
    await checkDatabases((await start({ dataDir, recoverStrong: true })).client());
  }),
);

databases('a backup is restored into another ring, whose own backup names the feature', () =>
  inScratch(async (dir, start) => {
    const node = await start({ dataDir: join(dir, 'data'), partitions: 2, strong: STRONG });
    await run('restore', join(kept, 'backup'), '--url', node.url);
    await checkDatabases(node.client());
    const backup = join(dir, 'backup');
    await run('backup', backup, '--url', node.url);
    await run('verify', backup);
    const { features } = JSON.parse(readFileSync(join(backup, 'manifest.json'), 'utf8'));
    assert.deepEqual(features, ['collections', 'databases', 'datatypes', 'strong']);
  }),
);

databases.run();
