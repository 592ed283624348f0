/** Defines the heavy requests. All go to the first of three nodes. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import type { Nodes } from '../cluster/nodes.ts';
import { encoded } from '../pubsub/fan-out.ts';
import { untilCopiesAgree } from '../support/copies.ts';

/** The connections are closed with the cluster. */
export type Cluster = {
  readonly nodes: Nodes;
  readonly redis: (node?: number) => Redis;
  readonly socket: () => Socket;
};

export type Heavy = {
  /** Runs the part that is measured, and throws if an answer is wrong. */
  readonly run: () => Promise<unknown>;
  /** Throws unless the keys hold what they should afterwards. */
  readonly check?: () => Promise<void>;
};

export type Case = {
  readonly name: string;
  readonly flags?: readonly string[];
  readonly prepare: (cluster: Cluster) => Promise<Heavy>;
};

type Words = readonly (string | number)[];

const LARGE = 100_000;
/** A command has at most 100,000 words. */
const PAIRS_MAX = 49_999;
const FILLED_AT_ONCE = 12_500;

const times = <T>(length: number, each: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => each(at));
const nameOf = (at: number, bytes = 12): string => String(at).padStart(bytes, 'm');
const field = (at: number): Words => [nameOf(at), nameOf(at)];
const scored = (at: number): Words => [at, nameOf(at)];

const fill = async (
  redis: Redis,
  [command, ...key]: readonly string[],
  count: number,
  entryOf: (at: number) => Words,
): Promise<void> => {
  for (let from = 0; from < count; from += FILLED_AT_ONCE) {
    const entries = times(Math.min(FILLED_AT_ONCE, count - from), (at) => entryOf(from + at));
    await redis.call(command!, [...key, ...entries.flat()]);
  }
};

const received = (socket: Socket, bytes: number): Promise<void> =>
  new Promise((resolve, reject) => {
    let missing = bytes;
    socket.on('data', ({ length }) => (missing -= length) === 0 && resolve()).resume();
    socket.on('close', () => reject(new Error('a connection was cut off')));
  });

/**
 * Sends a command `count` times at once. The client only counts bytes, since it would parse them
 * more slowly than a node writes them. One more reply is compared with `items` afterwards.
 */
const pipelined = (cluster: Cluster, count: number, words: string[], items: string[]): Heavy => {
  const socket = cluster.socket();
  const replyBytes = items.reduce(
    (sum, item) => sum + `$${item.length}\r\n${item}\r\n`.length,
    `*${items.length}\r\n`.length,
  );
  return {
    run: () => {
      socket.write(encoded(...words).repeat(count));
      return received(socket, count * replyBytes);
    },
    check: async () => {
      const reply = (await cluster.redis().call(words[0]!, words.slice(1))) as string[];
      equal(reply.flat().toSorted().join(), items.toSorted().join(), 'other items');
    },
  };
};

/** Each set lacks one more member of the first. */
const intersection =
  (sets: number, memberBytes: number, clients: number): Case['prepare'] =>
  async ({ redis }) => {
    const keys = times(sets, (at) => `set${at}`);
    for (const [shift, key] of keys.entries())
      await fill(redis(), ['SADD', key], LARGE, (at) => [nameOf(at + shift, memberBytes)]);
    const ask = async (client: Redis): Promise<void> =>
      equal(await client.sintercard(sets, keys), LARGE - sets + 1);
    const connections = times(clients, () => redis());
    return { run: () => Promise.all(connections.map(ask)) };
  };

/** The subscribers only count bytes, and begin to read after `unreadMs`. */
const fanOut =
  (subscribers: number, messages: number, bytes: number, unreadMs: number): Case['prepare'] =>
  async ({ redis, socket }) => {
    const sockets: Socket[] = [];
    while (sockets.length < subscribers) {
      const batch = times(100, socket);
      for (const each of batch) each.write(encoded('SUBSCRIBE', 'all'));
      await Promise.all(batch.map((each) => once(each, 'data')));
      sockets.push(...batch.map((each) => each.pause()));
    }
    const [publisher, message] = [redis(), 'm'.repeat(bytes)];
    const publish = async (): Promise<void> =>
      equal(await publisher.publish('all', message), subscribers);
    const due = messages * encoded('message', 'all', message).length;
    const read = (): Promise<unknown> => Promise.all(sockets.map((each) => received(each, due)));
    return { run: () => Promise.all([...times(messages, publish), sleep(unreadMs).then(read)]) };
  };

/** Adds as many entries as a command can hold, between those of a large key. */
const largestWrite =
  (command: string, size: string, entryOf: (at: number) => Words): Case['prepare'] =>
  async ({ redis }) => {
    const client = redis();
    await fill(client, [command, 'key'], LARGE, (at) => entryOf(2 * at));
    const words = ['key', ...times(PAIRS_MAX, (at) => entryOf(4 * at + 1)).flat()];
    return {
      run: async () => equal(await client.call(command, words), PAIRS_MAX),
      check: async () => equal(await client.call(size, 'key'), LARGE + PAIRS_MAX),
    };
  };

/** Each client reads ten values in sequence, through the first node. */
const largeGets =
  (clients: number, bytes: number): Case['prepare'] =>
  async ({ nodes }) => {
    const keys = times(100, nameOf);
    const connected = (): Client =>
      connect(nodes.addresses[0]!, {
        addresses: 'given',
        coordination: 'server',
        timeoutMs: 60_000,
      });
    await using writer = connected();
    for (const key of keys) await writer.set(key, new Uint8Array(bytes));
    const read = async (first: number): Promise<void> => {
      await using db = connected();
      for (let at = first; at < first + 10; at++)
        equal((await db.get(keys[at % keys.length]!)).values[0]?.length, bytes);
    };
    return { run: () => Promise.all(times(clients, read)) };
  };

/** Cuts or heals the links of the third node. */
const setLinks = async ({ addresses }: Nodes, type: 'cut' | 'heal'): Promise<void> => {
  await using db = connect(addresses[2]!, { addresses: 'given' });
  for (const peer of ['n1', 'n2']) await db.admin('fault.apply', { fault: { type, peer } });
};

export const CASES: readonly Case[] = [
  {
    name: '16 pipelined HGETALLs of 100,000 fields',
    prepare: async (cluster) => {
      await fill(cluster.redis(), ['HSET', 'key'], LARGE, field);
      return pipelined(cluster, 16, ['HGETALL', 'key'], times(LARGE, field).flat().map(String));
    },
  },
  { name: '3,000 gets of 1 MiB from 300 clients', prepare: largeGets(300, 2 ** 20) },
  { name: 'three SINTERCARDs of 12 sets of 100,000', prepare: intersection(12, 12, 3) },
  { name: '1 MB to 1,000 subscribers that read late', prepare: fanOut(1000, 1, 1e6, 1000) },
  { name: '300 messages of 5 kB to 4,000 subscribers', prepare: fanOut(4000, 300, 5000, 0) },
  {
    name: 'ZREMRANGEBYSCORE of 149,000',
    prepare: async ({ redis }) => {
      const client = redis();
      await fill(client, ['ZADD', 'key'], 150_000, scored);
      return {
        run: async () => equal(await client.zremrangebyscore('key', 500, 149_499), 149_000),
        check: async () => equal(await client.zcard('key'), 1000),
      };
    },
  },
  {
    name: '100 pipelined PUBSUB CHANNELS among 100,000',
    prepare: async (cluster) => {
      const channels = times(LARGE, nameOf);
      for (let from = 0; from < LARGE; from += 10_000)
        await cluster.redis().subscribe(...channels.slice(from, from + 10_000));
      return pipelined(cluster, 100, ['PUBSUB', 'CHANNELS'], channels);
    },
  },
  {
    name: '1,000 PUBLISHes beside 1,000 patterns',
    prepare: async ({ redis }) => {
      const [subscriber, publisher] = [redis(), redis()];
      await subscriber.psubscribe(...times(1000, (at) => `*:room${at}:*`));
      let heard = 0;
      const hearAll = new Promise<void>((resolve) =>
        subscriber.on('pmessage', () => ++heard === 1000 && resolve()),
      );
      const publish = async (at: number): Promise<void> =>
        equal(await publisher.publish(`${nameOf(at, 100)}:room${at}:events`, 'm'), 1);
      return { run: () => Promise.all([...times(1000, publish), hearAll]) };
    },
  },
  {
    name: 'a script that loops SPOP over 100,000',
    prepare: async ({ redis }) => {
      const client = redis();
      await fill(client, ['SADD', 'key'], LARGE, (at) => [nameOf(at)]);
      const script = "while redis.call('SPOP', KEYS[1]) do end";
      let left = 0;
      // A script that reaches its limit of steps must have written nothing.
      const stopped = (error: Error): void => {
        match(error.message, /steps/);
        left = LARGE;
      };
      return {
        run: () => client.eval(script, 1, 'key').catch(stopped),
        check: async () => equal(await client.scard('key'), left),
      };
    },
  },
  {
    name: 'five short ZRANGEs of 100,000 after a cut',
    // The node that is cut off has to take writes alone.
    flags: ['--allow-faults', '--defaults', 'key=r:1+w:1'],
    prepare: async ({ nodes, redis }) => {
      const [client, cutOff] = [redis(), redis(2)];
      await fill(client, ['ZADD', 'key'], LARGE, scored);
      await untilCopiesAgree(nodes.addresses, ['key'], 60_000);
      await setLinks(nodes, 'cut');
      for (const [side, writer] of [client, cutOff].entries()) {
        const moved = (at: number): Words => [100 * at + side - LARGE, nameOf(100 * at + side)];
        const write = (): Promise<void> => fill(writer, ['ZADD', 'key'], 1000, moved);
        // The first write may wait in vain, until the other side counts as down.
        await write().catch(() => sleep(2000).then(write));
      }
      await setLinks(nodes, 'heal');
      await untilCopiesAgree(nodes.addresses, ['key'], 60_000);
      const first = [0, 1, 100, 101].map((at) => nameOf(at));
      return {
        run: async () => {
          for (let at = 0; at < 5; at++) deepEqual(await client.zrange('key', 0, '3'), first);
        },
      };
    },
  },
  {
    name: 'UNLINK of 25,000 keys of 100 bytes',
    prepare: async ({ redis }) => {
      const [client, keys] = [redis(), times(25_000, (at) => nameOf(at, 100))];
      for (let from = 0; from < keys.length; from += 1000)
        await client.mset(keys.slice(from, from + 1000).flatMap((key) => [key, 'v']));
      return {
        run: async () => equal(await client.unlink(keys), keys.length),
        check: async () => equal(await client.exists(keys.filter((_, at) => at % 25 === 0)), 0),
      };
    },
  },
  { name: 'SINTERCARD of five sets of 7 MB', prepare: intersection(5, 70, 1) },
  { name: 'ZADD of 49,999 to 100,000', prepare: largestWrite('ZADD', 'ZCARD', scored) },
  { name: 'HSET of 49,999 to 100,000', prepare: largestWrite('HSET', 'HLEN', field) },
];
