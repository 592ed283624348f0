/** The client and the command of each supported release, against one cluster of today's build. */
import * as assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LiveCluster } from '../live/harness.ts';
import { SUPPORTED } from '../release/build.ts';
import { checkCollections, writeCollections } from '../release/sample-collections.ts';
import { checkRows, writeRows } from '../release/sample-rows.ts';
import { checkSample, writeSample } from '../release/sample.ts';
import { suite } from '../suite.ts';
import { buildRelease, scratch, today } from './clusters.ts';
import { clientMessages, keyWorkloads } from './later-workloads.ts';
import { STRONG, clientWorkloads } from './workloads.ts';

const clients = suite("the clients of releases, against today's nodes");
const current = await today.load('./client');
const [tokensFile, keyFile] = ['tokens.json', 'shop.key'].map((name) => join(scratch, name));
let cluster, token, db;

const outputOf = async (build, args, env) => {
  const { code, stdout, stderr } = await build.cli(args, env);
  assert.equal(code, 0, `${args.join(' ')}: ${stderr}`);
  return stdout.trim();
};

const connectWith = (library, options) =>
  library.connect(cluster.urls, { token, timeoutMs: 30_000, ...options });

clients.before(async () => {
  const add = (what, ...args) => outputOf(today, [what, 'add', '--file', tokensFile, ...args]);
  await add('issuer', '--name=shop', '--role=write:user:', '--new-key', keyFile);
  token = await add('token', '--name=operator', '--role=admin');
  const flags = [`--tokens-file=${tokensFile}`, `--strong=${STRONG}`, '--partitions=8'];
  cluster = await LiveCluster.start(3, [...flags, '--request-timeout-ms=30000'], token);
  await cluster.until(({ features }) => features.pending.length === 0);
  db = connectWith(current);
  await writeRows(db, current);
  await writeCollections(db);
});

clients.after(async () => {
  await db?.close();
  await cluster?.end();
});

/** The calls that the sample makes, with `prefix` before each key. */
const prefixed = (client, prefix) => {
  const keyOf = (key) => Buffer.concat([Buffer.from(prefix), Buffer.from(key)]);
  const entryOf = (name) => [name, (key, ...rest) => client[name](keyOf(key), ...rest)];
  return Object.fromEntries(['get', 'put', 'delete', 'update'].map(entryOf));
};

const runWorkloads = async (workloads, old) => {
  for (const { step, check } of workloads) {
    for (const count of [1, 2, 3]) await step(count);
    for (const reader of [old, db]) await check(reader, 3);
  }
};

/** Command lines, and what they print. `@` is a prefix. */
const COMMANDS = [
  ['put @k one', /applied/],
  ['get @k', /^one$/],
  ['scan @', /:k$/],
  ['explain @k', /^n3 +owner/m],
  ['delete @k', /applied|deleted/],
  ['status --every-node', /^n3 .*ws:/m],
  ['hints --json', /"targets"/],
  ['top-keys --json', /"keys"/],
  ['increment @count', /^1$/],
  ['range room', /is carol/],
  ['features', /^enabled: .*strong/],
  ['strong list', /strong:/],
  ['set @string two --ttl 1h', /^/],
  ['get @string', /^two$/],
];

for (const commit of SUPPORTED) {
  const release = await buildRelease(commit);
  const library = await release.load('./client');

  clients(`${commit}: its client writes and reads every kind of key that it knows`, async () => {
    for (const coordination of ['server', 'client']) {
      const name = `${commit}:${coordination}`;
      await using old = connectWith(library, { coordination });
      await writeSample(prefixed(old, name), library);
      await checkSample(prefixed(old, name), library);
      await checkSample(prefixed(db, name), current);
      await checkRows(old, library);
      await runWorkloads(clientWorkloads(old, name), old);
      await checkCollections(old);
      const heard = await clientMessages(db, old, `${name}:in`);
      const published = await clientMessages(old, db, `${name}:out`);
      await runWorkloads([...keyWorkloads(old, name), heard, published], old);
    }
  });

  clients(`${commit}: a token that it signs has its rights, and no others`, async () => {
    const privateKey = readFileSync(keyFile, 'utf8');
    const claims = { issuer: 'shop', subject: commit, roles: [`write:user:${commit}:`] };
    const sign = () => library.signToken({ privateKey, ...claims, ttlMs: 600_000 });
    await using holder = connectWith(library, { token: sign });
    await runWorkloads(keyWorkloads(holder, `user:${commit}:key`, 0), holder);
    await assert.rejects(holder.put('user:other', 'v'), { code: 'FORBIDDEN' });
  });

  clients(`${commit}: its command reads, writes and shows the cluster`, async () => {
    const env = { COTERIE_URL: cluster.urls[0], COTERIE_TOKEN: token };
    const run = (...args) => outputOf(release, [...args, '--timeout=30s'], env);
    for (const [line, output] of COMMANDS) {
      assert.match(await run(...line.replace('@', `command:${commit}:`).split(' ')), output);
    }
    const backup = join(scratch, `backup-${commit}`);
    await run('backup', backup);
    assert.match(await outputOf(today, ['export', backup, `--prefix=command:${commit}`]), /"two"/);
    // The cluster holds keys, so a restore needs --yes.
    await run('restore', backup, '--yes');
    await checkCollections(db);
  });
}

clients.run();
