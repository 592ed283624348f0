/** Typed and strong keys that were stored once open whole, from a data directory and a backup. */
import * as assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { suite } from '../suite.ts';
import { keptOf } from './build.ts';
import { PREFIXES, checkKeys, nextToken } from './sample-strong.ts';
import { inScratch, markAsOriginal, run } from './scratch.ts';

const stored = suite('stored typed and strong keys');
const kept = keptOf('strong');
const { context, token, birthmark } = JSON.parse(readFileSync(join(kept, 'facts.json'), 'utf8'));

const unpack = (dataDir) =>
  writeFileSync(
    join(dataDir, 'coterie.mdb'),
    gunzipSync(readFileSync(join(kept, 'stopped.mdb.gz'))),
  );

stored('a data directory opens with its votes, contexts and tokens', () =>
  inScratch(async (dataDir, start) => {
    unpack(dataDir);
    await markAsOriginal(dataDir, birthmark);
    await run('verify', dataDir);
    const db = (await start(dataDir)).client();
    await checkKeys(db);
    const { version } = await db.put('added:value', 'next', {
      context: Buffer.from(context, 'base64'),
    });
    assert.ok(version > 1);
    assert.ok((await nextToken(db)) > token);
  }),
);

stored('a copy of it is whole after a recovery', () =>
  inScratch(async (dataDir, start) => {
    unpack(dataDir);
    const node = await start(dataDir);
    await run('strong', 'recover', '--yes', '--url', node.url);
    await checkKeys(node.client());
  }),
);

stored('a backup is restored into another ring', () =>
  inScratch(async (dataDir, start) => {
    const node = await start(dataDir, { partitions: 1, strong: PREFIXES });
    await run('restore', join(kept, 'backup'), '--url', node.url);
    await checkKeys(node.client());
    assert.ok((await nextToken(node.client())) > token);
  }),
);

stored.run();
