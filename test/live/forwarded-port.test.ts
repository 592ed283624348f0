/**
 * Commands that ask every node, from a place where only one forwarded port leads to the cluster.
 *
 * Each node advertises a forwarder that stops taking connections once the nodes are linked. The nodes
 * keep their links, and a command finds nothing at the advertised addresses.
 */
import * as assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createConnection, createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import type { BackupManifest } from '../../src/core/backup/backup.ts';
import { eventually } from '../eventually.ts';
import { startCluster } from '../nodes.ts';
import { suite } from '../suite.ts';
import { cli } from './harness.ts';

const forwarded = suite('through a forwarded port');
const dir = mkdtempSync(join(tmpdir(), 'coterie-forwarded-'));
const cleanups: (() => unknown)[] = [];

forwarded.after(async () => {
  await Promise.all(cleanups.map((cleanup) => cleanup()));
  rmSync(dir, { recursive: true, force: true });
});

/** Forwards new connections to `port`, which can be changed; 0 drops them. */
const forwarderTo = async (port: number) => {
  const forwarder = { port, url: '' };
  const server = createServer((client) => {
    if (forwarder.port === 0) return void client.destroy();
    const node = createConnection(forwarder.port, '127.0.0.1');
    for (const [from, to] of [
      [client, node],
      [node, client],
    ] as const) {
      from.on('error', () => undefined).on('close', () => to.destroy());
      from.pipe(to);
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  cleanups.push(() => server.close());
  forwarder.url = `ws://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return forwarder;
};

const startForwarded = async (ids: readonly string[]) => {
  const ports = await freePorts(ids.length);
  const advertised = await Promise.all(ports.map(forwarderTo));
  const { nodes, end } = await startCluster(ids, (_, i) => ({
    listen: `127.0.0.1:${ports[i]}`,
    advertise: advertised[i]!.url,
    seeds: advertised.toSpliced(i, 1).map(({ url }) => url),
  }));
  cleanups.push(end);
  await eventually('all addresses are known', () =>
    nodes.every((node) => node.status().nodes.every(({ address }) => address !== '')),
  );
  for (const forwarder of advertised) forwarder.port = 0;
  return { nodes, ports, advertised, url: (await forwarderTo(ports[0]!)).url };
};

const IDS = ['n1', 'n2', 'n3', 'n4'];
const KEYS = Array.from({ length: 40 }, (_, i) => `k${i}`);
const folder = join(dir, 'backup');
let main: Awaited<ReturnType<typeof startForwarded>>;
let other: typeof main;

const succeeds = async (args: readonly string[], url = main.url): Promise<string> => {
  const { code, stdout, stderr } = await cli(args, url);
  assert.equal(code, 0, stderr);
  return stdout;
};

forwarded('a backup is complete, whatever the advertised addresses lead to', async () => {
  [main, other] = await Promise.all([startForwarded(IDS), startForwarded(['n2'])]);
  for (const key of KEYS) await main.nodes[0]!.client().put(key, key, { w: 3 });
  await other.nodes[0]!.client().put('of another cluster', 'v');
  main.advertised[1]!.port = other.ports[0]!;
  main.advertised[2]!.port = main.ports[0]!;
  assert.match(await succeeds(['backup', folder]), /^40 records/);
  const manifest = readFileSync(join(folder, 'manifest.json'), 'utf8');
  const { files, nodes } = JSON.parse(manifest) as BackupManifest;
  assert.deepEqual(nodes.toSorted(), IDS);
  assert.ok(files.every(({ complete, sources }) => complete && sources.length === 3));
});

forwarded('a restore merges all records', async () => {
  assert.match(await succeeds(['restore', folder, '--yes'], other.url), /^40 records merged/);
  for (const key of KEYS) assert.equal((await other.nodes[0]!.client().get(key)).text(), key);
  assert.match(await succeeds(['restore', folder, '--yes']), /^40 records merged/);
});

forwarded('commands for every node reach every node', async () => {
  const answers = JSON.parse(await succeeds(['hints', '--every-node', '--json'])) as object;
  assert.doesNotMatch(JSON.stringify(answers), /unreachable/);
  assert.doesNotMatch(await succeeds(['status', '--every-node']), /could not be asked|another/);
  const set = await succeeds(['config', 'set', 'slowRequestMs', '1234', '--every-node']);
  assert.deepEqual(set.match(/^n\d(?=: slowRequestMs = )/gm), IDS);
});

forwarded('a node tells what it cannot relay', async () => {
  const relay = (args: Record<string, unknown>) => main.nodes[0]!.client().admin('relay', args);
  const codeOf = async (args: Record<string, unknown>) =>
    ((await relay(args))['failed'] as { code: string }).code;
  assert.equal(await codeOf({ node: 'n9', command: 'status' }), 'UNREACHABLE');
  assert.equal(await codeOf({ node: 'n2', command: 'no such command' }), 'BAD_ARGUMENT');
  for (const args of [
    { command: 'status' },
    { node: 'n2', command: 'relay' },
    { node: 'n2', command: 'status', args: [] },
  ]) {
    await assert.rejects(relay(args), { code: 'BAD_ARGUMENT' });
  }
});

forwarded.run();
