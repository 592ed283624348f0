/** What the cases of strong keys do, and their counterparts in etcd. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Etcd3 } from 'etcd3';
import type { Client } from '../../src/client/index.ts';
import type { CoterieClient } from './coterie.ts';

export const STRONG_PREFIX = 'strong:';
const HOT_KEY = `${STRONG_PREFIX}hot`;

export const declareStrong = async (db: Client): Promise<void> => {
  const args = { prefix: Buffer.from(STRONG_PREFIX) };
  while ((await db.admin('strong.add', args))['state'] !== 'strong') await sleep(100);
};

/** Each system's load comes from a process of its own, so they do not share these. */
const lastSeen = new Map<string, string>();
let increments = 0;

export const compareAndSet = async (
  { db }: CoterieClient,
  key: string,
  value: Buffer,
): Promise<void> => {
  const known = lastSeen.get(key);
  const condition =
    known === undefined
      ? { ifAbsent: true }
      : { ifContext: true, context: Buffer.from(known, 'latin1') };
  const { context } = await db.put(STRONG_PREFIX + key, value, condition);
  lastSeen.set(key, Buffer.from(context).toString('latin1'));
};

export const writeStrongKeys = async (client: CoterieClient): Promise<void> => {
  await declareStrong(client.db);
  await client.copyKeys(STRONG_PREFIX, (key, value) =>
    compareAndSet(client, key.slice(STRONG_PREFIX.length), value),
  );
};

export const increment = async ({ db }: CoterieClient): Promise<void> => {
  await db.increment(HOT_KEY);
  increments += 1;
};

export const checkTotal = async ({ db }: CoterieClient): Promise<void> =>
  expectTotal(await db.counterOf(HOT_KEY).read());

export const readRevisions = async (client: Etcd3): Promise<void> => {
  const { kvs } = await client.getAll().exec();
  for (const { key, mod_revision: revision } of kvs) lastSeen.set(key.toString(), revision);
};

export const compareAndSetInEtcd = async (
  client: Etcd3,
  key: string,
  value: Buffer,
): Promise<void> => {
  const { succeeded, header } = await client
    .if(key, 'Mod', '==', Number(lastSeen.get(key)))
    .then(client.put(key).value(value))
    .commit();
  if (!succeeded) throw new Error('expected the revision to be the last one seen');
  lastSeen.set(key, header.revision);
};

let hot = { revision: 0, count: 0 };

/** etcd has no increment: a transaction that fails returns the value for the next try. */
export const incrementInEtcd = async (client: Etcd3): Promise<void> => {
  for (;;) {
    const { revision, count } = hot;
    const { succeeded, header, responses } = await client
      .if(HOT_KEY, 'Mod', '==', revision)
      .then(client.put(HOT_KEY).value(count + 1))
      .else(client.get(HOT_KEY))
      .commit();
    const found = responses[0]?.response_range?.kvs[0];
    const seen = succeeded
      ? { revision: Number(header.revision), count: count + 1 }
      : { revision: Number(found!.mod_revision), count: Number(found!.value.toString()) };
    if (seen.revision > hot.revision) hot = seen;
    if (succeeded) return void (increments += 1);
  }
};

export const checkTotalInEtcd = async (client: Etcd3): Promise<void> =>
  expectTotal((await client.get(HOT_KEY).number()) ?? 0);

const expectTotal = (total: number): void => {
  if (total === increments) return;
  throw new Error(`${increments} increments were acknowledged, and the total is ${total}`);
};
