/**
 * Clients that race on a few keys with the calls that one node orders (RULES T11), and the check
 * that each key's history is linearizable.
 */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { violationIn } from '../../src/sim/checkers/linearizability.ts';
import { pick } from '../../src/sim/runtime/random.ts';
import { World } from '../../src/sim/world/world.ts';
import { ClientWorld } from './client-world.ts';

const HOUR_MS = 3_600_000;
const ABSENT = null;

/** A running cluster with default settings. */
export const orderedCluster = (options) => {
  const world = new World({ seed: 1, digest: nodeDigest, partitions: 16, ...options });
  for (const host of world.hosts) world.start(host);
  world.clock.advance(3000);
  return new ClientWorld(world);
};

const isUnmet = (error) => error.code === 'CONDITION_NOT_MET';
const textOf = (result) => (result === null ? ABSENT : Buffer.from(result).toString());

/**
 * Each call resolves to what it proves: that the key held `was`, or some value (`wasThere`), and
 * then holds `now`. A refused `ifContext` proves nothing, and neither does a mere read. A refusal is
 * no failure, even if its outcome is unknown.
 */
const ON_VALUES = {
  ifAbsent: (db, key, now, options) =>
    db.put(key, now, { ifAbsent: true, ...options }).then(
      () => ({ was: ABSENT, now }),
      (error) => (isUnmet(error) ? { wasThere: true } : Promise.reject(error)),
    ),
  ifContext: async (db, key, now, options) => {
    const { values, context } = await db.get(key, options);
    if (values.length !== 1) return values.length === 0 ? undefined : { siblings: values.length };
    return db.put(key, now, { ifContext: true, context, ...options }).then(
      () => ({ was: textOf(values[0]), now }),
      (error) => (isUnmet(error) ? undefined : Promise.reject(error)),
    );
  },
  delete: (db, key, _, options) => db.delete(key, options).then(() => ({ now: ABSENT })),
  expire: async (db, key, _, options) =>
    (await db.expire(key, HOUR_MS, options)) ? { wasThere: true } : undefined,
  'SET NX': async (db, key, now, options) =>
    (await db.setIfAbsent(key, now, options)) ? { was: ABSENT, now } : { wasThere: true },
  'SET XX': async (db, key, now, options) => {
    const { results } = await db.operate(key, [['set', now, 'xx', 'get']], options);
    return results[0] === null ? { was: ABSENT } : { was: textOf(results[0]), now };
  },
  DEL: async (db, key, _, options) => {
    const { results } = await db.operate(key, [['del']], options);
    return results[0] === 0n ? { was: ABSENT } : { wasThere: true, now: ABSENT };
  },
};

const increment = async (db, key, _, options) => {
  const now = Number(await db.increment(key, 1, options));
  return { was: now === 1 ? ABSENT : now - 1, now };
};

const CALLS = { ...ON_VALUES, INCR: increment };
export const PLAIN_CALLS = ['ifAbsent', 'ifAbsent', 'ifContext', 'delete', 'expire'];

/** Keys on which only puts and deletes race, keys on which operations join them, and counters. */
const KINDS_OF_KEY = [PLAIN_CALLS, [...PLAIN_CALLS, 'SET NX', 'SET XX', 'DEL'], ['INCR']];

/** Every race is for a new key, and is close. */
export const CLAIMS = { kinds: [['ifAbsent', 'ifAbsent', 'SET NX']], keys: 1e6, everyMs: 0.5 };

/** Lets the nodes hear of a change at moments that are further apart. */
export const jitter = ({ world }) => Object.assign(world.network.faults, { delayMs: [0.1, 8] });

/** Breaks the link between the first two nodes, and waits until one of them has stepped aside. */
export const breakLink = (cluster) => {
  const { network, hosts } = cluster.world;
  network.cut(hosts[0].name, hosts[1].name);
  network.cut(hosts[1].name, hosts[0].name);
  return cluster.sleep(15_000);
};

/** Kills the second member, and waits until the others have noticed. */
export const killMember = (cluster) => {
  cluster.world.crash(membersOf(cluster.world)[1], 'kill');
  return cluster.sleep(5000);
};

const REGISTER = {
  initial: { value: ABSENT },
  step: (state, proof) => {
    if (proof.siblings !== undefined) return undefined;
    if ('was' in proof && proof.was !== state.value) return undefined;
    if (proof.wasThere && state.value === ABSENT) return undefined;
    return 'now' in proof ? { value: proof.now } : state;
  },
};

/**
 * Starts races: every `everyMs`, each of three clients makes a call on the same key, within a few ms.
 * `stop` resolves to all calls, as `{ key, name, startedMs, endedMs, operation | error }`.
 */
export const startRaces = (
  cluster,
  { keys = 24, everyMs = 25, kinds = KINDS_OF_KEY, options = {}, coordination, addresses } = {},
) => {
  const { world } = cluster;
  const random = world.random('races');
  const members = membersOf(world);
  const clients = [0, 1, 2].map((at) =>
    cluster.connect(members[at % members.length], { coordination, addresses }),
  );
  const calls = [];
  const stopping = new AbortController();
  let written = 0;
  const call = async (db, key, name, delayMs) => {
    await cluster.sleep(delayMs);
    const startedMs = world.clock.nowMs;
    const ended = await CALLS[name](db, key, `v${++written}`, options).then(
      (operation) => ({ operation }),
      (error) => ({ error }),
    );
    return { key, name, startedMs, endedMs: world.clock.nowMs, ...ended };
  };
  const racing = (async () => {
    await Promise.all(clients.map((db) => db.get('connected')));
    for (; !stopping.signal.aborted; await cluster.sleep(everyMs)) {
      const at = random.integer(keys);
      const names = kinds[at % kinds.length];
      for (const db of clients)
        calls.push(call(db, `k${at}`, pick(random, names), 3 * random.fraction()));
    }
  })();
  const stop = async () => {
    stopping.abort();
    await racing;
    const ended = await Promise.all(calls);
    await Promise.all(clients.map((db) => db.close()));
    return ended;
  };
  return { stop };
};

export const failuresIn = (calls) =>
  calls
    .filter(({ error }) => error !== undefined)
    .map(({ name, error }) => `${name}: ${error.code}, ${error.outcome}`);

const lineOf = ({ name, startedMs, endedMs, operation }) =>
  `${startedMs.toFixed(1)} to ${endedMs.toFixed(1)} ${name} ${JSON.stringify(operation)}`;

/** Throws unless no call has failed, and each key's calls took effect one at a time. */
export const assertLinearizable = (calls) => {
  assert.deepEqual(failuresIn(calls), []);
  const histories = new Map(calls.map(({ key }) => [key, []]));
  for (const call of calls) if (call.operation !== undefined) histories.get(call.key).push(call);
  for (const [key, history] of histories) {
    const violation = violationIn(history, REGISTER);
    if (violation === undefined) continue;
    const near = history.filter(({ endedMs }) => endedMs <= violation.stuck.endedMs + 20);
    assert.fail(
      `${key} is not linearizable: it holds ${violation.state.value} at\n${lineOf(violation.stuck)}\n` +
        `among\n${near.slice(-9).map(lineOf).join('\n')}`,
    );
  }
};

const until = async (cluster, what, isMet) => {
  for (let ms = 0; !isMet(); ms += 20) {
    assert.ok(ms < 120_000, `waited in vain: ${what}`);
    await cluster.sleep(20);
  }
};

export const membersOf = ({ hosts }) => hosts.filter(({ node }) => node?.state === 'serving');

const isSettled = (world) =>
  membersOf(world)
    .filter(({ clock }) => clock.pausedForMs === 0)
    .every(
      ({ node }) =>
        node.stateOf('readiness').value === 'ready' && node.ringView.moving().length === 0,
    );

const settled = async (cluster) => {
  await cluster.sleep(200);
  await until(cluster, 'all are ready', () => isSettled(cluster.world));
};

/** What an operator does to a healthy site. Each resolves once the site has settled again. */
export const EVENTS = {
  restart: async (cluster, host, random) => {
    await new Promise((stopped) => cluster.world.stop(host, stopped));
    await cluster.sleep(random.integer(1500));
    cluster.world.start(host);
    await settled(cluster);
  },
  'step aside': async (cluster, host, random) => {
    const request = { type: 'admin', command: 'node.aside', timeoutMs: 1000 };
    const order = (end) => cluster.world.ask(host, { ...request, args: { end } }, () => {});
    order(false);
    await cluster.sleep(500 + random.integer(1000));
    order(true);
    await settled(cluster);
  },
  join: async (cluster, host) => {
    const { id } = cluster.world.hosts.find(({ node }) => node?.state === 'joining');
    host.node.changeMembership({ type: 'join', node: id, zone: 'default', weight: 1 });
    await settled(cluster);
  },
  leave: async (cluster, host) => {
    host.node.changeMembership({ type: 'leave', node: host.id });
    await until(cluster, `${host.id} has left`, () => host.node.state === 'left');
    await settled(cluster);
  },
};
