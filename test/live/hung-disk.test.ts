/** A node whose commit really hangs, since another process holds the write lock of its file. */
import * as assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { lockDataDirectory } from '../../src/adapters/data-lock.ts';
import { eventually } from '../eventually.ts';
import { MAIN } from '../launch.ts';
import { startNode } from '../nodes.ts';
import { ROOT } from '../release/build.ts';
import { suite } from '../suite.ts';
import { MAY_BE_FIRST, startCommand } from './process-1.ts';

const hung = suite('a hung disk');
const dir = mkdtempSync(join(tmpdir(), 'coterie-hung-'));
hung.after(() => rmSync(dir, { recursive: true, force: true }));

const LATE = /commit failed: a commit took longer than/;

/** No commit in `dataDir` ends until the result is disposed of. */
const blockCommits = async (dataDir) => {
  const program = `import { open } from 'lmdb';
    import { readSync, writeSync } from 'node:fs';
    const root = open({ path: process.argv[1], noSubdir: true, overlappingSync: false });
    root.transactionSync(() => { writeSync(1, 'held'); readSync(0, Buffer.alloc(1)); });`;
  const args = ['--input-type=module', '--eval', program, join(dataDir, 'coterie.mdb')];
  const child = spawn(process.execPath, args, { cwd: ROOT, stdio: ['pipe', 'pipe', 'inherit'] });
  await once(child.stdout, 'data');
  return {
    [Symbol.asyncDispose]: async () => {
      child.stdin.end();
      await once(child, 'exit');
    },
  };
};

/** Starts a node, lets its last commit hang, sends it `signals`, and returns how it ends. */
const endOf = async (name, isFirst, signals = []) => {
  const dataDir = join(dir, name);
  const args = ['start', '--data', dataDir, '--listen', ':0', '--admin', 'off'];
  using node = startCommand(args, isFirst, dir);
  await eventually('it serves', () => node.log().includes('node.serving'));
  await using _ = await blockCommits(dataDir);
  const [, address] = /"address":"(ws:[^"]+)"/.exec(node.log());
  spawnSync(process.execPath, [MAIN, 'put', 'k', 'v', '--url', address, '--timeout', '1s']);
  for (const signal of signals) node.insist(signal);
  const end = await node.ended();
  if (signals.length === 0) {
    assert.match(node.log(), /the node stopped: commit failed: a commit took longer than/);
  }
  assert.ok(existsSync(join(dataDir, 'LOCK')), 'it has kept its lock to the end');
  return end;
};

hung('its process ends by a signal', async () => {
  assert.deepEqual(await endOf('plain', false), [null, 'SIGKILL']);
});

if (MAY_BE_FIRST) {
  hung('it ends as process 1, too', async () => {
    assert.notEqual((await endOf('first', true))[0], 0);
  });
}

hung('a second signal ends it', async () => {
  assert.notEqual((await endOf('told', MAY_BE_FIRST, ['SIGTERM', 'SIGINT']))[0], 0);
});

hung('with onFailure it lives on, and stop keeps the lock until the commit ends', async () => {
  const dataDir = join(dir, 'embedded');
  let reason = '';
  const onFailure = (why) => (reason = why);
  await using node = await startNode({ dataDir, partitions: 4, onFailure });
  await node.client().put('k', 'v');
  {
    await using _ = await blockCommits(dataDir);
    await assert.rejects(node.client().put('k', 'v', { timeoutMs: 500 }));
    await eventually('it fails', () => LATE.test(reason));
    await node.stop();
    assert.throws(() => lockDataDirectory(dataDir), /in use/);
  }
  await eventually('it is unlocked', () => !existsSync(join(dataDir, 'LOCK')));
});

hung.run();
