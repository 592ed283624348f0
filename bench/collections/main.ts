/** `npm run bench -- collections`: what one member costs in a small collection, and in a large one. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { Nodes } from '../cluster/nodes.ts';
import { connectionTo } from '../peers/valkey.ts';
import { wakefulCommand } from '../support/awake.ts';
import { positiveInteger } from '../support/flags.ts';
import { Probes } from '../support/probes.ts';
import { writeJson } from '../support/table.ts';

type Flags = {
  readonly members: number;
  readonly requests: number;
  readonly sites?: true;
  readonly profile?: string;
  readonly json?: string;
};

type Type = 'map' | 'set' | 'zset' | 'list';
type Args = readonly (string | number)[];
type Case = {
  readonly command: string;
  readonly type: Type;
  readonly argsOf: (member: number) => Args;
  /** Gives a list its size back after `count` commands, with one more command. */
  readonly restore?: (redis: Redis, key: string, count: number) => Promise<unknown>;
};
type Cost = { seconds: number; stallMs: number };
type Cluster = { readonly nodes: Nodes; readonly sites: readonly (readonly Redis[])[] };

const SMALL: Readonly<Record<Type, number>> = { map: 10, set: 10, zset: 100, list: 100 };
const MEMBER_BYTES = 30;
const FILLED_AT_ONCE = 5000;
const RESTORED_AT_ONCE = 25;
/** The two sizes take turns, after a round that warms the nodes up. */
const ROUNDS = 3;

const nameOf = (at: number, bytes = MEMBER_BYTES): string => String(at).padStart(bytes, 'm');
const member = (at: number): Args => [nameOf(at)];
/** The name and the value of a field have half of the bytes each. */
const field = (at: number): Args => [nameOf(at, MEMBER_BYTES / 2)];

const HSET: Case = { command: 'HSET', type: 'map', argsOf: (at) => [...field(at), ...field(at)] };
const ZADD: Case = { command: 'ZADD', type: 'zset', argsOf: (at) => [Math.random(), nameOf(at)] };
/** The first case of each type fills its keys. */
const CASES: readonly Case[] = [
  HSET,
  { command: 'HGET', type: 'map', argsOf: field },
  { command: 'HLEN', type: 'map', argsOf: () => [] },
  { command: 'SADD', type: 'set', argsOf: member },
  { command: 'SISMEMBER', type: 'set', argsOf: member },
  ZADD,
  { command: 'ZRANK', type: 'zset', argsOf: member },
  { command: 'ZRANGE', type: 'zset', argsOf: (at) => [at, at + 9] },
  {
    command: 'LPUSH',
    type: 'list',
    argsOf: member,
    restore: (redis, key, count) => redis.rpop(key, count),
  },
  {
    command: 'LPOP',
    type: 'list',
    argsOf: () => [],
    restore: (redis, key, count) =>
      redis.rpush(key, ...Array.from({ length: count }, (_, at) => nameOf(at))),
  },
];

const flags = wakefulCommand('npm run bench -- collections')
  .description('CPU of all nodes for a command on one member, with one in flight in each site.')
  .option('--members <count>', 'of a large collection', positiveInteger, 100_000)
  .option('--requests <count>', 'for each size and site, in each round', positiveInteger, 400)
  .option('--sites', 'two sites of three nodes, 40 ms apart, that both write the key')
  .option('--profile <dir>', 'each node leaves a CPU profile there')
  .option('--json <file>', 'also write the results there')
  .parse()
  .opts<Flags>();

const stalls = new Probes('longestStallMs');

const fill = async (redis: Redis, write: Case, size: number): Promise<void> => {
  for (let from = 0; from < size; from += FILLED_AT_ONCE) {
    const length = Math.min(FILLED_AT_ONCE, size - from);
    const args = Array.from({ length }, (_, at) => write.argsOf(from + at)).flat();
    await redis.call(write.command, [write.type + size, ...args]);
  }
};

/** The longest stall of any node since the last call, ms. */
const longestStall = async (nodes: Nodes): Promise<number> =>
  Math.max(...(await stalls.take(nodes)));

const costOf = async ({ nodes, sites }: Cluster, measured: Case, size: number): Promise<Cost> => {
  await longestStall(nodes);
  const before = nodes.cpu.seconds;
  const send = async (site: readonly Redis[]): Promise<void> => {
    for (let at = 0; at < flags.requests; at++) {
      const args = measured.argsOf(Math.floor(Math.random() * size));
      await site[at % site.length]!.call(measured.command, [measured.type + size, ...args]);
      if ((at + 1) % RESTORED_AT_ONCE === 0)
        await measured.restore?.(site[0]!, measured.type + size, RESTORED_AT_ONCE);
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
    const small = await costOf(cluster, measured, SMALL[measured.type]);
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
    ...stalls.settings,
    COTERIE_LINKS_SITE_DELAY_MS: '40',
  },
});
const connections = nodes.redisUrls.map(connectionTo);
try {
  const sites = flags.sites ? [connections.slice(0, 3), connections.slice(3)] : [connections];
  const rows = [];
  for (const measured of flags.sites ? [HSET, ZADD] : CASES) {
    console.error(`measuring ${measured.command}`);
    if (CASES.find(({ type }) => type === measured.type) === measured) {
      for (const size of [SMALL[measured.type], flags.members])
        await fill(connections[0]!, measured, size);
    }
    // The other site receives the key in the background.
    const size = (): Promise<unknown> =>
      connections.at(-1)!.call(measured === HSET ? 'HLEN' : 'ZCARD', measured.type + flags.members);
    while (flags.sites && (await size()) !== flags.members) await sleep(100);
    rows.push(await rowOf({ nodes, sites }, measured));
  }
  console.table(rows);
  if (flags.json !== undefined) writeJson(flags.json, { options: flags, rows });
} finally {
  for (const connection of connections) connection.disconnect();
  await nodes.stop();
  stalls.remove();
}
