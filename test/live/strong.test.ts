/** Strong keys at real processes: the commands, clients of every coordination, kills and backups. */
import * as assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { json } from '../../src/client/index.ts';
import { connect, startNode } from '../nodes.ts';
import { suite } from '../suite.ts';
import { LiveCluster, cli } from './harness.ts';

const strong = suite('strong keys at real nodes');
const LEASE = { ttlMs: 120_000 };
let cluster, db, clients;

strong.before(async () => {
  cluster = await LiveCluster.start(3, ['--strong', 'lock:,n:', '--partitions', '8']);
  clients = ['server', 'owner', 'client'].map((coordination) =>
    connect(cluster.urls, { retriesMax: 200, coordination }),
  );
  [db] = clients;
  await Promise.all(clients.map((client) => client.get('n:ready')));
});

strong.after(async () => {
  await Promise.all(clients?.map((client) => client.close('now')) ?? []);
  await cluster?.end();
});

/** Runs a command, checks its exit code and its output, and returns its stdout. */
const says = async (line, code, pattern, url = cluster.urls[0]) => {
  const ran = await cli([...(Array.isArray(line) ? line : line.split(' ')), '--timeout=60s'], url);
  assert.equal(ran.code, code, `${line}: ${ran.stdout}${ran.stderr}`);
  assert.match(ran.stdout + ran.stderr, pattern);
  return ran.stdout;
};
const times = (length, make) => Promise.all(Array.from({ length }, (_, i) => make(i)));
const nextToken = async (client) => {
  const lease = await client.lease('lock:job', LEASE);
  await lease.release();
  return lease.token;
};
const alone = (name, options) =>
  startNode({ dataDir: join(cluster.dir, name), partitions: 2, ...options });

strong('a prefix is added only while it is empty, and then has one winner', async () => {
  await db.put('user:old', 'v', { w: 3 });
  await says('strong add user:', 3, /user: cannot be made strong/);
  await says('strong add user:*', 2, /must not end in \*/);
  await db.delete('user:old', { w: 3 });
  await says('strong add user:,lock:', 0, /user: is strong\nlock: is strong/);
  const { prefixes } = JSON.parse(await says('strong --json', 0, /"shards":8/));
  assert.deepEqual(prefixes.at(-1), { prefix: 'user:', site: 'default', state: 'strong' });
  await says('status', 0, /strong prefixes: lock:, n: and user:/);
  const claim = (i) =>
    clients[i % 3].put('user:alice', `${i}`, { ifAbsent: true }).catch((error) => error);
  const outcomes = (await times(9, claim)).map(({ outcome }) => outcome);
  assert.deepEqual(outcomes.toSorted(), ['applied', ...Array(8).fill('refused')]);
  for (const client of clients) {
    const read = await client.get('user:alice');
    assert.deepEqual([read.text(), read.version], [`${outcomes.indexOf('applied')}`, 1]);
  }
  await says('put user:alice kept', 0, /; version 2\n/);
  await says('get user:alice --json', 0, /"version":2/);
  await says('explain user:alice', 0, /votes +version 2, in ballot \d+ of epoch 1/);
});

strong('increments and updates count exactly while their proposer is killed', async () => {
  const { strong: about } = await db.admin('strong.explain', { key: Buffer.from('n:') });
  const [proposer] = about.acceptors;
  const totals = [];
  await times(9, async (i) => {
    for (let each = 0; each < 8; each++) {
      const adding = clients[i % 3].increment(['n:', 'counter']);
      if (i === 0 && each === 2) await cluster.kill(proposer);
      totals.push(await adding);
      await clients[i % 3].as(json()).update(['n:', 'value'], ([n = 0]) => n + 1);
    }
  });
  assert.deepEqual([new Set(totals).size, Math.max(...totals)], [72, 72]);
  assert.equal((await db.get(['n:', 'value'])).text(), '72');
  await cluster.startNode(proposer);
  await cluster.until(({ nodes }) => nodes.every(({ health }) => health === 'healthy'));
});

strong('a restore needs the prefixes, writes only absent keys, and raises tokens', async () => {
  const backup = join(cluster.dir, 'backup');
  await says(['backup', backup], 0, /records/);
  const token = await nextToken(db);
  const node = await alone('other', { strong: ['user:'] });
  try {
    const other = node.client();
    await other.put('user:alice', 'newer');
    await says('status --wait', 3, /no node can be stopped safely: there is only one/, node.url);
    await says(['restore', backup, '--yes'], 3, /coterie strong add lock: n:\n/, node.url);
    await says('strong add lock: n:', 0, /n: is strong/, node.url);
    await says(['restore', backup, '--yes'], 0, /already had a value were kept/, node.url);
    assert.equal((await other.get('user:alice')).text(), 'newer');
    assert.equal(await other.increment(['n:', 'counter']), 73);
    assert.ok((await nextToken(other)) > token);
    const path = join(backup, 'manifest.json');
    writeFileSync(path, readFileSync(path, 'utf8').replace('"lock:"', '7'));
    await says(['restore', backup], 3, /expected strong to have prefixes/, node.url);
  } finally {
    await node.stop();
  }
});

strong('disks that are replaced one by one, with status --wait, lose no majority', async () => {
  for (const id of ['n1', 'n2']) {
    await cluster.kill(id);
    rmSync(cluster.dataDir(id), { recursive: true });
    await Promise.all([
      says('status --wait 60', 0, /safe to stop one node/),
      cluster.startNode(id),
    ]);
  }
  await says('strong', 0, /a majority of acceptors is reachable for each of 8/);
  assert.equal((await db.get('user:alice')).text(), 'kept');
});

strong('a lost majority fails until an operator accepts the loss', async () => {
  const token = await nextToken(db);
  await says('strong recover --yes', 0, /nothing to recover/);
  await cluster.kill('n3');
  // Now the survivor is part of every majority.
  await db.put('user:alice', 'kept');
  await cluster.kill('n2');
  await cluster.until(({ notes }) => notes.some((note) => note.includes('no majority')));
  await says('get user:alice', 3, /needs a majority of its acceptors, 2 of 3/);
  const [cause] = /n1\.\d+(?= .*QUORUM_NOT_MET)/.exec(await says('story', 0, /get +user:alice/));
  // Without the long timeout, for which it would wait for the nodes that are down.
  assert.match(
    (await cli(['story', cause], cluster.urls[0])).stdout,
    /choosing the proposer.*needs a majority/s,
  );
  await says('strong add late:', 3, /late: cannot be made strong: .*n2/);
  await says('strong', 0, /default +n2, n3 +- +8/);
  await says('strong recover --yes', 3, /no answer from n2, n3/);
  for (const id of ['n2', 'n3']) rmSync(cluster.dataDir(id), { recursive: true });
  await Promise.all(['n2', 'n3'].map((id) => cluster.startNode(id)));
  await cluster.until(({ nodes }) => nodes.every(({ health }) => health === 'healthy'));
  await cluster.until(({ notes }) => notes.some((note) => note.includes('no majority')));
  await says(
    'status --wait 1ms --json',
    4,
    /"not yet".*n2 cannot vote yet on the strong keys of 8/,
  );
  await says('strong recover', 3, /n2, n3 +n1 +8\n.*may be lost.*add --yes/s);
  await says('strong recover --yes', 0, /recovered the strong keys of 8 partitions/);
  assert.equal((await db.get('user:alice')).text(), 'kept');
  assert.ok((await nextToken(db)) > token);
});

strong('a node keeps its vote through a compaction, and not if it was restored', async () => {
  const during = async (options, task) => {
    const node = await alone('single', { strong: ['s:'], ...options });
    await task(node.client()).finally(() => node.stop());
  };
  await during({}, (own) => own.put('s:k', 'v'));
  assert.equal((await cli(['compact', join(cluster.dir, 'single')])).code, 0);
  await during({}, async (own) => assert.equal((await own.get('s:k')).text(), 'v'));
  await during({ restored: true }, (own) => assert.rejects(own.get('s:k'), /has lost its disk/));
});

strong('prefixes that were probably meant otherwise found no cluster', async () => {
  const sites = { id: 'a', bootstrap: 'eu/a,us/b', strong: ['s:'] };
  for (const [options, message] of [
    [{ strong: ['a', 'ab'] }, /a and ab overlap/],
    [{ strong: 'lock: user:' }, /must not end in \* or contain a space/],
    [{ strong: true }, /strong: expected/],
    [{ strong: ['x'.repeat(1025)] }, /1-1024 bytes/],
    [{ strongSite: 'eu' }, /needs --strong/],
    [sites, /one of eu, us, found nothing/],
    [{ ...sites, strongSite: 'asia' }, /found asia/],
  ]) {
    await assert.rejects(alone('never', options), { name: 'RangeError', message });
  }
  const node = await alone('never', { ...sites, strongSite: 'us' });
  const [{ site }] = node.status().strong;
  await says('strong add t:', 2, /--site is required.*Choose the home site/, node.url).finally(() =>
    node.stop(),
  );
  assert.equal(site, 'us');
});

strong.run();
