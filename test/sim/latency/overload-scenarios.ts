/** Clients ask more of three slow nodes than they can serve. */
import type { Client } from '../../../src/client/api/client.ts';
import type { Random } from '../../../src/ports/random.ts';
import { pick } from '../../../src/sim/runtime/random.ts';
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

const hotKey: Load = (traffic, testbed) =>
  traffic.arrivals(
    '6 clients',
    2600,
    getsAndPuts(clientsOf(testbed, 6), () => 'hot'),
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

const redisFlood: Load = (traffic, testbed) => {
  const redis = testbed.redisAt(testbed.world.hosts[0]!);
  return traffic.callers('300 callers', 300, (random) =>
    redis.call(`SET redis:${anyKey(random)} ${VALUE}`),
  );
};

const scenario = (name: string, ...loads: readonly Load[]): Scenario => ({
  name,
  spread: 'wide',
  run: async (seed) => {
    const testbed = new Testbed(seed, MACHINES);
    const traffic = new Traffic(testbed, WARM_UP_MS, MEASURED_MS);
    await testbed.run(Promise.all(loads.map((load) => load(traffic, testbed))));
    return traffic.rows;
  },
});

export const OVERLOAD_SCENARIOS: readonly Scenario[] = [
  scenario('a hot key', hotKey, lightClients),
  scenario('a stampede', stampede, lightClients),
  scenario('many light clients', manyClients),
  scenario('a flood of the client port', flood, lightClients),
  scenario('a flood of the Redis port', redisFlood, lightClients),
];
