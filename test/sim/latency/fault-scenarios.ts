/** One application sends six kinds of request in equal shares, while one node has a fault. */
import { promisify } from 'node:util';
import { coterieStore } from '../../../src/client/express-session.ts';
import type { Random } from '../../../src/ports/random.ts';
import { FAULTS } from './faults.ts';
import type { FaultName } from './faults.ts';
import { VALUE } from './scenario.ts';
import type { Scenario } from './scenario.ts';
import { Testbed } from './testbed.ts';
import { Traffic } from './traffic.ts';
import type { Request } from './traffic.ts';

/** The client is given the address of n1. Redis commands go to n2. */
const PLACES = { "the client's node": 0, 'the Redis node': 1, 'another node': 2 } as const;

type Place = keyof typeof PLACES;

/** Arrivals are random, and a p99.9 needs at least 1,000. */
const SAMPLES_PER_ROW = 1100;
const WARM_UP_REQUESTS = 300;
const KEYS = 200;
const SESSION = { cookie: { maxAge: 3_600_000 }, user: VALUE };

const anyKey = (prefix: string, random: Random): string => `${prefix}:${random.integer(KEYS)}`;

const requestsOn = async (testbed: Testbed): Promise<Record<string, Request>> => {
  const { hosts } = testbed.world;
  const client = testbed.connect(hosts[PLACES["the client's node"]]!);
  const redis = testbed.redisAt(hosts[PLACES['the Redis node']]!);
  const store = new (coterieStore({ Store: Object }))(client);
  const save = promisify(store.set.bind(store));
  await Promise.all(Array.from({ length: KEYS }, (_, i) => client.put(`read:${i}`, VALUE)));
  let puts = 0;
  return {
    get: (random) => client.get(anyKey('read', random)),
    GET: (random) => redis.call(`GET ${anyKey('read', random)}`),
    'session save': (random) => save(anyKey('user', random), SESSION),
    // Without a context, a second put of a key would add a sibling.
    put: () => client.put(`put:${puts++}`, VALUE),
    set: (random) => client.set(anyKey('set', random), VALUE),
    INCR: (random) => redis.call(`INCR ${anyKey('count', random)}`),
  };
};

const scenario = (nodes: number, perSecond: number, fault: FaultName, place?: Place): Scenario => ({
  name: `${nodes} nodes, ${perSecond}/s, ${fault}${place === undefined ? '' : ` at ${place}`}`,
  // At the higher rate a run has only four slow syncs, and each delays a few requests.
  spread: fault === 'slow syncs' && perSecond > 50 ? 'wide' : 'narrow',
  run: async (seed) => {
    const testbed = new Testbed(seed, { nodes, slowdown: 1 });
    const { world } = testbed;
    const requests = Object.entries(await testbed.run(requestsOn(testbed)));
    const share = perSecond / requests.length;
    const warmUpMs = (1000 * WARM_UP_REQUESTS) / perSecond;
    const traffic = new Traffic(testbed, warmUpMs, (1000 * SAMPLES_PER_ROW) / share);
    if (place !== undefined)
      world.clock.schedule(() => FAULTS[fault](world, world.hosts[PLACES[place]]!), warmUpMs);
    await testbed.run(
      Promise.all(requests.map(([row, request]) => traffic.arrivals(row, share, request))),
    );
    return traffic.rows;
  },
});

/** Each fault meets both rates, and strikes the client's node at one of them. */
export const FAULT_SCENARIOS: readonly Scenario[] = [
  scenario(3, 1000, 'no fault'),
  scenario(3, 50, 'pauses', "the client's node"),
  scenario(5, 1000, 'pauses', 'another node'),
  scenario(3, 1000, 'frozen', "the client's node"),
  scenario(5, 50, 'frozen', 'another node'),
  // On five nodes about one write in 100 meets a slow sync, so the p99 would be a matter of chance.
  scenario(3, 50, 'slow syncs', "the client's node"),
  scenario(3, 1000, 'slow syncs', 'the Redis node'),
];

/** The survey runs these. All of them would take too long for a test. */
export const ALL_FAULT_SCENARIOS: readonly Scenario[] = [3, 5].flatMap((nodes) =>
  [50, 1000].flatMap((perSecond) => [
    scenario(nodes, perSecond, 'no fault'),
    ...(['pauses', 'frozen', 'slow syncs'] as const).flatMap((fault) =>
      (Object.keys(PLACES) as Place[]).map((place) => scenario(nodes, perSecond, fault, place)),
    ),
  ]),
);
