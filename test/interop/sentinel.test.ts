/**
 * Sentinel clients outlast the faults of real nodes. The gate runs only ioredis, through a kill and
 * a rolling restart. The rest needs the package registry, `openssl` and Debian's python3-redis.
 */
import * as assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { eventually } from '../eventually.ts';
import { launch } from '../launch.ts';
import { cli } from '../live/harness.ts';
import { respClient } from '../redis/resp-client.ts';
import { IS_GATE } from '../runner/tiers.ts';
import { suite } from '../suite.ts';
import { CLIENTS, startClient } from './sentinel-clients.ts';

const sentinel = suite('Sentinel clients');
const inFullRun = IS_GATE ? () => undefined : sentinel;
const IDS = ['a', 'b', 'c'];
const dir = mkdtempSync(join(tmpdir(), 'coterie-sentinel-'));
const tokens = join(dir, 'tokens.json');
const ends = [];
let token, adminToken;

const run = (program, args) => execFileSync(program, args.split(' '), { cwd: dir, stdio: 'pipe' });
const addToken = async (role) =>
  (await cli(['token', 'add', '--file', tokens, '--name', role, '--role', role])).stdout.trim();

sentinel.before(async () => {
  token = await addToken('write');
  adminToken = await addToken('admin');
  writeFileSync(join(dir, 'admin'), adminToken, { mode: 0o600 });
  writeFileSync(join(dir, 'package.json'), '{"private": true}');
  if (!IS_GATE) run('npm', 'install --ignore-scripts --no-audit --no-fund redis@6.4.0');
});
sentinel.after.each(() => Promise.all(ends.splice(0).map((end) => end())));
sentinel.after(() => rmSync(dir, { recursive: true, force: true }));

const startNode = async (flags) => {
  const node = launch([
    'start',
    '--redis-sentinel',
    '--partitions=8',
    `--tokens-file=${tokens}`,
    ...flags,
  ]);
  ends.push(() => node.end('SIGKILL'));
  await node.listening();
  return node;
};

/** Starts three nodes, which keep their addresses when they restart, and clients of the node `a`. */
const startDeployment = async (flags = []) => {
  const data = mkdtempSync(join(dir, 'data-'));
  const free = await freePorts(6);
  const ports = Object.fromEntries(IDS.map((id, at) => [id, free[at]]));
  const urlOf = (id) => `ws://127.0.0.1:${free[3 + IDS.indexOf(id)]}`;
  const nodes = {};
  const start = async (id) => {
    nodes[id] = await startNode([
      ...`--id=${id} --bootstrap=a,b,c --listen=${urlOf(id)} --redis=${ports[id]}`.split(' '),
      `--data=${join(data, id)}`,
      ...IDS.map((other) => `--seed=${urlOf(other)}`),
      ...flags,
    ]);
  };
  const operate = async (id, command) => {
    const args = [...command.split(' '), '--token-file', join(dir, 'admin')];
    const { code, stderr } = await cli(args, urlOf(id));
    assert.equal(code, 0, stderr);
  };
  const call = async (id, command) => {
    using redis = respClient(`redis://127.0.0.1:${ports[id]}`);
    return (await redis.pipeline([['AUTH', adminToken], command]))[1];
  };
  await Promise.all(IDS.map(start));
  await operate('a', 'status --wait 2m');

  let clients = [];
  const served = (avoided) => Promise.all(clients.map((client) => client.served(avoided)));
  const endClients = () => Promise.all(clients.map((client) => client.end()));
  ends.push(endClients);
  // On a busy host, a client may time out at the first node and choose another.
  await eventually('all clients use the node a', async () => {
    await endClients();
    const names = IS_GATE ? ['ioredis'] : Object.keys(CLIENTS);
    clients = names.map((name) => startClient(name, { ports, token, dir }));
    await served();
    const subscribers = (await call('a', 'CLIENT LIST')).match(/ sub=1 /g) ?? [];
    return (
      subscribers.length >= clients.length && clients.every(({ seen }) => seen.node.at(-1) === 'a')
    );
  });

  const assertNoneLost = async () => {
    await endClients();
    for (const { name, key, seen } of clients) {
      const hasAll = async () =>
        Number((await call('b', ['GET', key])).slice(1)) >= seen.counted.length;
      await eventually(`every acknowledged INCR of ${name} is counted`, hasAll);
    }
  };
  return { ports, nodes, clients, start, operate, served, assertNoneLost };
};

sentinel('clients with a token outlast a kill', async () => {
  const { ports, nodes, served, assertNoneLost } = await startDeployment();
  using stranger = respClient(`redis://127.0.0.1:${ports.a}`);
  assert.match(await stranger.call('SENTINEL MASTERS'), /^-NOAUTH/);
  await nodes.a.end('SIGKILL');
  await served('a');
  await assertNoneLost();
});

sentinel('a rolling restart counts no INCR twice', async () => {
  const { nodes, clients, start, operate, served, assertNoneLost } = await startDeployment();
  for (const id of IDS) {
    assert.equal(await nodes[id].end(), 0);
    await served(id);
    await start(id);
    await operate(id, 'status --wait 2m');
  }
  await served();
  await assertNoneLost();
  for (const { name, seen } of clients) {
    assert.equal(
      seen.counted.find((count, at) => Number(count) !== at + 1),
      undefined,
      name,
    );
    if (name === 'ioredis') assert.deepEqual(seen.failed, []);
  }
});

inFullRun('clients leave a frozen node', async () => {
  const { nodes, served, assertNoneLost } = await startDeployment(['--allow-faults']);
  nodes.a.child.kill('SIGSTOP');
  await served('a');
  nodes.a.child.kill('SIGCONT');
  await served();
  await assertNoneLost();
});

inFullRun('clients leave a node behind a network partition', async () => {
  const { nodes, operate, served, assertNoneLost } = await startDeployment(['--allow-faults']);
  await Promise.all(['b', 'c'].map((peer) => operate('a', `fault cut ${peer}`)));
  await served('a');
  assert.match(nodes.a.log(), /redis\.failover/);
  await assertNoneLost();
});

inFullRun('node-redis reads from a replica, with a token for one prefix', async () => {
  const roles = '--role write:app: --role read:switch-master'.split(' ');
  const added = await cli(['token', 'add', '--file', tokens, '--name', 'app', ...roles]);
  const [port] = await freePorts(1);
  await startNode(['--listen=127.0.0.1:0', `--redis=${port}`, `--data=${join(dir, 'replica')}`]);
  const options = { password: added.stdout.trim() };
  const redis = createRequire(join(dir, 'package.json'))('redis').createSentinel({
    name: 'coterie',
    sentinelRootNodes: [{ host: '127.0.0.1', port }],
    nodeClientOptions: options,
    sentinelClientOptions: options,
    replicaPoolSize: 1,
  });
  ends.push(() => redis.destroy());
  await redis.on('error', () => undefined).connect();
  await redis.set('app:k', 'v');
  assert.equal(await redis.get('app:k'), 'v');
});

inFullRun('with redisAdvertise, a certificate needs only a DNS name', async () => {
  const subject = '-subj /CN=localhost -addext subjectAltName=DNS:localhost';
  run('openssl', `req -x509 -newkey ed25519 -nodes -keyout key.pem -out cert.pem ${subject}`);
  const tls = { ca: readFileSync(join(dir, 'cert.pem')) };
  const connectTo = async (port, flags) => {
    await startNode([
      ...`--listen=127.0.0.1:0 --redis=${port}`.split(' '),
      `--data=${join(dir, `tls-${port}`)}`,
      `--tls-cert=${join(dir, 'cert.pem')}`,
      `--tls-key=${join(dir, 'key.pem')}`,
      ...flags,
    ]);
    const errors = [];
    const redis = new Redis({
      name: 'coterie',
      sentinels: [{ host: 'localhost', port }],
      password: token,
      sentinelPassword: token,
      tls,
      sentinelTLS: tls,
      enableTLSForSentinelMode: true,
    }).on('error', ({ code }) => errors.push(code));
    ends.push(() => redis.disconnect());
    return { redis, errors };
  };
  const [named, unnamed] = await freePorts(2);
  const { redis } = await connectTo(named, [`--redis-advertise=localhost:${named}`]);
  assert.equal(await redis.incr('visits'), 1);
  const { errors } = await connectTo(unnamed, []);
  await eventually('the IP address is refused', () =>
    errors.includes('ERR_TLS_CERT_ALTNAME_INVALID'),
  );
});

inFullRun('each node of coterie cluster names its own port', async () => {
  const args = 'cluster --nodes 2 --port 0 --json --redis-sentinel --data'.split(' ');
  const cluster = launch([...args, join(dir, 'cluster')], { stdout: 'pipe' });
  ends.push(() => cluster.end());
  for (const { redis: url } of JSON.parse(await cluster.printed()).nodes) {
    using redis = respClient(url);
    const masters = async () => String(await redis.call('SENTINEL MASTERS'));
    await eventually(url, async () => (await masters()).includes(`$port,$${new URL(url).port},`));
  }
});

sentinel.run();
