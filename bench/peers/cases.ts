/** The rows of the comparison. To add one, add an entry to `CASES`. */
import { coterie } from './coterie.ts';
import type { CoterieClient } from './coterie.ts';
import { etcd } from './etcd.ts';
import * as strong from './strong-cases.ts';
import type { System } from './system.ts';
import { valkey } from './valkey.ts';
import { WatchedKeys } from './watchers.ts';

export type Request = {
  /** A key that exists. Keys are taken in rotation, so requests in flight have different ones. */
  readonly key: string;
  readonly value: Buffer;
  /** Which of the requests in flight this is, from 0. */
  readonly lane: number;
};

type Details<Client> = {
  /** What the caller knows when the request has been answered. */
  readonly guarantee: string;
  /** Makes one request. It throws if the answer falls short of the guarantee. */
  readonly run: (client: Client, request: Request) => Promise<unknown>;
  /** Runs before each turn, and is not measured. */
  readonly prepare?: (client: Client) => Promise<unknown>;
  /** Runs after each turn. It throws if the turn has left something wrong, which ends the run. */
  readonly check?: (client: Client) => Promise<unknown>;
  /** The reason why the case cannot be measured, if there is one. */
  readonly skip?: (client: Client, inFlight: number) => Promise<string | undefined>;
};

export type Case = Details<unknown> & { readonly name: string; readonly system: System<unknown> };

const caseOf = <Client>(system: System<Client>, operation: string, details: Details<Client>) =>
  ({ name: `${system.name} ${operation}`, system, ...details }) as Case;

const expect = (holds: boolean, expected: string): void => {
  if (!holds) throw new Error(`expected ${expected}`);
};

const WAIT_MS = '5000';

/** Each system's load comes from a process of its own, so they do not share this. */
const watched = new WatchedKeys('watched');

const LAST_WINS = { lastWriteWins: true };

const writeRedisKeys = (client: CoterieClient): Promise<void> =>
  client.copyKeys('set:', (key, value) => client.connectionOf(0).set(key, value));

export const CASES: readonly Case[] = [
  caseOf(coterie, 'put', {
    guarantee: 'on two nodes, and on the disk of one (the default)',
    run: (client, { key, value }) => client.overwrite(key, value),
  }),
  caseOf(coterie, 'put, dw = 2', {
    guarantee: 'on two disks',
    run: (client, { key, value }) => client.overwrite(key, value, { dw: 2 }),
  }),
  caseOf(coterie, 'put, last write wins', {
    guarantee: 'on two nodes, and on the disk of one',
    prepare: (client) =>
      client.copyKeys('lww:', (key, value) => client.db.put(key, value, LAST_WINS)),
    run: ({ db }, { key, value }) => db.put(`lww:${key}`, value, LAST_WINS),
  }),
  caseOf(coterie, 'SET', {
    guarantee: 'on two nodes, and on the disk of one',
    prepare: writeRedisKeys,
    run: (client, { key, value }) => client.connectionOf(0).set(`set:${key}`, value),
  }),
  caseOf(coterie, 'SET, a connection each', {
    guarantee: 'on two nodes, and on the disk of one',
    prepare: writeRedisKeys,
    run: (client, { lane, key, value }) => client.connectionOf(lane).set(`set:${key}`, value),
  }),
  caseOf(coterie, 'INCR of one key', {
    guarantee: 'on two nodes, and on the disk of one',
    run: (client, { lane }) => client.incrementHotKey(lane),
    check: (client) => client.checkHotKey(),
  }),
  caseOf(etcd, 'put', {
    guarantee: 'on two disks, and linearizable',
    run: (client, { key, value }) => client.put(key).value(value).exec(),
  }),
  caseOf(valkey, 'SET, WAITAOF 1 1', {
    guarantee: 'on two disks; a failover may lose it',
    skip: async (client, inFlight) => {
      if (!(await client.hasCommand('WAITAOF'))) return 'WAITAOF needs Valkey, or Redis 7.2';
      return inFlight === 1 ? 'a lone WAITAOF waits for a report sent once a second' : undefined;
    },
    prepare: (client) => client.syncToDisk('always'),
    run: async (client, { lane, key, value }) => {
      const reply = await client.setAndWait(lane, key, value, ['WAITAOF', '1', '1', WAIT_MS]);
      const [primaries, replicas] = reply as [number, number];
      expect(primaries === 1 && replicas >= 1, 'the write on two disks');
    },
  }),
  caseOf(coterie, 'put, dw = 0', {
    guarantee: 'in the memory of two nodes',
    run: (client, { key, value }) => client.overwrite(key, value, { dw: 0 }),
  }),
  caseOf(valkey, 'SET, WAIT 1', {
    guarantee: 'in the memory of two servers; a failover may lose it',
    prepare: (client) => client.syncToDisk('everysec'),
    run: async (client, { lane, key, value }) => {
      const replicas = await client.setAndWait(lane, key, value, ['WAIT', '1', WAIT_MS]);
      expect((replicas as number) >= 1, 'the write on a replica');
    },
  }),
  caseOf(coterie, 'get', {
    guarantee: 'what two of three nodes have',
    run: async ({ db }, { key }) => expect((await db.get(key)).state === 'found', 'a value'),
  }),
  caseOf(coterie, 'GET, Redis port', {
    guarantee: 'what two of three nodes have',
    prepare: writeRedisKeys,
    run: async (client, { key }) =>
      expect((await client.connectionOf(0).getBuffer(`set:${key}`)) !== null, 'a value'),
  }),
  caseOf(etcd, 'get', {
    guarantee: 'linearizable',
    run: async (client, { key }) => expect((await client.get(key).buffer()) !== null, 'a value'),
  }),
  caseOf(valkey, 'GET', {
    guarantee: 'what the primary alone has',
    run: async ({ primary }, { key }) => expect((await primary.getBuffer(key)) !== null, 'a value'),
  }),
  caseOf(coterie, 'compare-and-set', {
    guarantee: 'on two disks, and linearizable',
    prepare: strong.writeStrongKeys,
    run: (client, { key, value }) => strong.compareAndSet(client, key, value),
  }),
  caseOf(etcd, 'compare-and-set', {
    guarantee: 'on two disks, and linearizable',
    prepare: strong.readRevisions,
    run: (client, { key, value }) => strong.compareAndSetInEtcd(client, key, value),
  }),
  caseOf(coterie, 'strong read', {
    guarantee: 'linearizable',
    prepare: strong.writeStrongKeys,
    run: async ({ db }, { key }) =>
      expect((await db.get(strong.STRONG_PREFIX + key)).state === 'found', 'a value'),
  }),
  caseOf(coterie, 'strong increment', {
    guarantee: 'of one key; on two disks, and linearizable',
    prepare: ({ db }) => strong.declareStrong(db),
    run: strong.increment,
    check: strong.checkTotal,
  }),
  caseOf(etcd, 'increment', {
    guarantee: 'of one key; on two disks, and linearizable',
    run: strong.incrementInEtcd,
    check: strong.checkTotalInEtcd,
  }),
  caseOf(coterie, 'watch', {
    guarantee: 'with a watcher at another node; timed from the ack',
    run: (client, request) =>
      watched.lagMs(request, client.watch, (key, value) => client.overwrite(key, value)),
  }),
  caseOf(etcd, 'watch', {
    guarantee: 'with a watcher at the leader; timed from the ack',
    run: (client, request) =>
      watched.lagMs(
        request,
        async (key, heard) =>
          (await client.watch().key(key).create()).on('put', ({ value }) => heard(value)),
        (key, value) => client.put(key).value(value).exec(),
      ),
  }),
];

/** Pairs of cases whose median latencies with one request in flight are reported as a ratio. */
export const RATIOS: readonly (readonly [string, string])[] = [['coterie put', 'etcd put']];

/** Pairs of cases of which one figure is reported as a ratio, with the most requests in flight. */
export const LOADED_RATIOS: readonly (readonly [string, string, 'rate' | 'server CPU'])[] = [
  ['coterie INCR of one key', 'coterie SET, a connection each', 'rate'],
  ['coterie GET, Redis port', 'coterie get', 'server CPU'],
  ['coterie SET', 'coterie put, last write wins', 'server CPU'],
  ['coterie SET, a connection each', 'Valkey SET, WAITAOF 1 1', 'rate'],
  ['coterie compare-and-set', 'etcd compare-and-set', 'rate'],
  ['coterie strong read', 'etcd get', 'rate'],
  ['coterie strong read', 'coterie get', 'server CPU'],
  ['coterie strong increment', 'etcd increment', 'rate'],
];

/** The cases that a word names exactly, or else those that contain it. Throws RangeError for none. */
export const casesNamed = (words: readonly string[]): readonly Case[] => {
  const named = words.flatMap((word) => {
    const part = word.toLowerCase();
    const exact = CASES.filter(({ name }) => name.toLowerCase() === part);
    const found = CASES.filter(({ name }) => name.toLowerCase().includes(part));
    if (found.length > 0) return exact.length > 0 ? exact : found;
    const names = CASES.map(({ name }) => `"${name}"`).join(', ');
    throw new RangeError(`no case has "${word}" in its name; there are ${names}`);
  });
  return CASES.filter((each) => named.includes(each));
};
