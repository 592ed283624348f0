/** One application sends each of its kinds of request at the same rate, while one node has a fault. */
import { promisify } from 'node:util';
import type { Client } from '../../../src/client/api/client.ts';
import type { ConnectOptions } from '../../../src/client/calls/options.ts';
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
/** A node takes about five seconds to step aside, so measuring starts this long after its fault. */
const STEPPING_ASIDE_MS = 8000;
const KEYS = 200;
const SESSION = { cookie: { maxAge: 3_600_000 }, user: VALUE };

const anyKey = (prefix: string, random: Random): string => `${prefix}:${random.integer(KEYS)}`;

/** An application connects, stores what it will read, and returns the request of each row. */
type Application = (testbed: Testbed) => Promise<Record<string, Request>>;

const clientOf = (testbed: Testbed, options?: ConnectOptions): Client =>
  testbed.connect(testbed.world.hosts[PLACES["the client's node"]]!, options);

const sessionStoreOn = (client: Client) => {
  const store = new (coterieStore({ Store: Object }))(client);
  return { load: promisify(store.get.bind(store)), save: promisify(store.set.bind(store)) };
};

const fill = (prefix: string, write: (key: string) => Promise<unknown>): Promise<unknown> =>
  Promise.all(Array.from({ length: KEYS }, (_, i) => write(`${prefix}:${i}`)));

const sixKinds: Application = async (testbed) => {
  const client = clientOf(testbed);
  const redis = testbed.redisAt(testbed.world.hosts[PLACES['the Redis node']]!);
  const { save } = sessionStoreOn(client);
  await fill('read', (key) => client.put(key, VALUE));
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

/** Without operations a client of three nodes talks to only one, and needs detours to avoid it. */
const sessions: Application = async (testbed) => {
  const { load, save } = sessionStoreOn(clientOf(testbed));
  await fill('user', (id) => save(id, SESSION));
  return {
    'session load': (random) => load(anyKey('user', random)),
    'session save': (random) => save(anyKey('user', random), SESSION),
  };
};

const ownReads: Application = async (testbed) => {
  const client = clientOf(testbed, { coordination: 'client' });
  await fill('read', (key) => client.put(key, VALUE));
  return { get: (random) => client.get(anyKey('read', random)) };
};

/** A node forwards these calls to the one that orders their key. Each finds its key unused. */
const conditions: Application = async (testbed) => {
  const client = clientOf(testbed);
  let keys = 0;
  const afterPut = (call: (key: string, context: Uint8Array) => Promise<unknown>) => async () => {
    const key = `key:${keys++}`;
    return call(key, (await client.put(key, VALUE)).context);
  };
  return {
    'ifAbsent put': () => client.put(`key:${keys++}`, VALUE, { ifAbsent: true }),
    'put, ifContext': afterPut((key, context) =>
      client.put(key, VALUE, { context, ifContext: true }),
    ),
    'put, delete': afterPut((key) => client.delete(key)),
  };
};

type Setting = {
  readonly nodes: number;
  readonly perSecond: number;
  readonly fault: FaultName;
  readonly place?: Place | undefined;
};

const runOf =
  (application: Application, { nodes, perSecond, fault, place }: Setting): Scenario['run'] =>
  async (seed) => {
    const testbed = new Testbed(seed, { nodes, slowdown: 1 });
    const { world } = testbed;
    const requests = Object.entries(await testbed.run(application(testbed)));
    const share = perSecond / requests.length;
    const faultAtMs = (1000 * WARM_UP_REQUESTS) / perSecond;
    const warmUpMs = faultAtMs + (fault === 'a CPU quota' ? STEPPING_ASIDE_MS : 0);
    const traffic = new Traffic(testbed, warmUpMs, (1000 * SAMPLES_PER_ROW) / share);
    if (place !== undefined)
      world.clock.schedule(() => FAULTS[fault](world, world.hosts[PLACES[place]]!), faultAtMs);
    await testbed.run(
      Promise.all(requests.map(([row, request]) => traffic.arrivals(row, share, request))),
    );
    return traffic.rows;
  };

const scenario = (nodes: number, perSecond: number, fault: FaultName, place?: Place): Scenario => ({
  name: `${nodes} nodes, ${perSecond}/s, ${fault}${place === undefined ? '' : ` at ${place}`}`,
  // At the higher rate a run has only four slow syncs, and each delays a few requests.
  spread: fault === 'slow syncs' && perSecond > 50 ? 'wide' : 'narrow',
  run: runOf(sixKinds, { nodes, perSecond, fault, place }),
});

/** Another application runs alone on three nodes. By default its node has the fault. */
const alone = (
  name: string,
  application: Application,
  fault: FaultName,
  place: Place = "the client's node",
): Scenario => ({
  name,
  spread: 'narrow',
  run: runOf(application, { nodes: 3, perSecond: 300, fault, place }),
});

/** In each of these, a mechanism acts that the other scenarios do not need. */
const MECHANISM_SCENARIOS: readonly Scenario[] = [
  scenario(3, 300, 'a CPU quota', "the client's node"),
  alone('sessions alone beside a frozen node', sessions, 'frozen'),
  alone("a client's own reads beside pauses", ownReads, 'pauses'),
  alone('conditions beside pauses of another node', conditions, 'pauses', 'another node'),
  alone('conditions beside another frozen node', conditions, 'frozen', 'another node'),
];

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
  ...MECHANISM_SCENARIOS,
];

/** The survey runs these. All of them would take too long for a test. */
export const ALL_FAULT_SCENARIOS: readonly Scenario[] = [
  ...[3, 5].flatMap((nodes) =>
    [50, 1000].flatMap((perSecond) => [
      scenario(nodes, perSecond, 'no fault'),
      ...(['pauses', 'frozen', 'slow syncs'] as const).flatMap((fault) =>
        (Object.keys(PLACES) as Place[]).map((place) => scenario(nodes, perSecond, fault, place)),
      ),
    ]),
  ),
  ...MECHANISM_SCENARIOS,
];
