/** Peers that say what cannot be, and one that comes back too late: real nodes, real sockets. */
import * as assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createConnection, createServer } from 'node:net';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import {
  actorId,
  keyOfText,
  nodeId,
  partitionId,
  putId,
  startId,
} from '../../src/core/base/ids.ts';
import { encodeRecord } from '../../src/core/record/record-bytes.ts';
import { BLIND, EMPTY_RECORD, write } from '../../src/core/record/record.ts';
import type { RunningNode } from '../../src/index.ts';
import { encodeRegisters } from '../../src/node/cluster/membership/register-store.ts';
import type { PeerMessage } from '../../src/wire/peer-messages.ts';
import { eventually } from '../eventually.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { LiveCluster, cli } from './harness.ts';
import { greet, helloAs } from './stranger.ts';

const peers = suite('strange peers');
const dir = mkdtempSync(join(tmpdir(), 'coterie-strange-'));
let node: RunningNode;
peers.before(async () => {
  node = await startNode({
    ...{
      dataDir: join(dir, 'n1'),
      id: 'n1',
      bootstrap: 'n1',
      admin: '127.0.0.1:0',
    },
    partitions: 16,
  });
});
peers.after(async () => {
  await node.stop();
  rmSync(dir, { recursive: true, force: true });
});

/** A peer called n9 that was let in, and has said its first word. */
const linkedPeer = async () => {
  const { cluster } = node.status();
  const side = await greet(node.url, helloAs('n9', cluster), []);
  await side.say({ type: 'round.at', round: 0, floor: 0, entered: 0, forgotten: 0 });
  return side;
};

const metrics = async (): Promise<string> =>
  (await fetch(new URL('/metrics', node.inspectorUrl))).text();

/** How often nonsense of each kind was passed over. */
const nonsense = async (): Promise<Record<string, number>> => {
  const rows = (await metrics()).matchAll(
    /^coterie_peer_nonsense_total\{.*about="(\w+)".*\} (\d+)$/gm,
  );
  return Object.fromEntries([...rows].map(([, about, count]) => [about!, Number(count)]));
};

/** Says `messages`, and all that the node said until its first word of type `last`. */
const sayUntil = async (
  last: PeerMessage['type'],
  ...messages: PeerMessage[]
): Promise<readonly PeerMessage[]> => {
  const side = await linkedPeer();
  await side.say(...messages);
  for (let count = 1; ; count++) {
    const heard = await side.hears(count);
    if (heard === undefined) throw new Error(`the link ended: ${await side.closed}`);
    if (heard.type === last) break;
  }
  side.end();
  return side.heard;
};

/** Says `messages`, and waits until the node has answered a ping that came behind them. */
const sayAll = (...messages: PeerMessage[]): Promise<readonly PeerMessage[]> =>
  sayUntil('pong', ...messages, { type: 'ping', sentAtMs: 77 });

const ownership = async (): Promise<unknown> => {
  await using client = connect(node.url);
  return (await client.status())['nodes'];
};

peers('an incarnation of 2^53 is passed over and counted [bad input 20a]', async () => {
  const before = await ownership();
  const lie = { node: nodeId('n1'), incarnation: 2 ** 53 - 1, address: 'ws://evil.example:1' };
  await sayAll({ type: 'gossip.known', known: {}, announcements: [lie], answer: false });
  assert.deepEqual(await ownership(), before);
  assert.equal((await nonsense())['incarnation'], 1);
});

peers(
  'a register of owners nobody knows, or of no partition, is passed over [bad input 20b]',
  async () => {
    const before = await ownership();
    for (const [partition, owner] of [
      [3, 'n9'],
      [16, 'n1'],
    ] as const) {
      const register = { version: 2 ** 53 - 1, owners: [nodeId(owner)] };
      const registers = encodeRegisters(new Map([[partitionId(partition), register]]));
      await sayAll({ type: 'registers.known', registers, answer: false });
    }
    assert.deepEqual(await ownership(), before);
    assert.equal((await nonsense())['register'], 2);
  },
);

peers('a hint for somebody unknown is kept for nobody but the owners [bad input 20c]', async () => {
  const minted = write(EMPTY_RECORD, BLIND, {
    ...{ actor: actorId(startId('f'.repeat(16)), 1), putId: putId('0'.repeat(16)), mode: 'causal' },
    ...{ value: new TextEncoder().encode('brought'), writtenAt: Date.now(), nowMs: Date.now() },
  });
  assert.ok(minted.type === 'minted');
  const record = encodeRecord(minted.record, 'with-values');
  const ask = { type: 'write', request: 5, key: keyOfText('hinted'), durable: true } as const;
  await sayUntil('written', { ...ask, record, round: 0, hintFor: nodeId('nobody') });
  // It may have gone to the owners already.
  await eventually(
    'no hint for nobody is kept',
    async () => !(await metrics()).includes('target="nobody"'),
  );
  await using client = connect(node.url);
  assert.deepEqual((await client.get('hinted')).texts(), ['brought']);
});

peers('questions about no partition, branch or leaf get no answer [bad input 20d]', async () => {
  const heard = await sayAll(
    { type: 'branches.ask', request: 1, partition: 16 },
    { type: 'leaves.ask', request: 2, partition: 3, branch: 9999 },
    { type: 'records.ask', request: 3, partition: 3, leaves: [7, 7] },
    { type: 'records.ask', request: 4, partition: 3, leaves: [2 ** 53 - 1] },
    { type: 'branches.ask', request: 5, partition: 3 },
  );
  const answers = heard.filter(({ type }) => type === 'hashes' || type === 'records');
  assert.deepEqual(
    answers.map((answer) => 'request' in answer && answer.request),
    [5],
    'only what makes sense is answered',
  );
  assert.equal((await nonsense())['tree'], 4);
});

peers('an answer nobody asked for, said twice, changes nothing [bad input 20e]', async () => {
  const written = { type: 'written', request: 12, durable: true } as const;
  const heard = await sayAll(written, written, { type: 'delivered', batch: 7 });
  assert.ok(heard.every(({ type }) => type !== 'refused'));
  await using client = connect(node.url);
  await client.put('after', 'it');
  assert.deepEqual((await client.get('after')).texts(), ['it']);
});

peers('a retired id: told with 4410, it says why and exits with 5 [bad input 19c]', async () => {
  const cluster = await LiveCluster.start(3, ['--removed-return-ms', '1s', '--partitions', '8']);
  try {
    await cluster.kill('n3');
    const removed = await cli(['node', 'remove', 'n3', '--yes'], cluster.urlOf('n1'));
    assert.equal(removed.code, 0, removed.stderr);
    assert.match(
      removed.stdout,
      /^warning: with only 2 nodes, .* N = 3 /m,
      'also if nobody asked for a plan',
    );
    await cluster.until(({ nodes }) => nodes.length === 2);
    const { cluster: name } = (await statusOf(cluster.urlOf('n1'))) as { cluster: string };
    // The others count its time while they run: on a busy machine that takes as long as it takes.
    let end = '';
    const isRefused = async () => {
      const late = await greet(cluster.urlOf('n1'), helloAs('n3', name), []);
      const letIn = new Promise<string>((resolve) => setTimeout(resolve, 500, 'nothing'));
      end = await Promise.race([late.closed, letIn]);
      late.end();
      return end === '4410 removed too long ago to come back';
    };
    await eventually(() => `it is let in, or told ${end}`, isRefused);

    const args = [
      'start',
      '--id',
      'n3',
      '--data',
      cluster.dataDir('n3'),
      '--listen',
      '127.0.0.1:0',
    ];
    const { code, stderr } = await cli([...args, '--seed', cluster.urlOf('n1')]);
    assert.equal(code, 5, stderr);
    assert.match(stderr, /n1 says that n3 was removed .* too long ago to come back/);
    const way = `empty ${cluster.dataDir('n3')}, start the node with another --id`;
    assert.ok(stderr.includes(way), stderr);
    assert.match(stderr, /coterie node join/);
    assert.ok(existsSync(join(cluster.dataDir('n3'), 'coterie.mdb')), 'its data stays for people');
  } finally {
    await cluster.end();
  }
});

peers('whoever dials in a loop does not fill the log', async () => {
  const lines: string[] = [];
  const logTo = { write: (line: string) => void lines.push(line) };
  await using alone = await startNode({
    dataDir: join(dir, 'l1'),
    bootstrap: 'l1',
    id: 'l1',
    logTo,
  });
  const beganMs = performance.now();
  for (let dials = 0; dials < 300; dials++) {
    const stranger = await greet(alone.url, helloAs('n9', 'x'.repeat(3000)), []);
    await stranger.closed;
  }
  const about = lines.filter((line) => line.includes('peer.refused'));
  const minutes = (performance.now() - beganMs) / 60_000;
  assert.ok(about.length >= 100 && about.length <= 101 + 100 * minutes, `${about.length} lines`);
  assert.ok(
    about.every(({ length }) => length < 300),
    about[0],
  );
});

/** The first one or two may find it not listening yet. */
const SELF_DIALS = 4;

peers('a seed by a name that many share may lead to this very node first', async () => {
  const secretFile = join(dir, 'secret');
  writeFileSync(secretFile, 'of one cluster, and long enough for it\n', { mode: 0o600 });
  // With a secret both sides say who they are before either hangs up.
  const shared = { security: { secretFile } } as const;
  const founder = await startNode({
    ...shared,
    dataDir: join(dir, 'm1'),
    id: 'm1',
    bootstrap: 'm1',
    partitions: 8,
  });
  const [port] = await freePorts(1);
  let dials = 0;
  const name = createServer((socket) => {
    const to = dials++ < SELF_DIALS ? port! : Number(new URL(founder.url).port);
    const target = createConnection(to, '127.0.0.1');
    for (const each of [socket, target]) each.on('error', () => undefined);
    socket.pipe(target).pipe(socket);
  });
  await new Promise<void>((resolve) => name.listen(0, '127.0.0.1', resolve));
  const newcomer = await startNode({
    ...{ ...shared, dataDir: join(dir, 'm2'), id: 'm2', listen: `127.0.0.1:${port}` },
    seeds: [`ws://127.0.0.1:${(name.address() as AddressInfo).port}`],
  });
  try {
    await eventually(
      () => `still alone after ${dials} dials`,
      () => newcomer.status().cluster === founder.status().cluster,
    );
  } finally {
    await newcomer.stop();
    await founder.stop();
    name.close();
  }
});

const statusOf = async (url: string): Promise<unknown> => {
  const client = connect(url);
  try {
    return await client.status();
  } finally {
    await client.close();
  }
};

peers('a node of another cluster is named to operators, with what to do', async () => {
  const found = {
    dataDir: join(dir, 'c1'),
    bootstrap: 'c1',
    id: 'c1',
  } as const;
  await using first = await startNode(found);
  const { cluster } = first.status();
  await using second = await startNode({
    ...{ ...found, dataDir: join(dir, 'c2'), bootstrap: 'c2', id: 'c2' },
    seeds: [first.url],
  });
  const notes = () => second.status().notes.join();
  await eventually(notes, () =>
    notes().includes(`${first.url} is in another cluster, ${cluster}.`),
  );
});

peers('what a node of another cluster needs is not said of this one', async () => {
  const [port] = await freePorts(1);
  const [first, second] = [
    { dataDir: join(dir, 'd1'), id: 'd1' },
    { id: 'd2', listen: `127.0.0.1:${port}` },
  ] as const;
  await using one = await startNode({ ...first, bootstrap: 'd1,d2' });
  const seeds = [one.url];
  const founder = { ...second, dataDir: join(dir, 'd2'), bootstrap: 'd1,d2', seeds };
  await using two = await startNode(founder);
  await eventually('all addresses are known', () =>
    one.status().nodes.every(({ address }) => address !== ''),
  );
  // Otherwise d1 would report that it waits for d2, in place of the note below.
  await eventually('d1 is complete', () => one.status().incomplete === 0);
  await two.stop();
  // Its disk is lost, and the list of founders was changed since.
  await using lost = await startNode({
    ...founder,
    dataDir: join(dir, 'd2-again'),
    bootstrap: 'd1,d2@rack2',
  });
  await eventually('a note says to start d1', () =>
    lost.status().notes.join().includes('start node d1'),
  );
  const { stdout } = await cli(['status', '--every-node'], one.url);
  assert.match(stdout, /^note: d2 could not be asked: its address leads to another cluster, /m);
  assert.doesNotMatch(stdout, /start node d1|node remove d1/);
});

peers.run();
