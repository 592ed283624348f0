/** The type, size and time left of a key, found without listing a collection. */
import type { Client, KeyInput } from '../../client/api/client.ts';
import type { Values } from '../../client/calls/values.ts';
import { addWinsMap } from '../../client/datatypes/causal-types.ts';
import { bytesText } from '../../core/base/bytes-text.ts';
import { byteString } from '../../core/base/ids.ts';
import { ENTRY_NOUNS, nounOf } from '../../core/datatypes/collections.ts';
import type { CollectionType } from '../../core/datatypes/content.ts';
import { peekContext } from '../../core/record/context.ts';
import { versionIn } from '../../core/strong/register.ts';
import { VALUE_BYTES_MAX } from '../data/data-messages.ts';
import type { KeyFacts } from '../data/data-messages.ts';
import { COLLECTIONS, command } from './collection-entries.ts';
import { TIMEOUT_MS } from './query.ts';
import type { QueryRun } from './query.ts';

type Reading = Pick<QueryRun<unknown>, 'client' | 'signal'>;

export type Outline = KeyFacts & {
  readonly collection?: CollectionType;
  readonly isLargeValue?: boolean;
  readonly degraded: boolean;
};

const counted = (count: number, noun: string): string =>
  `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;

/** Every key that is no collection is a "string" here, with the size and TTL of its newest value. */
export const outlineOf = async (key: KeyInput, { client, signal }: Reading): Promise<Outline> => {
  const commands = [['type'], ['pttl'], ['strlen']] as const;
  const { results, degraded } = await client.operate(key, commands, {
    signal,
    timeoutMs: TIMEOUT_MS,
  });
  const [{ text }, ttl, length] = results as [{ type: 'status'; text: string }, bigint, bigint];
  const about = { degraded, ttlMs: ttl < 0n ? undefined : Number(ttl) };
  const collection = (Object.keys(COLLECTIONS) as CollectionType[]).find(
    (type) => COLLECTIONS[type].redisType === text,
  );
  if (collection === undefined) {
    return {
      ...about,
      type: 'string',
      size: bytesText(Number(length)),
      isLargeValue: length > VALUE_BYTES_MAX,
    };
  }
  const count = Number(await command(client, key, [COLLECTIONS[collection].count]));
  return {
    ...about,
    collection,
    type: nounOf(collection),
    size: counted(count, ENTRY_NOUNS[collection]),
  };
};

/** The time until the last sibling of a get expires. */
export const ttlMsOf = ({ expiresAtMs }: Values, client: Client): number | undefined =>
  expiresAtMs === undefined ? undefined : Math.max(0, expiresAtMs - client.nowMs());

/** Never rejects, since one key without a quorum must not hide the others. */
export const factsOf = async (key: KeyInput, reading: Reading): Promise<KeyFacts> => {
  const { client, signal } = reading;
  try {
    const outline = await outlineOf(key, reading);
    if (outline.collection !== undefined || outline.isLargeValue) return outline;
    const seen = await client.get(key, { typed: true, signal, timeoutMs: TIMEOUT_MS });
    const { length } = seen.values;
    if (seen.state !== 'found') return { type: 'gone' };
    const meaning = meaningOf(seen);
    return {
      type: meaning?.type ?? (length > 1 ? `${length} siblings` : 'string'),
      size: meaning?.size ?? bytesText(seen.values.reduce((sum, each) => sum + each.length, 0)),
      ttlMs: ttlMsOf(seen, client),
    };
  } catch {
    return { type: 'unreadable' };
  }
};

/** 0 unless the key is strong. */
export const strongVersionOf = ({ context }: Values): number =>
  versionIn(peekContext(context) ?? { vector: [] });

/** What `db.lease` writes. Until its first renewal, the token is the key's version. */
const LEASE = /^lease [\da-f]{32}(?: (\d{1,16}))?$/;

type Meaning = KeyFacts & { readonly items?: readonly (readonly [string, unknown])[] };

/** Recognises a counter, a lease, and the siblings of an `addWinsMap` or `observedRemoveSet`. */
export const meaningOf = (seen: Values): Meaning | undefined => {
  const [first] = seen.values;
  if (first === undefined) return undefined;
  if (seen.content?.type === 'counter') return { type: 'counter' };
  const [beginning, version] = [byteString(first.subarray(0, 64)), strongVersionOf(seen)];
  const lease = version > 0 && LEASE.exec(beginning);
  if (lease) return { type: 'lease', size: `token ${lease[1] ?? version}` };
  if (!beginning.startsWith('{"v":{')) return undefined;
  try {
    const items = [...seen.as(addWinsMap())];
    return { type: 'mergeable', size: counted(items.length, 'item'), items };
  } catch {
    // Other JSON may begin in the same way.
    return undefined;
  }
};
