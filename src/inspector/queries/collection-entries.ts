/** Reads a collection a page at a time, and changes one entry of it, with the commands of Redis. */
import type { Client, KeyInput } from '../../client/api/client.ts';
import { succeeded } from '../../client/calls/commands.ts';
import type { CommandInput, Result } from '../../client/calls/commands.ts';
import { utf8 } from '../../core/base/bytes.ts';
import { byteString } from '../../core/base/ids.ts';
import { isBytes } from '../../core/base/realms.ts';
import { isCollection } from '../../core/datatypes/collections.ts';
import type { CollectionType } from '../../core/datatypes/content.ts';
import { badArgument } from '../../wire/fields.ts';
import { PAGE_ROWS } from '../data/data-messages.ts';
import type { DataWrite, EntryPage, WriteOutcome } from '../data/data-messages.ts';
import { codedColumnOf } from '../data/entry-text.ts';
import { keyNamed } from '../data/key-name.ts';
import { byOrder } from '../data/key-tree.ts';
import { base64Of, cborReadingOf, textPreviewOf } from '../data/value-text.ts';
import type { CborReading } from '../data/value-text.ts';
import { TIMEOUT_MS, decoded } from './query.ts';

type Entry = readonly Uint8Array[];
type EntryWrite = Extract<DataWrite, { readonly type: 'entry' }>;

/** A page begins `skip` entries after the cursor of a scan. A range has the cursor 0. */
export type PageStart = { readonly cursor: number; readonly skip: number };

export const COLLECTIONS = {
  set: { redisType: 'set', count: 'scard', read: 'sscan', add: 'sadd', remove: 'srem' },
  map: { redisType: 'hash', count: 'hlen', read: 'hscan', add: 'hset', remove: 'hdel' },
  'sorted-set': { redisType: 'zset', count: 'zcard', read: 'zrange', add: 'zadd', remove: 'zrem' },
  list: { redisType: 'list', count: 'llen', read: 'lrange', add: 'rpush', remove: 'lrem' },
} as const;

const LOOKUPS = { set: 'sismember', map: 'hget', 'sorted-set': 'zscore' } as const;

const CELL_BYTES_MAX = 2048;

export const command = async (
  client: Client,
  key: KeyInput,
  input: CommandInput,
): Promise<Result> => {
  const { results } = await client.operate(key, [input], { timeoutMs: TIMEOUT_MS });
  return succeeded(results[0] ?? null);
};

export const pageStartOf = (text = '0 0'): PageStart => {
  const [, cursor, skip] = /^(\d{1,10}) (\d{1,10})$/.exec(text) ?? [];
  if (skip === undefined) throw badArgument('the start', 'that of a page', text);
  return { cursor: Number(cursor), skip: Number(skip) };
};

const cborPreviewOf = (cell: Uint8Array): CborReading | undefined => {
  const reading = cborReadingOf(cell);
  return reading && { ...reading, text: textPreviewOf(utf8.encode(reading.text), CELL_BYTES_MAX) };
};

/** `rest` are the entries from the start on. */
export const entryPageOf = (
  rest: readonly Entry[],
  { cursor, skip }: PageStart,
  type?: CollectionType,
): EntryPage => ({
  entries: rest.slice(0, PAGE_ROWS).map((entry) => ({
    cells: entry.map((cell) => textPreviewOf(cell, CELL_BYTES_MAX)),
    cbor: type && cborPreviewOf(entry[codedColumnOf(type)]!),
    bytes: entry.map((cell) => (cell.length > CELL_BYTES_MAX ? null : base64Of(cell))),
  })),
  first: skip,
  next: rest.length > PAGE_ROWS ? `${cursor} ${skip + PAGE_ROWS}` : undefined,
});

const bytesIn = (result: Result): readonly Uint8Array[] => {
  if (isBytes(result)) return [result];
  return (result as { readonly items: readonly Result[] }).items.flatMap(bytesIn);
};

const entriesOf = (cells: readonly Uint8Array[], type: CollectionType): readonly Entry[] => {
  const width = type === 'map' || type === 'sorted-set' ? 2 : 1;
  return Array.from({ length: cells.length / width }, (_, at) =>
    cells.slice(at * width, (at + 1) * width),
  );
};

export const readEntries = async (
  client: Client,
  key: KeyInput,
  type: CollectionType,
  start: PageStart,
): Promise<EntryPage> => {
  const { cursor, skip } = start;
  const { read } = COLLECTIONS[type];
  if (type === 'list' || type === 'sorted-set') {
    const scores = type === 'list' ? [] : ['withscores'];
    const range = await command(client, key, [read, skip, skip + PAGE_ROWS, ...scores]);
    return entryPageOf(entriesOf(bytesIn(range), type), start, type);
  }
  // A scan of a small collection returns all of it, whatever the count.
  const [after, ...cells] = bytesIn(await command(client, key, [read, cursor, 'count', PAGE_ROWS]));
  const sorted = entriesOf(cells, type)
    .map((entry) => ({ order: byteString(entry[0]!), entry }))
    .toSorted(byOrder)
    .map(({ entry }) => entry);
  const page = entryPageOf(sorted.slice(skip), start, type);
  const nextCursor = byteString(after!);
  return nextCursor === '0' ? page : { ...page, next: page.next ?? `${nextCursor} 0` };
};

/** A page with the field or member `name`, or an empty page. */
export const findEntry = async (
  client: Client,
  key: KeyInput,
  type: Exclude<CollectionType, 'list'>,
  name: Uint8Array,
): Promise<EntryPage> => {
  const found = await command(client, key, [LOOKUPS[type], name]);
  const entry = isBytes(found) ? [name, found] : [name];
  const rank = type === 'sorted-set' ? await command(client, key, ['zrank', name]) : 0;
  const start = { cursor: 0, skip: Number(rank) };
  return entryPageOf(found === null || found === 0n ? [] : [entry], start, type);
};

export const changeEntry = async (client: Client, write: EntryWrite): Promise<unknown> => {
  const { collection, action, bytes, index } = write;
  if (!isCollection(collection)) throw badArgument('the collection', 'its type', collection);
  const key = keyNamed(write);
  const run = (...input: CommandInput): Promise<Result> => command(client, key, input);
  const { add, remove } = COLLECTIONS[collection];
  const name = decoded(bytes?.[0], 'the entry');
  if (action === 'prepend') return run('lpush', name);
  if (action === 'add') {
    const isPair = collection === 'map' || collection === 'sorted-set';
    return isPair ? setEntry(client, collection, name, write) : run(add, name);
  }
  if (action !== 'remove') throw badArgument('the action', 'add, prepend or remove', action);
  if (collection !== 'list') return run(remove, name);
  // No command removes by index. LREM takes the first or the last of equal elements.
  const [first, last] = await Promise.all([1, -1].map((rank) => run('lpos', name, 'rank', rank)));
  if (first === last || Number(first) === index) return run(remove, 1, name);
  if (Number(last) === index) return run(remove, -1, name);
  throw new RangeError(
    'this element occurs several times, and only its first or last occurrence can be removed',
  );
};

/**
 * A script is one operation, so no other write comes between its checks and its changes. A guard on
 * the key's version would also fail for writes to other entries, and so starve on a busy key.
 */
const SET_ENTRY = `
local key, lookUp, add, remove = KEYS[1], ARGV[1], ARGV[2], ARGV[3]
local overwrites, name, value, edited, shown = ARGV[4] == 'true', ARGV[5], ARGV[6], ARGV[7], ARGV[8]
local found = redis.pcall(lookUp, key, name)
if type(found) == 'table' then return found end
if edited then
  local now = redis.call(lookUp, key, edited)
  if now ~= shown then return now and 'changed' or 'removed' end
end
if found and name ~= edited and not overwrites then return 'exists' end
local added = add == 'zadd' and redis.pcall(add, key, value, name) or redis.pcall(add, key, name, value)
if type(added) == 'table' then return added end
if edited and name ~= edited then redis.call(remove, key, edited) end
return 'applied'`;

const REFUSALS = {
  // The write would bring back the entry, and an expired key without its TTL.
  removed: 'the entry has expired or was removed. To add it again, cancel the edit first',
  changed: 'the entry has changed since you started editing. Cancel, and edit it again',
};

/** Sets a field's value or a member's score. A renamed entry loses its old name. */
const setEntry = async (
  client: Client,
  type: 'map' | 'sorted-set',
  name: Uint8Array,
  write: EntryWrite,
): Promise<WriteOutcome> => {
  const { bytes, edited, overwrites = false } = write;
  const { add, remove } = COLLECTIONS[type];
  const entry = [name, decoded(bytes[1], 'the value')];
  if (edited) {
    entry.push(decoded(edited.name, 'the edited entry'), decoded(edited.value, 'the edited value'));
  }
  const argv = [LOOKUPS[type], add, remove, String(overwrites), ...entry];
  const result = await command(client, keyNamed(write), ['eval', SET_ENTRY, ...argv]);
  const outcome = byteString(result as Uint8Array) as WriteOutcome | keyof typeof REFUSALS;
  if (outcome === 'applied' || outcome === 'exists') return outcome;
  throw new Error(REFUSALS[outcome]);
};
