/** Rows that were stored once open whole, from a data directory and from a backup of format 2. */
import * as assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import * as library from '../../src/client/index.ts';
import { suite } from '../suite.ts';
import { keptOf } from './build.ts';
import { checkRows, textsIn } from './sample-rows.ts';
import { inScratch, run } from './scratch.ts';

const rows = suite('stored rows');
const kept = keptOf('rows');
const readJson = (...path) => JSON.parse(readFileSync(join(...path), 'utf8'));

rows('a data directory opens whole, and takes its cursors and contexts', () =>
  inScratch(async (dataDir, start) => {
    const file = gunzipSync(readFileSync(join(kept, 'stopped.mdb.gz')));
    writeFileSync(join(dataDir, 'coterie.mdb'), file);
    await run('verify', dataDir);
    const db = (await start(dataDir)).client();
    await checkRows(db, library);
    const { context, cursor } = readJson(kept, 'facts.json');
    assert.deepEqual(await textsIn(db.range('room', { cursor })), ['is carol']);
    await db.put(['room', 'alice'], 'both', { context: Buffer.from(context, 'base64') });
    assert.equal((await db.get(['room', 'alice'])).text(), 'both');
  }),
);

rows('a backup is restored into another ring, whose own backup has the same format', () =>
  inScratch(async (dir, start) => {
    const node = await start('data', { partitions: 1 });
    await run('restore', join(kept, 'backup'), '--url', node.url);
    await checkRows(node.client(), library);
    await run('backup', join(dir, 'backup'), '--url', node.url);
    await run('verify', join(dir, 'backup'));
    for (const folder of [kept, dir]) {
      const { format, features } = readJson(folder, 'backup', 'manifest.json');
      assert.deepEqual([format, features], [2, ['groups']]);
    }
    // A command that does not name a feature gets no rows that use it.
    await assert.rejects(node.client().admin('backup.page', { partition: 0 }), {
      code: 'UNSUPPORTED_VERSION',
      message: /use the feature groups/,
    });
  }),
);

rows.run();
