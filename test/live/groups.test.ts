/** Groups on the command line, with tokens, and while the cluster feature is held back. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { tokenHash } from '../../src/node/clients/client-api/client-access.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { cli } from './harness.ts';

const groups = suite('groups on a live node');
const dir = mkdtempSync(join(tmpdir(), 'coterie-groups-'));
groups.after(() => rmSync(dir, { recursive: true, force: true }));

groups('the command writes, reads, explains and deletes rows, and pages through them', async () => {
  await using node = await startNode();
  const run = (line) => cli(line.split(' '), node.url);
  const db = node.client();
  await db.put(['room', Uint8Array.of(255)], '{"a":\n1}');
  await db.put(['room', 'bob'], 'away');
  await run('put room --sort alice here');
  assert.equal((await run('get room --sort alice')).stdout, 'here\n');
  const first = await run('range room --limit 2');
  assert.equal(first.stdout, 'alice\there\nbob\taway\n');
  const [resume] = /--cursor \S+/.exec(first.stderr);
  assert.equal((await run(`range room ${resume}`)).stdout, '\\xff\t{"a":\\n1}\n');
  const wrong = await run(`range hall ${resume}`);
  assert.deepEqual([wrong.code, /BAD_CURSOR/.test(wrong.stderr)], [2, true]);
  assert.match((await run('explain room --sort bob')).stdout, /^\["room", "bob"\]: partition/);
  await run('delete room --sort bob');
  const lines = (await run('range room --reverse --json')).stdout.trim().split('\n');
  const rows = lines.map((line) => JSON.parse(line));
  assert.deepEqual(
    rows.map(({ sort, sortEncoding, values }) => [sort, sortEncoding, values]),
    [
      ['/w==', 'base64', ['{"a":\n1}']],
      ['alice', undefined, ['here']],
    ],
  );
  assert.equal((await run('scan --groups')).stdout, 'room\n');
});

groups('grants and defaults look at the group, and never reach into the sort key', async () => {
  const tokens = [{ name: 't', hash: tokenHash(nodeDigest, 'token'), roles: ['write:room:'] }];
  const tokensFile = join(dir, 'tokens.json');
  writeFileSync(tokensFile, JSON.stringify({ tokens }), { mode: 0o600 });
  await using node = await startNode({ security: { tokensFile }, defaults: ['room:7=lww'] });
  const db = connect(node.url, { token: 'token' });
  for (const key of [
    ['room:7', 'a'],
    ['room:', '7'],
  ]) {
    await db.put(key, 'one');
    await db.put(key, 'two');
  }
  assert.deepEqual((await db.range('room:7').next()).value.texts(), ['two']);
  assert.equal((await db.range('room:').next()).value.values.length, 2);
  await assert.rejects(db.put(['room', ':7'], 'v'), { code: 'FORBIDDEN' });
  await assert.rejects(db.range('room', { prefix: ':' }).next(), { code: 'FORBIDDEN' });
  await db.close();
});

groups.run();
