/** `npm run bench -- collections`: what one member costs in a small set or map, and in a large one. */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { Nodes } from '../cluster/nodes.ts';
import { connectionTo } from '../peers/valkey.ts';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger } from '../support/flags.ts';
import { temporaryFolder } from '../support/folder.ts';
import { writeJson } from '../support/table.ts';

type Flags = {
  readonly members: number;
  readonly requests: number;
  readonly sites?: true;
  readonly profile?: string;
  readonly json?: string;
};

type Case = { readonly command: string; readonly type: 'map' | 'set' };
type Cost = { seconds: number; stallMs: number };
type Cluster = { readonly nodes: Nodes; readonly sites: readonly (readonly Redis[])[] };

const SMALL = 10;
const MEMBER_BYTES = 30;
const FILLED_AT_ONCE = 5000;
/** The two sizes take turns, after a round that warms the nodes up. */
const ROUNDS = 3;
const HSET: Case = { command: 'HSET', type: 'map' };
const CASES: readonly Case[] = [
  HSET,
  { command: 'SADD', type: 'set' },
  { command: 'HGET', type: 'map' },
  { command: 'SISMEMBER', type: 'set' },
  { command: 'HLEN', type: 'map' },
];

const flags = wakefulCommand('npm run bench -- collections')
  .description('CPU of all nodes for a command on one member, with one in flight in each site.')
  .option('--members <count>', 'of the large set and map', positiveInteger, 100_000)
  .option('--requests <count>', 'for each size and site, in each round', positiveInteger, 400)
  .option('--sites', 'two sites of three nodes, 40 ms apart, that both write the map')
  .option('--profile <dir>', 'each node leaves a CPU profile there')
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<Flags>();

const stalls = temporaryFolder('stalls');

/** The name and the value of a field have half of the bytes each. */
const argsOf = ({ command, type }: Case, member: number): readonly string[] => {
  const name = String(member).padStart(type === 'set' ? MEMBER_BYTES : MEMBER_BYTES / 2, 'm');
  return command === 'HLEN' ? [] : command === 'HSET' ? [name, name] : [name];
};

const fill = async (redis: Redis, write: Case, size: number): Promise<void> => {
  for (let from = 0; from < size; from += FILLED_AT_ONCE) {
    const length = Math.min(FILLED_AT_ONCE, size - from);
    const args = Array.from({ length }, (_, at) => argsOf(write, from + at)).flat();
    await redis.call(write.command, [write.type + size, ...args]);
  }
};

/** The longest stall of any node since the last call, ms. */
const longestStall = async (nodes: Nodes): Promise<number> => {
  let longestMs = 0;
  for (const pid of nodes.pids) {
    const path = join(stalls.path, String(pid));
    process.kill(pid, 'SIGUSR2');
    while (!existsSync(path) && nodes.surprises.length === 0) await sleep(5);
    longestMs = Math.max(longestMs, Number(readFileSync(path, 'utf8')));
    rmSync(path);
  }
  return longestMs;
};

const costOf = async ({ nodes, sites }: Cluster, measured: Case, size: number): Promise<Cost> => {
  await longestStall(nodes);
  const before = nodes.cpu.seconds;
  const send = async (site: readonly Redis[]): Promise<void> => {
    for (let at = 0; at < flags.requests; at++) {
      const args = argsOf(measured, Math.floor(Math.random() * size));
      await site[at % site.length]!.call(measured.command, [measured.type + size, ...args]);
    }
  };
  await Promise.all(sites.map(send));
  // Replicas that nobody waited for commit within this time.
  await sleep(150);
  return { seconds: nodes.cpu.seconds - before, stallMs: await longestStall(nodes) };
};

const rowOf = async (
  cluster: Cluster,
  measured: Case,
): Promise<Record<string, string | number>> => {
  const sum = { small: 0, large: 0, stallMs: 0 };
  for (let round = 0; round <= ROUNDS; round++) {
    const small = await costOf(cluster, measured, SMALL);
    const large = await costOf(cluster, measured, flags.members);
    if (round === 0) continue;
    sum.small += small.seconds;
    sum.large += large.seconds;
    sum.stallMs = Math.max(sum.stallMs, large.stallMs);
  }
  const requests = ROUNDS * flags.requests * cluster.sites.length;
  return {
    command: measured.command,
    'small, µs': Math.round((1e6 * sum.small) / requests),
    'large, µs': Math.round((1e6 * sum.large) / requests),
    ratio: Number((sum.large / sum.small).toFixed(2)),
    'longest stall, ms': Math.round(sum.stallMs),
  };
};

const count = flags.sites ? 6 : 3;
const nodes = await Nodes.start({
  nodes: count,
  sites: flags.sites && ['eu', 'eu', 'eu', 'us', 'us', 'us'],
  redisPorts: await freePorts(count),
  profileDir: flags.profile,
  settings: {
    NODE_OPTIONS: `--import ${new URL('stall-probe.js', import.meta.url)}`,
    STALLS_DIR: stalls.path,
    COTERIE_LINKS_SITE_DELAY_MS: '40',
  },
});
const connections = nodes.redisUrls.map(connectionTo);
try {
  const sites = flags.sites ? [connections.slice(0, 3), connections.slice(3)] : [connections];
  const rows = [];
  for (const measured of flags.sites ? [HSET] : CASES) {
    console.error(`measuring ${measured.command}`);
    if (['HSET', 'SADD'].includes(measured.command)) {
      for (const size of [SMALL, flags.members]) await fill(connections[0]!, measured, size);
    }
    // The other site receives the map in the background.
    while ((await connections.at(-1)!.hlen(`map${flags.members}`)) < flags.members)
      await sleep(100);
    rows.push(await rowOf({ nodes, sites }, measured));
  }
  console.table(rows);
  if (flags.json !== undefined) writeJson(flags.json, { options: flags, rows });
} finally {
  for (const connection of connections) connection.disconnect();
  await nodes.stop();
  stalls.remove();
}
