/** The likeliest troubles of a first day: the status names the cause first, in at most three notes. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { verdictOf } from '../../src/inspector/data/verdict.ts';
import { eventually } from '../eventually.ts';
import { startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { cli } from './harness.ts';

const firstDay = suite('a first day');
const dir = mkdtempSync(join(tmpdir(), 'coterie-first-day-'));
const NOTES_MAX = 3;
let running = [];

firstDay.after.each(async () => {
  await Promise.all(running.map((node) => node.stop()));
  running = [];
});
firstDay.after(() => rmSync(dir, { recursive: true, force: true }));

/** Starts a founder of `a,b,c` whose seeds are the running nodes. */
const start = async (id, options = {}) => {
  const seeds = running.map(({ url }) => url);
  const node = await startNode({ id, bootstrap: 'a,b,c', seeds, ...options });
  running.push(node);
  return node;
};

const stop = async (node) => {
  running = running.filter((each) => each !== node);
  await node.stop();
};

const startAll = async (options = {}) => {
  const nodes = [await start('a', options), await start('b', options), await start('c', options)];
  const isSettled = (node) =>
    Object.keys(node.status().notesByCode).every((code) => code.startsWith('disk-'));
  await eventually('a settled cluster', () => nodes.every(isSettled));
  return nodes;
};

const withSecret = (secret) => {
  const secretFile = join(dir, secret);
  writeFileSync(secretFile, secret.repeat(32), { mode: 0o600 });
  return { security: { secretFile } };
};

/** Checks the findings of `coterie status` at `node`, alone and with those of the nodes it knows. */
const names = async (node, cause) => {
  const findings = () => {
    const own = node.status();
    const known = running.filter(({ url }) => own.nodes.some(({ address }) => address === url));
    const others = known.map((each) => each.status());
    return [verdictOf(own).findings, verdictOf(own, others).findings];
  };
  let found;
  await eventually(
    () => `${cause} is not the first of at most three: ${JSON.stringify(found, undefined, 1)}`,
    () => (found = findings()).every((all) => cause.test(all[0]) && all.length <= NOTES_MAX),
  );
  return found[1];
};

firstDay('the first of three founders runs', async () => {
  const a = await start('a');
  const findings = await names(a, /^the cluster is still forming: start nodes b and c\./);
  assert.deepEqual([findings.length, a.status().notes], [1, findings]);
  assert.deepEqual(a.status().notesByCode, { 'cluster-forming': findings });
  await assert.rejects(a.client().set('k', 'v', { timeoutMs: 200 }), {
    code: 'NOT_READY',
    message: findings[0],
  });
  const { stdout } = await cli(['status', '--every-node'], a.url);
  assert.deepEqual(stdout.match(/(?<=^note: ).*/gm), findings);
});

firstDay('two of three founders run, with strong keys', async () => {
  const a = await start('a', { strong: ['lock:'] });
  await start('b', { strong: ['lock:'] });
  assert.equal((await names(a, /^the cluster is still forming: start node c\./)).length, 1);
});

firstDay('the founders have no seeds', async () => {
  const a = await start('a');
  for (const id of ['b', 'c']) await start(id, { seeds: [] });
  await names(a, /still forming.*--seed/);
});

firstDay('a founder has another bootstrap list', async () => {
  await start('a');
  await start('b');
  await names(await start('c', { bootstrap: 'a,b,c,d' }), /is in another cluster/);
});

firstDay('a founder has another secret', async () => {
  await start('a', withSecret('x'));
  await start('b', withSecret('x'));
  await names(await start('c', withSecret('y')), /refuse each other.*secret/);
});

firstDay('a single node runs', async () => {
  await names(await start('a', { bootstrap: undefined }), /^the cluster has only 1 node/);
});

firstDay('a new node waits to be joined', async () => {
  await startAll();
  await names(await start('d', { bootstrap: undefined }), /^d is not a member.*node join d/);
});

firstDay('one node is down, and then two', async () => {
  const [a, b, c] = await startAll({ strong: ['lock:'], config: { suspicion: {} } });
  await stop(c);
  await a.client().set('k', 'v');
  await names(a, /^c is down or unreachable from a\. Start it/);
  await stop(b);
  await names(a, /^b and c are down or unreachable from a\./);
});

firstDay('a node starts on an empty directory while another is down', async () => {
  const [, b, c] = await startAll({ strong: ['lock:'], config: { suspicion: {} } });
  await Promise.all([stop(b), stop(c)]);
  await names(await start('b', { strong: ['lock:'] }), /^c has been down for .* Start c/);
});

const { bavail, bsize } = statfsSync(tmpdir());
const onSmallDisk = firstDay.skipIf(bavail * bsize >= 2 ** 40, 'the reserve is at most 1 TiB');

onSmallDisk('the disk that three nodes share is full', async () => {
  const [a] = await startAll({ config: { replica: { freeBytesMin: 2 ** 40 } } });
  await names(a, /^the disk of a is full/);
});

firstDay.run();
