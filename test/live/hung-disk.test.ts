/** A node whose commit really hangs, since another process holds the write lock of its file. */
import * as assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { lockDataDirectory } from '../../src/adapters/data-lock.ts';
import { startNode } from '../../src/index.ts';
import { eventually } from '../eventually.ts';
import { MAIN } from '../launch.ts';
import { ROOT } from '../release/build.ts';
import { suite } from '../suite.ts';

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

/** Starts a node behind the words `before`, lets its last commit hang, and returns how it ends. */
const endOf = async (name, before) => {
  const dataDir = join(dir, name);
  const flags = ['--data', dataDir, '--listen', ':0', '--admin', 'off'];
  const [command, ...args] = [...before, process.execPath, MAIN, 'start', ...flags];
  const child = spawn(command, args, { cwd: dir, stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  child.stderr.on('data', (text) => (log += text));
  try {
    await eventually('it serves', () => log.includes('node.serving'));
    await using _ = await blockCommits(dataDir);
    const [, address] = /"address":"(ws:[^"]+)"/.exec(log);
    spawnSync(process.execPath, [MAIN, 'put', 'k', 'v', '--url', address, '--timeout', '1s']);
    const end = await once(child, 'close', { signal: AbortSignal.timeout(30_000) });
    assert.match(log, /the node stopped: commit failed: a commit took longer than/);
    assert.ok(existsSync(join(dataDir, 'LOCK')), 'it has kept its lock to the end');
    return end;
  } finally {
    child.kill('SIGKILL');
  }
};

hung('its process ends by a signal', async () => {
  assert.deepEqual(await endOf('plain', []), [null, 'SIGKILL']);
});

const AS_FIRST = ['prlimit', '--core=0', 'unshare', '--pid', '--kill-child'];
if (spawnSync(AS_FIRST[0], [...AS_FIRST.slice(1), 'true']).status === 0) {
  hung('it ends as process 1, too', async () => {
    assert.notEqual((await endOf('first', AS_FIRST))[0], 0);
  });
}

hung('with onFailure it lives on, and stop keeps the lock until the commit ends', async () => {
  const dataDir = join(dir, 'embedded');
  let reason = '';
  const onFailure = (why) => (reason = why);
  await using node = await startNode({ dataDir, partitions: 4, logLevel: 'silent', onFailure });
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
