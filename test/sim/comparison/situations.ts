/** The table of situations. */
import { readTokens } from '../../../src/adapters/credentials.ts';
import { nodeDigest } from '../../../src/adapters/node-digest.ts';
import { accessBy, tokenHash } from '../../../src/node/clients/client-api/client-access.ts';
import { EPOCH_MS } from '../../../src/sim/runtime/clock.ts';
import type { Host } from '../../../src/sim/world/world.ts';
import { fileWith, newIssuer } from '../../issuer.ts';
import type { Testbed } from '../latency/testbed.ts';
import { CROWD } from './kinds.ts';
import { FAULT_MS, NODE_FAULTS, restart } from './node-faults.ts';
import { SLOWDOWN } from './situation.ts';
import type { Situation } from './situation.ts';

type Situations = Record<string, Situation>;

const PLACES = { "the client's node": 0, 'another node': 2 };

const atEachPlace = (name: string, situationAt: (place: number) => Situation): Situations =>
  Object.fromEntries(
    Object.entries(PLACES).map(([place, at]) => [`${name} at ${place}`, situationAt(at)]),
  );

/** The same fault of the nodes at these places. */
const faultOf =
  (name: keyof typeof NODE_FAULTS, ...places: number[]): Situation['strike'] =>
  (testbed) =>
    Promise.all(places.map((at) => NODE_FAULTS[name](testbed, testbed.world.hosts[at])));

/** The fault begins so early that every node has noticed it before the first call. */
const known = (name: keyof typeof NODE_FAULTS, ...places: number[]): Situation => {
  let fault;
  return {
    before: (testbed) => {
      fault = faultOf(name, ...places)(testbed);
      return testbed.sleep(FAULT_MS / 2 - 500);
    },
    strike: () => fault,
  };
};

const ONE_NODE: Situations = Object.assign(
  {},
  ...Object.keys(NODE_FAULTS).map((name) =>
    atEachPlace(name, (at) => ({ strike: faultOf(name, at) })),
  ),
  atEachPlace('a known power loss', (at) => known('a power loss', at)),
);

const FLOOD_MS = 3500;

/** `callers` keep one call each in flight, from a second before the first call until the last. */
const flood = (
  at: number,
  callers: number,
  callOf: (testbed: Testbed, host: Host) => (key: string) => Promise<unknown>,
): Situation => {
  let flooding;
  return {
    // A slower machine is overloaded by fewer requests.
    machines: { slowdown: [SLOWDOWN, SLOWDOWN, SLOWDOWN].with(at, 2) },
    before: (testbed) => {
      const { clock } = testbed.world;
      const [call, untilMs] = [callOf(testbed, testbed.world.hosts[at]), clock.nowMs + FLOOD_MS];
      let keys = 0;
      const caller = async () => {
        while (clock.nowMs < untilMs)
          await call(`flood:${keys++ % 500}`).catch(() => testbed.sleep(100));
      };
      flooding = Promise.all(Array.from({ length: callers }, caller));
    },
    strike: () => flooding,
  };
};

const floodOfGets = (at: number): Situation =>
  flood(at, 32 * 64, (testbed, host) => {
    const redis = testbed.redisAt(host);
    const connections = Array.from({ length: 32 }, () => redis.connect());
    let calls = 0;
    return (key) => connections[calls++ % connections.length].call(['GET', key]);
  });

const floodOfPuts = (at: number): Situation =>
  flood(at, 1000, (testbed, host) => {
    const db = testbed.connect(host, { addresses: 'given' });
    return (key) => db.put(key, 'flood', { lastWriteWins: true });
  });

const KEPT: Situation = { client: () => ({ addresses: 'given' }) };

const FLOODS: Situations = {
  ...atEachPlace('a flood of GETs', floodOfGets),
  ...atEachPlace('a kept client, a flood of GETs', (at) => ({ ...floodOfGets(at), ...KEPT })),
  ...atEachPlace('a flood of puts', floodOfPuts),
  ...atEachPlace('a kept client, a flood of puts', (at) => ({ ...floodOfPuts(at), ...KEPT })),
};

const FULL_DISKS: Situations = {
  'two full disks': { strike: faultOf('a full disk', 1, 2) },
  "two full disks, one at the client's node": { strike: faultOf('a full disk', 0, 2) },
  'three full disks': { strike: faultOf('a full disk', 0, 1, 2) },
};

/** Delays the frames between two nodes, or all frames, by half of `roundTripMs`. */
const distant = (roundTripMs: number, who: 'nodes' | 'all', timeoutMs?: number): Situation => ({
  client: () => ({ timeoutMs }),
  before: ({ world: { network, hosts } }) => {
    const isFar = (name) => who === 'all' || hosts.some((host) => host.name === name);
    network.fartherMs = (from, to) => (isFar(from) && isFar(to) ? roundTripMs / 2 : 0);
  },
});

const jitter = ({ world }: Testbed) => void (world.network.faults.delayMs = [0.1, 8]);

const DELAYS: Situations = {
  'delays of up to 8 ms': { before: jitter },
  'round trips of 70 ms between nodes': distant(70, 'nodes'),
  'round trips of 70 ms for clients too': distant(70, 'all'),
  'round trips of 70 ms between nodes, timeouts of 130 ms': distant(70, 'nodes', 130),
  'round trips of 70 ms between nodes, timeouts of 250 ms': distant(70, 'nodes', 250),
  'timeouts of 100 ms': { client: () => ({ timeoutMs: 100 }) },
  'timeouts of 250 ms, a freeze at another node': {
    client: () => ({ timeoutMs: 250 }),
    strike: faultOf('a freeze', 2),
  },
};

const FIVE = { machines: { nodes: 5 } };

const FIVE_NODES: Situations = {
  'five nodes': FIVE,
  'five nodes, one frozen': { ...FIVE, strike: faultOf('a freeze', 2) },
  'five nodes, two without power': { ...FIVE, ...known('a power loss', 2, 3) },
  'five nodes, clients that coordinate, one frozen': {
    ...FIVE,
    client: () => ({ coordination: 'client' }),
    strike: faultOf('a freeze', 2),
  },
};

const TWO_SITES: Situation = {
  machines: { nodes: 6, sites: ['eu', 'eu', 'eu', 'us', 'us', 'us'] },
  // Clients are in the first site.
  arrange: ({ world: { network, hosts } }) => {
    const isFar = (name) => hosts.some((host) => host.name === name && host.site === 'us');
    network.fartherMs = (from, to) => (isFar(from) === isFar(to) ? 0 : 40);
  },
};

const SITES: Situations = {
  'two sites': TWO_SITES,
  'two sites, scope all': { ...TWO_SITES, client: () => ({ scope: 'all' }) },
  'two sites, a network partition between them': {
    ...TWO_SITES,
    strike: (testbed) =>
      testbed.sleep(FAULT_MS).then(testbed.world.cutOff(testbed.world.hosts.slice(3))),
  },
};

const joins = ({ world: { hosts } }: Testbed) =>
  hosts[1].node.changeMembership({
    type: 'join',
    node: hosts.at(-1).id,
    zone: 'default',
    weight: 1,
  });

const leaves = ({ world: { hosts } }: Testbed) =>
  hosts[3].node.changeMembership({ type: 'leave', node: hosts[3].id });

const MEMBERSHIP: Situations = {
  'a join': { machines: { nodes: 4, founders: 3 }, strike: joins },
  'a join, delays of up to 8 ms': {
    machines: { nodes: 4, founders: 3 },
    before: jitter,
    strike: joins,
  },
  'a leave': { machines: { nodes: 4 }, strike: leaves },
  'a rolling restart': {
    strike: async (testbed) => {
      for (const host of testbed.world.hosts.toReversed()) {
        await restart(testbed, host);
        while (host.node.stateOf('readiness').value !== 'ready') await testbed.sleep(20);
      }
    },
  },
  'a forming cluster': {
    machines: { started: 2 },
    strike: (testbed) => testbed.sleep(1000).then(() => testbed.start(testbed.world.hosts[2])),
  },
};

const TOKEN = 'every-role';
const HOUR_S = 3600;
const issuer = newIssuer({ roles: ['write'], lifetime: '2h' });
const { tokens, issuers, verify } = readTokens({
  ...fileWith(issuer.entry),
  tokens: [{ name: 'all', hash: tokenHash(nodeDigest, TOKEN), roles: ['admin', 'write'] }],
});
/** The token has neither an expiry nor a rate, so its check reads no time. */
const admit = accessBy(() => tokens, { clock: undefined, digest: nodeDigest });
const GUARDED: Situation = {
  machines: { access: { admit, signedTokens: { issuers: () => issuers, verify } } },
  token: TOKEN,
};

const TOKENS: Situations = {
  'a token': GUARDED,
  'signed tokens': {
    ...GUARDED,
    client: (sub) => ({
      token: () => issuer.signed({ sub, roles: ['write'], exp: EPOCH_MS / 1000 + HOUR_S }),
    }),
  },
};

export const SITUATIONS: Situations = {
  healthy: {},
  alone: { isAlone: true },
  'alone, values of 50 kB': { isAlone: true, valueBytes: 50_000 },
  // On slower machines, the gets of the crowd are in flight together.
  'a crowd': { machines: { slowdown: 1 }, isAlone: true, kinds: CROWD },
  ...ONE_NODE,
  ...FLOODS,
  ...FULL_DISKS,
  ...DELAYS,
  ...FIVE_NODES,
  ...SITES,
  ...MEMBERSHIP,
  ...TOKENS,
};

/** The gate of CI runs as many as fit five minutes. */
export const IN_GATE: readonly string[] = [
  'healthy',
  'a pause of 700 ms at another node',
  "a freeze at the client's node",
  'a kill at another node',
  'a slow disk at another node',
  "a network partition at the client's node",
  "a broken link at the client's node",
  'a kept client, a flood of GETs at another node',
  'two full disks',
  'round trips of 70 ms between nodes, timeouts of 130 ms',
  'five nodes, two without power',
  'two sites',
  'a join, delays of up to 8 ms',
  'a forming cluster',
  'signed tokens',
];
