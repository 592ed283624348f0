/** Trouble shows in the status, the log and the metrics of real nodes when they first meet it. */
import * as assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openLmdbStorage } from '../../src/adapters/lmdb-storage.ts';
import type { Client } from '../../src/client/index.ts';
import type { StorageOp } from '../../src/ports/storage.ts';
import { openStorage } from '../../src/server/storage.ts';
import { eventually } from '../eventually.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { LiveCluster, cli } from './harness.ts';
import { startLoneNode } from './lone-node.ts';

const trouble = suite('trouble is seen');
const dir = mkdtempSync(join(tmpdir(), 'coterie-trouble-'));
trouble.after(() => rmSync(dir, { recursive: true, force: true }));

trouble('status --every-node names a cut link between two other nodes', async () => {
  const cluster = await LiveCluster.start(3, ['--allow-faults']);
  try {
    const status = async (...flags: string[]) =>
      (await cli(['status', '--every-node', ...flags], cluster.urlOf('n1'))).stdout;
    await cli(['fault', 'cut', 'n3'], cluster.urlOf('n2'));
    await cluster.until(
      ({ node, nodes }) => node === 'n1' || nodes.some(({ health }) => health === 'down'),
    );
    const text = await status();
    assert.match(text, /^n2 +serving +suspect \(for n3\)/m);
    assert.match(text, /^n3 +serving +suspect \(for n2\)/m);
    assert.equal(text.match(/the link between n2 and n3 is down/g)?.length, 1, text);
    await cli(['fault', 'heal', 'n3'], cluster.urlOf('n2'));
    await eventually('all are healthy again', async () => {
      const { nodes, notes } = JSON.parse(await status('--json'));
      return (
        notes.length === 0 && nodes.every(({ health }: { health: string }) => health === 'healthy')
      );
    });
  } finally {
    await cluster.end();
  }
});

/** Connects one client after another until one is refused with `reason`, then calls `look`. */
const crowd = async (url: string, reason: RegExp, look: () => Promise<void>): Promise<void> => {
  const clients: Client[] = [];
  try {
    await eventually(`a client is told ${reason}`, () => {
      // A refused client dials again until its deadline, so that is short.
      const client = connect(url, { timeoutMs: 500 });
      clients.push(client);
      return client.status().then(
        () => false,
        ({ message }: Error) => reason.test(message),
      );
    });
    await look();
  } finally {
    await Promise.all(clients.map((client) => client.close('now')));
  }
};

if (spawnSync('prlimit', ['--version']).error === undefined) {
  trouble('a node with 64 file descriptors says why it refuses clients', async () => {
    await using node = await startLoneNode(join(dir, 'descriptors'));
    await node.client.put('cart', 'milk');
    assert.equal(spawnSync('prlimit', ['--nofile=64', `--pid=${node.child.pid}`]).status, 0);
    await crowd(node.url, /out of file descriptors/, async () => {
      assert.match((await node.status()).notes.join('\n'), /n1 ran out of file descriptors/);
      await node.logged('node.connection.refused');
      assert.ok((await node.metric('coterie_connections_refused_total{reason="descriptors"')) > 0);
      assert.equal((await node.page('/livez')).status, 200);
    });
    await using later = connect(node.url);
    assert.equal((await later.get('cart')).values.length, 1);
  });

  trouble('a node without any free descriptor notices it by itself', async () => {
    await using node = await startLoneNode(join(dir, 'none'));
    await node.client.put('cart', 'milk');
    assert.equal(spawnSync('prlimit', ['--nofile=16', `--pid=${node.child.pid}`]).status, 0);
    await node.logged('node.descriptors.low');
    assert.match((await node.status()).notes.join('\n'), /n1 ran out of file descriptors/);
  });
}

trouble('a node at its limit of connections says so', async () => {
  await using node = await startLoneNode(join(dir, 'limit'), ['--links-connections-max', '3']);
  await node.client.put('cart', 'milk');
  await crowd(node.url, /hang up|ECONNRESET|EPIPE/, async () => {
    assert.match((await node.status()).notes.join('\n'), /n1 reached its connection limit/);
    await node.logged('node.connection.refused');
    assert.ok((await node.metric('coterie_connections_refused_total{reason="limit"')) > 0);
  });
});

const KEYS = Array.from({ length: 300 }, (_, i) => `stored:${i}`);
// Where things are in a page of LMDB (mdb.c: MDB_page_header).
const FLAGS_AT = 18;
const LEAF = 0x02;
const FIXED_SIZE_KEYS = 0x20;

/** Stores KEYS and flips `bit` in the flags of a page. Returns a key of it, then all it may hold. */
const damage = async (dataDir: string, bit: number): Promise<readonly string[]> => {
  const node = await startNode({ id: 'n1', dataDir });
  const client = node.client();
  await Promise.all(KEYS.map((key) => client.put(key, 'milk')));
  await node.stop();
  // Rows in the write log would be read from memory.
  const logged = openStorage(dataDir);
  const rows = logged.range('records', { limit: KEYS.length });
  await new Promise<void>((resolve) => logged.close(resolve));
  const base = openLmdbStorage(dataDir);
  const ops = [
    ...rows.map((row): StorageOp => ({ type: 'put', table: 'records', ...row })),
    ...base
      .range('log', { limit: 10_000 })
      .map(({ key }): StorageOp => ({ type: 'remove', table: 'log', key })),
  ];
  await new Promise((resolve) => base.commit(ops, resolve));
  await new Promise<void>((resolve) => base.close(resolve));

  const path = join(dataDir, 'coterie.mdb');
  const file = readFileSync(path);
  const pageBytes = file.readUInt32LE(48);
  const { key, value } = rows[KEYS.length / 2]!;
  const textOf = (name: Uint8Array) => Buffer.from(name.subarray(18)).toString();
  const keys = new Set([textOf(key)]);
  // Free pages may hold copies of the row, and nobody reads those.
  for (let at = 0; at < file.length; at += pageBytes) {
    const page = file.subarray(at, at + pageBytes);
    if (page[FLAGS_AT] !== LEAF || !page.includes(Buffer.concat([key, value]))) continue;
    page[FLAGS_AT] ^= bit;
    for (const row of rows) {
      if (page.includes(Buffer.concat([row.key, row.value]))) {
        keys.add(textOf(row.key));
      }
    }
  }
  writeFileSync(path, file);
  assert.ok(keys.size > 1);
  return [...keys];
};

trouble('a page that LMDB cannot read shows at the first get, and spoils no other', async () => {
  const dataDir = join(dir, 'unreadable');
  const lost = await damage(dataDir, LEAF);
  await using node = await startLoneNode(dataDir);
  await eventually('it is ready', async () => (await node.page('/readyz')).ok);
  await using client = connect(node.url, { retriesMax: 0 });
  const reads = await Promise.allSettled(KEYS.map((key) => client.get(key)));
  const failed = KEYS.filter((_, i) => reads[i]!.status === 'rejected');
  assert.ok(failed.includes(lost[0]!));
  assert.deepEqual(
    failed.filter((key) => !lost.includes(key)),
    [],
  );
  assert.match((await node.status()).notes.join('\n'), /data file of n1 is damaged \(failed reads/);
  await node.logged('disk.unreadable');
  assert.ok((await node.metric('coterie_storage_read_errors_total')) > 0);
  assert.equal((await node.page('/readyz')).status, 503);
});

trouble('a page that hides its rows shows at the first get of one', async () => {
  const dataDir = join(dir, 'hidden');
  const [lost] = await damage(dataDir, FIXED_SIZE_KEYS);
  await using node = await startLoneNode(dataDir);
  await node.client.get(lost!);
  assert.match((await node.status()).notes.join('\n'), /data file of n1 is damaged .*lost rows/);
  await node.logged('tree.miscounted');
  assert.ok((await node.metric('coterie_scrub_found_total{kind="miscounted"')) > 0);
});

trouble.run();
