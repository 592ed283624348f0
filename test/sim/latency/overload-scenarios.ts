/** Clients keep at least one of three slow nodes busy, and mostly ask more than it can serve. */
import type { Client } from '../../../src/client/api/client.ts';
import type { Random } from '../../../src/ports/random.ts';
import { pick } from '../../../src/sim/runtime/random.ts';
import type { RedisConnection } from './redis-connection.ts';
import type { RedisPool } from './redis-pool.ts';
import { VALUE } from './scenario.ts';
import type { Scenario } from './scenario.ts';
import { Testbed } from './testbed.ts';
import { Traffic } from './traffic.ts';
import type { Request } from './traffic.ts';

type Load = (traffic: Traffic, testbed: Testbed) => Promise<void>;

const MACHINES = { nodes: 3, slowdown: 4 };
const WARM_UP_MS = 1500;
const MEASURED_MS = 6000;
const KEYS = 2000;
const FLUSHED_KEYS = 3000;

const anyKey = (random: Random): string => `key:${random.integer(KEYS)}`;

/** The clients are given the nodes' addresses in turn. */
const clientsOf = (testbed: Testbed, count: number): readonly Client[] => {
  const { hosts } = testbed.world;
  return Array.from({ length: count }, (_, i) => testbed.connect(hosts[i % hosts.length]!));
};

const getsAndPuts =
  (clients: readonly Client[], keyOf = anyKey): Request =>
  (random) => {
    const [client, key] = [pick(random, clients), keyOf(random)];
    return random.fraction() < 0.5
      ? client.get(key)
      : client.put(key, VALUE, { lastWriteWins: true });
  };

/** Each node has one light client, since a single one would be too heavy at this many samples. */
const lightClients: Load = (traffic, testbed) =>
  traffic.arrivals('light client', 180, getsAndPuts(clientsOf(testbed, MACHINES.nodes)));

/**
 * The light client of a node that is flooded alone. Whether the other nodes' clients wait for that
 * node varies too much between seeds. A single client needs three times as long for its samples.
 */
const lightClient: Load = (traffic, testbed) =>
  traffic.arrivals('light client', 60, getsAndPuts(clientsOf(testbed, 1)));

/** With fewer clients, or a rate nearer to the nodes' capacity, the figures vary more between seeds. */
const hotKey: Load = (traffic, testbed) =>
  traffic.arrivals(
    '12 clients',
    3200,
    getsAndPuts(clientsOf(testbed, 12), () => 'hot'),
  );

const stampede: Load = (traffic, testbed) => {
  const clients = clientsOf(testbed, 6);
  return traffic.bursts('get, then set', 400, 2000, async (random) => {
    const client = pick(random, clients);
    await client.get('page');
    await client.set('page', VALUE);
  });
};

const manyClients: Load = (traffic, testbed) =>
  traffic.arrivals('200 clients', 2000, getsAndPuts(clientsOf(testbed, 200)));

const flood: Load = (traffic, testbed) =>
  traffic.callers('1200 callers', 1200, getsAndPuts(clientsOf(testbed, 3)));

const batchFlood: Load = (traffic, testbed) => {
  const clients = clientsOf(testbed, 3);
  return traffic.callers('60 callers of 30 keys', 60, (random) =>
    pick(random, clients).getAll(Array.from({ length: 30 }, () => anyKey(random))),
  );
};

const putsInFlight = (traffic: Traffic, client: Client): Promise<void> =>
  traffic.callers('64 callers', 64, (random) =>
    client.put(anyKey(random), VALUE, { lastWriteWins: true }),
  );

const onlyPuts: Load = (traffic, testbed) =>
  putsInFlight(traffic, testbed.connect(testbed.world.hosts[0]!));

/** Its sets connect the client to every node, and it then spreads its puts over them. */
const putsAfterSets: Load = async (traffic, testbed) => {
  const client = testbed.connect(testbed.world.hosts[0]!);
  for (let i = 0; i < 20; i++) await client.set(`set:${i}`, VALUE);
  await putsInFlight(traffic, client);
};

const anySet = (random: Random): string => `SET redis:${anyKey(random)} ${VALUE}`;

const redisFlood: Load = (traffic, testbed) => {
  const redis = testbed.redisAt(testbed.world.hosts[0]!);
  return traffic.callers('300 callers', 300, (random) => redis.call(anySet(random)));
};

const pipelines: Load = (traffic, testbed) => {
  const redis = testbed.redisAt(testbed.world.hosts[0]!);
  const connections = Array.from({ length: 32 }, () => redis.connect());
  return traffic.callers('32 connections, 128 deep', 32 * 128, (random) =>
    pick(random, connections).call(anySet(random)),
  );
};

const scenario = (name: string, loads: readonly Load[], measuredMs = MEASURED_MS): Scenario => ({
  name,
  spread: 'wide',
  run: async (seed) => {
    const testbed = new Testbed(seed, MACHINES);
    const traffic = new Traffic(testbed, WARM_UP_MS, measuredMs);
    await testbed.run(Promise.all(loads.map((load) => load(traffic, testbed))));
    return traffic.rows;
  },
});

/** Returns a connection to a database that it has filled. */
const filled = async (redis: RedisPool, database: number): Promise<RedisConnection> => {
  const connection = redis.connect();
  await connection.call(`SELECT ${database}`);
  await Promise.all(
    Array.from({ length: FLUSHED_KEYS }, (_, i) => connection.call(`SET key:${i} ${VALUE}`)),
  );
  return connection;
};

/** The flushes together outlast the light clients, so that every light request meets one. */
const flushes: Scenario = {
  name: 'a flush beside steady requests',
  spread: 'narrow',
  run: async (seed) => {
    const testbed = new Testbed(seed, MACHINES);
    const redis = testbed.redisAt(testbed.world.hosts[0]!);
    const connections = await testbed.run(Promise.all([1, 2, 3].map((it) => filled(redis, it))));
    const traffic = new Traffic(testbed, WARM_UP_MS, MEASURED_MS);
    const requests = connections.map((connection) => () => connection.call('FLUSHDB'));
    const row = `FLUSHDB of ${FLUSHED_KEYS} keys`;
    await testbed.run(Promise.all([traffic.series(row, requests), lightClients(traffic, testbed)]));
    return traffic.rows;
  },
};

export const OVERLOAD_SCENARIOS: readonly Scenario[] = [
  scenario('a hot key', [hotKey, lightClients]),
  scenario('a stampede', [stampede, lightClients]),
  scenario('many light clients', [manyClients]),
  scenario('a flood of the client port', [flood, lightClients]),
  scenario('a flood of the Redis port', [redisFlood, lightClient], 3 * MEASURED_MS),
  scenario('deep pipelines', [pipelines]),
  scenario('64 puts in flight, from a new client', [onlyPuts]),
  scenario('64 puts in flight, after some sets', [putsAfterSets]),
  flushes,
  scenario('a flood of reads of many keys', [batchFlood, lightClients]),
];
