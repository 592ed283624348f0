/** What operators can do with a key that has had thousands of writers. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SUM, bundleOf, oldCounter, oldHash, writeBackup } from '../../bench/age/old-states.ts';
import { FILE_HEAD, fileNameOf } from '../../src/core/backup/backup.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { LiveCluster, cli } from './harness.ts';

const old = suite('old keys');
const dir = mkdtempSync(join(tmpdir(), 'coterie-old-keys-'));
old.after(() => rmSync(dir, { recursive: true, force: true }));

const backupOf = async (name, state) => {
  const bundle = bundleOf(state, Date.now());
  await writeBackup(join(dir, name), name, bundle);
  return { folder: join(dir, name), bytes: bundle.length };
};

const output = async (args, url) => {
  const { code, stdout, stderr } = await cli(args, url);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
};

old('a key of over 256 MiB is restored, and explain shows its writers', async () => {
  const { folder, bytes } = await backupOf('views', oldHash(20_000, 1000));
  assert.ok(bytes > 256 * 2 ** 20);
  const cluster = await LiveCluster.start(1);
  try {
    const [url] = cluster.urls;
    await output(['restore', folder], url);
    assert.match(
      await output(['explain', 'views', '--timeout', '60s'], url),
      /map of 1000 fields .* 20000 /,
    );
    const db = await connect(url);
    const value = await db
      .mapOf('views')
      .get('f999')
      .finally(() => db.close());
    assert.equal(value, String(SUM * 20_000));
  } finally {
    await cluster.end();
  }
});

old('a length beyond the end of the file is still damage', async () => {
  const { folder } = await backupOf('damaged', oldCounter(1));
  const bytes = readFileSync(join(folder, fileNameOf(0)));
  bytes[FILE_HEAD.length] = 0x7f;
  writeFileSync(join(folder, fileNameOf(0)), bytes);
  const { code, stdout, stderr } = await cli(['verify', folder]);
  assert.equal(code, 1);
  assert.match(stdout + stderr, /damaged at byte 18/);
});

old('with tokens, the status does not name the key', async () => {
  const [tokensFile, tokenFile] = [join(dir, 'tokens.json'), join(dir, 'token')];
  writeFileSync(
    tokenFile,
    await output(['token', 'add', '--file', tokensFile, '--name', 'ops', '--role', 'admin']),
  );
  const { folder } = await backupOf('private', oldCounter(1000));
  const options = { id: 'n1', dataDir: join(dir, 'n1'), listen: '127.0.0.1:0' };
  const node = await startNode({ ...options, security: { tokensFile } });
  try {
    await output(['restore', folder, '--token-file', tokenFile], node.url);
    await node.client().counterOf('private').increment(1);
    const status = await output(['status', '--token-file', tokenFile], node.url);
    assert.match(status, /has 1001 writers/);
    assert.doesNotMatch(status, /private/);
  } finally {
    await node.stop();
  }
});

old.run();
