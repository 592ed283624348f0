/** The operator's commands refuse a node whose WELCOME names no release, as in 0.8.0. */
import * as assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import { Node } from '../../src/node/node.ts';
import { startNode } from '../nodes.ts';
import { SOURCE } from '../release/build.ts';
import { suite } from '../suite.ts';

const old = suite('the command beside a node that is too old');
const { cli } = SOURCE;
const dir = mkdtempSync(join(tmpdir(), 'coterie-too-old-'));
const starts = mock.method(Node.prototype, 'start');

old.after(() => {
  mock.reset();
  rmSync(dir, { recursive: true, force: true });
});

const hideRelease = () => {
  const { handler } = starts.mock.calls[0].this;
  const { welcome } = handler;
  handler.welcome = () => ({ ...welcome(), release: undefined });
};

old('it changes nothing, exits with 3 and names the upgrade step', async () => {
  await using node = await startNode({ id: 'n1', dataDir: join(dir, 'n1'), partitions: 2 });
  const run = (...args) => cli([...args, '--url', node.url, '--timeout', '60s']);
  const db = node.client();
  await db.put('k', 'v');
  assert.equal((await run('backup', join(dir, 'taken'))).code, 0);
  await db.delete('k');

  hideRelease();
  for (const args of [
    ['status'],
    ['status', '--wait'],
    ['transfers'],
    ['node', 'join', 'n2', '--yes'],
    ['backup', join(dir, 'refused')],
    ['restore', join(dir, 'taken')],
    ['restore', join(dir, 'taken'), '--key', 'k', '--overwrite', '--yes'],
  ]) {
    const { code, stderr } = await run(...args);
    assert.equal(code, 3, `${args}: ${stderr}`);
    assert.match(stderr, /n1 is older than 0\.9\.0\. Upgrade all nodes to 0\.9\.0 first/);
  }
  assert.equal(existsSync(join(dir, 'refused')), false);
  assert.equal((await db.get('k')).text(), undefined);
});

old.run();
