/** Variables as `docker --env-file` passes them: with their quotes, comments and line ends. */
import * as assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import { launch } from '../launch.ts';
import { startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { typed } from './typed.ts';

const test = suite('environment files');
let dir;
test.before.each(() => void (dir = mkdtempSync(join(tmpdir(), 'coterie-env-'))));
test.after.each(() => rmSync(dir, { recursive: true, force: true }));

const effective = (env, flags = '') =>
  typed(`coterie config --effective ${flags}`, { cwd: dir, env });

/** Starts a node and stops it again. `code` is its exit code if it refused to start. */
const started = async (variables) => {
  const env = { ...process.env, ...variables };
  const { child } = launch(['start', '--listen', '127.0.0.1:0'], { env, cwd: dir });
  let [log, isClosed] = ['', false];
  child.stderr.on('data', (text) => (log += text));
  const closed = once(child, 'close').then(() => (isClosed = true));
  try {
    await eventually(
      () => log,
      () => isClosed || log.includes('"node.serving"'),
    );
    return { code: child.exitCode, log };
  } finally {
    child.kill('SIGKILL');
    await closed;
  }
};

test('a path or prefix with the syntax of an environment file is refused with the cause', async () => {
  for (const [name, text, cause, flag] of [
    ['DATA', '"store"', 'quotes', 'data'],
    ['DATA', 'store # a comment', 'a comment', 'data'],
    ['DATA', 'store\r', 'a CR', 'data'],
    ['DATA', 'store ', 'a space', 'data'],
    ['STRONG', "a:,'lock:',b:", 'quotes', 'strong'],
    ['STRONG', 'lock: #locks', 'a comment', 'strong'],
    ['DEFAULTS', '"cache:"=lww', 'quotes', 'defaults'],
    ['TLS_CERT', '“cert.pem”', 'quotes', 'tls-cert'],
    ['CONFIG', '"c.json"', 'quotes', 'config'],
  ]) {
    const { code, stderr } = await effective({ [`COTERIE_${name}`]: text });
    assert.equal(code, 2, text);
    assert.match(stderr, new RegExp(`COTERIE_${name} has ${cause}.* --${flag}\\b`));
  }
});

test('flags, and variables that are read as meant, are accepted', async () => {
  const env = {
    COTERIE_DATA: "bob's store#1",
    COTERIE_STRONG: '#tag:, USER#\r',
    COTERIE_DEFAULTS: '"',
  };
  const { code, stderr } = await effective(env, `--defaults '"a=lww' --tls-ca '"ca" # 1'`);
  assert.deepEqual([code, stderr], [0, '']);
});

test('a new node refuses to start, and creates nothing', async () => {
  const { code, log } = await started({ COTERIE_DATA: 'store', COTERIE_STRONG: '"lock:"' });
  assert.equal(code, 2, log);
  assert.match(log, /"node\.start\.failed".*COTERIE_STRONG has quotes/);
  assert.deepEqual(readdirSync(dir), []);
});

test.onUnix('Windows has no quotes in file names')('a node that has data only warns', async () => {
  const node = await startNode({ dataDir: join(dir, '"store"'), id: 'old', strong: ['"lock:"'] });
  await node.stop();
  const env = { COTERIE_DATA: '"store"', COTERIE_STRONG: '"lock:"' };
  const { code, log } = await started(env);
  assert.equal(code, null, log);
  assert.match(log, /"node":"old"/);
  const checked = await effective(env);
  assert.equal(checked.code, 0);
  for (const name of Object.keys(env)) {
    assert.match(log, new RegExp(`"node.ambiguous-setting".*${name} has quotes`));
    assert.match(checked.stderr, new RegExp(`${name} has quotes`));
  }
});

test.run();
