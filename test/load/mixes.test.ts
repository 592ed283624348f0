/**
 * Ordinary heavy use of a healthy cluster is slowed, and never refused or cut off (RULES A20).
 * TEST_SEEDS runs more mixes, from TEST_FROM on. Needs the package registry, and Redis on the PATH.
 */
import * as assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../eventually.ts';
import { startRedis } from '../interop/redis-server.ts';
import { encoded, respClient } from '../redis/resp-client.ts';
import { IS_GATE } from '../runner/tiers.ts';
import { suite } from '../suite.ts';
import { ioredis, native, nodeRedisOf } from './drivers.ts';
import { NIGHTLY_JOBS, mixOf } from './mixes.ts';
import { runMix, storeValues } from './run-mix.ts';
import { startServers } from './servers.ts';

const load = suite('ordinary load');

const SEEDS = Number(process.env.TEST_SEEDS ?? (IS_GATE ? 0 : 5));
const FROM = Number(process.env.TEST_FROM ?? 28);
/** A request of the native client has a deadline, which a long queue uses up. */
const OF_DEADLINE = ['TIMEOUT', 'OVERLOADED', 'QUORUM_NOT_MET'];

const folder = mkdtempSync(join(tmpdir(), 'coterie-mixes-'));
const systems = {};
let nodeRedis;

load.before(async () => {
  writeFileSync(join(folder, 'package.json'), '{"private": true}');
  execFileSync('npm', ['install', '--ignore-scripts', '--no-audit', 'redis@6.4.0'], {
    cwd: folder,
  });
  nodeRedis = nodeRedisOf(createRequire(join(folder, 'package.json'))('redis'));
  const { url, end } = await startRedis();
  systems.Redis = { servers: [{ redis: url }], end };
  await storeValues({ redis: url });
  systems['one small node'] = await startServers(1, ['--memory=512MiB']);
  systems['three nodes'] = await startServers(3);
});

load.after(async () => {
  for (const { end } of Object.values(systems)) await end();
  rmSync(folder, { recursive: true, force: true });
});

const check = async (system, driver, mix, allowedCodes = []) => {
  const { succeeded, errors } = await runMix(systems[system].servers, driver, mix);
  const failures = errors.filter(({ code }) => !allowedCodes.includes(code));
  assert.equal(failures.length, 0, `${system}: ${failures[0]}, in ${JSON.stringify(mix)}`);
  assert.ok(succeeded > 0);
};

for (const [name, system] of [
  ['a bulk load', 'three nodes'],
  ['small scripts', 'one small node'],
  ['an MGET beside slow readers', 'one small node'],
  ['a busy program', 'one small node'],
  ['a busy program', 'three nodes'],
]) {
  load(`${name} on ${system}`, () => check(system, ioredis, NIGHTLY_JOBS[name]));
}

for (let seed = FROM; seed < FROM + SEEDS; seed++) {
  const system = seed % 2 === 0 ? 'one small node' : 'three nodes';

  load(`mix ${seed}: no command fails or counts twice on ${system}, as on Redis`, async () => {
    const driver = seed % 4 < 2 ? ioredis : nodeRedis;
    await check('Redis', driver, mixOf(seed));
    await check(system, driver, mixOf(seed));
  });

  load(`mix ${seed}: nothing of the native client counts twice on ${system}`, () =>
    check(system, native, mixOf(seed), OF_DEADLINE),
  );
}

load('far above that load, the writes of clients that have closed soon end', async () => {
  const [{ redis }] = systems['three nodes'].servers;
  const { hostname, port } = new URL(redis);
  const sockets = Array.from({ length: 200 }, (_, client) => {
    const pairs = Array.from({ length: 500 }, (__, at) => `late:${client}:${at} v`);
    const socket = connect(port, hostname).on('error', () => undefined);
    socket.write((encoded('INCR late') + encoded(`MSET ${pairs.join(' ')}`)).repeat(20));
    return socket.resume();
  });
  using client = respClient(redis);
  await eventually('the first writes', async () => (await client.call('GET late')) !== 'nil');
  for (const socket of sockets) socket.destroy();
  await sleep(15_000);
  assert.equal(await client.call('SET late 0'), '+OK');
  await sleep(5000);
  assert.equal(await client.call('GET late'), '$0');
  assert.match(await client.call('INFO clients'), /connected_clients:1\r/);
});

load.run();
