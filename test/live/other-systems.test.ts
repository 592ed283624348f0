/** Nodes and commands under mocks of the file functions of Windows and macOS. */
import * as assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startNode } from '../../src/index.ts';
import { MAIN } from '../launch.ts';
import { suite } from '../suite.ts';

const systems = suite('other systems, by a mock');
const dir = mkdtempSync(join(tmpdir(), 'coterie-systems-'));
systems.after(() => rmSync(dir, { recursive: true, force: true }));

const urlOf = (path) => new URL(path, import.meta.url).href;

const runOn = async (system, args) => {
  const options = { cwd: dir, env: { ...process.env, MOCKED_SYSTEM: system }, timeout: 60_000 };
  const mocked = ['--import', urlOf('./system-mock.js'), ...args];
  return (await promisify(execFile)(process.execPath, mocked, options)).stdout;
};

const program = (code) => ['--input-type=module', '--eval', code];

systems('Windows: a node locks its directory, and keeps a value through compact', async () => {
  const start = `
    import { startNode } from '${urlOf('../../src/index.js')}';
    const options = { dataDir: 'windows', partitions: 4, logLevel: 'silent' };
    const node = await startNode(options);`;
  const first = `${start}
    await node.client().put('k', 'kept');
    await startNode(options).catch((error) => console.log(error.problem.type));
    await node.stop();`;
  assert.equal(await runOn('win32', program(first)), 'locked\n');
  await runOn('win32', [MAIN, 'compact', 'windows']);
  const second = `${start}
    console.log((await node.client().get('k')).text());
    await node.stop();`;
  assert.equal(await runOn('win32', program(second)), 'kept\n');
});

systems('Windows: a backup is written', async () => {
  const node = await startNode({ dataDir: join(dir, 'node'), partitions: 4, logLevel: 'silent' });
  try {
    await node.client().put('k', 'v');
    const said = await runOn('win32', [MAIN, 'backup', 'backup', '--url', node.url, '--json']);
    assert.equal(JSON.parse(said).records, 1);
  } finally {
    await node.stop();
  }
});

systems('macOS: a commit ends only after the drive has emptied its cache', async () => {
  const code = `
    import { openLmdbStorage } from '${urlOf('../../src/adapters/lmdb-storage.js')}';
    const storage = openLmdbStorage('.');
    const put = { type: 'put', table: 'meta', key: Uint8Array.of(1), value: Uint8Array.of(2) };
    console.log((await new Promise((done) => storage.commit([put], done))).type);
    await new Promise((done) => storage.close(done));`;
  assert.equal(await runOn('darwin', program(code)), 'synced\ndurable\n');
});

systems.run();
