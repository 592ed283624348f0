/**
 * Checked readers for single fields of a decoded message. Each throws CoterieError BAD_ARGUMENT, or
 * the narrower code it names, that says what was expected and found, but never quotes bytes.
 */
import { DATABASE_COUNT, databaseKey, databaseOf } from '../core/base/databases.ts';
import { CoterieError } from '../core/base/errors.ts';
import {
  KEY_BYTES_MAX,
  byteString,
  bytesOfKey,
  bytesOfString,
  isNodeId,
  keyOfBytes,
} from '../core/base/ids.ts';
import type { Key, NodeId } from '../core/base/ids.ts';
import { isBytes, isDate } from '../core/base/realms.ts';
import { groupOf, isRowKey, rowKey, sortOf } from '../core/base/row-keys.ts';
import type { KeyState } from '../core/record/record.ts';
import { TIMEOUT_MS_MAX } from './client-messages.ts';

export type Fields = readonly unknown[];

/** An unsigned integer up to 2^53 - 1, however encoded; otherwise undefined. */
export const uintOf = (item: unknown): number | undefined => {
  const value = typeof item === 'bigint' ? Number(item) : item;
  return Number.isSafeInteger(value) && (value as number) >= 0 ? (value as number) : undefined;
};

/** A map as an object of unknown fields; otherwise undefined. */
export const mapOf = (item: unknown): Readonly<Record<string, unknown>> | undefined =>
  typeof item === 'object' && item !== null && !Array.isArray(item) && !isBytes(item)
    ? (item as Readonly<Record<string, unknown>>)
    : undefined;

/** What kind of item a field holds, for error messages. */
export const kindOf = (item: unknown): string => {
  if (item === undefined) return 'nothing';
  if (item === null) return 'null';
  if (isBytes(item)) return `${item.length} bytes`;
  if (Array.isArray(item)) return 'an array';
  if (typeof item === 'number' || typeof item === 'bigint') return String(item);
  if (typeof item === 'object') return isDate(item) ? 'a date' : 'an object';
  return typeof item === 'string' ? 'text' : String(item);
};

/** A key of 1–1,024 bytes; throws KEY_EMPTY or KEY_TOO_LONG. */
export const checkedKey = (bytes: Uint8Array): Key => {
  if (bytes.length === 0) {
    throw new CoterieError('KEY_EMPTY', `a key must be 1-${KEY_BYTES_MAX} bytes, found none`);
  }
  if (bytes.length > KEY_BYTES_MAX) {
    const message = `a key must be 1-${KEY_BYTES_MAX} bytes, found ${bytes.length}`;
    throw new CoterieError('KEY_TOO_LONG', message);
  }
  return keyOfBytes(bytes);
};

/** Replaces each lone surrogate, for which the CBOR encoder would write invalid UTF-8. */
export const wellFormed = (text: string): string => text.replace(/\p{Cs}/gu, '\uFFFD');

/** The name of a group; throws KEY_EMPTY or KEY_TOO_LONG. */
export const checkedGroup = (bytes: Uint8Array): Key => {
  if (bytes.length > 0 && bytes.length <= KEY_BYTES_MAX) return keyOfBytes(bytes);
  const message = `a group must be 1-${KEY_BYTES_MAX} bytes, found ${bytes.length || 'none'}`;
  throw new CoterieError(bytes.length === 0 ? 'KEY_EMPTY' : 'KEY_TOO_LONG', message);
};

export const checkedDatabase = (item: unknown): number => {
  const database = uintOf(item);
  if (database !== undefined && database < DATABASE_COUNT) return database;
  throw badArgument('the database', `0-${DATABASE_COUNT - 1}`, item);
};

/** A key in a message: its bytes, the group and the sort key of a row, or a database and a name. */
export type KeyItem =
  | Uint8Array
  | readonly [group: Uint8Array, sort: Uint8Array]
  | readonly [database: number, name: Uint8Array];

export const itemOfKey = (key: Key): KeyItem => {
  const bytes = bytesOfKey(groupOf(key));
  if (isRowKey(key)) return [bytes, bytesOfString(sortOf(key))];
  return databaseOf(key) > 0 ? [databaseOf(key), bytes] : bytes;
};

/** Reads a `KeyItem`; also throws KEY_EMPTY or KEY_TOO_LONG. */
export const keyOfItem = (item: unknown, what = 'the key'): Key => {
  if (isBytes(item)) return checkedKey(item);
  if (!Array.isArray(item) || item.length !== 2) {
    throw badArgument(what, 'a byte string, [group, sort] or [database, name]', item);
  }
  if (uintOf(item[0]) !== undefined) {
    return databaseKey(checkedDatabase(item[0]), checkedKey(bytesAt(item, 1, what)));
  }
  const group = checkedGroup(bytesAt(item, 0, 'the group'));
  const sort = bytesAt(item, 1, 'the sort key');
  if (group.length + sort.length <= KEY_BYTES_MAX) return rowKey(group, byteString(sort));
  const found = `found ${group.length} and ${sort.length}`;
  const message = `a group and a sort key must be at most ${KEY_BYTES_MAX} bytes together, ${found}`;
  throw new CoterieError('KEY_TOO_LONG', message);
};

/** A whole number of ms in 1 … 600,000; throws BAD_TIMEOUT. */
export const checkedTimeoutMs = (item: unknown): number => {
  const ms = uintOf(item);
  if (ms !== undefined && ms >= 1 && ms <= TIMEOUT_MS_MAX) return ms;
  const message = `a timeout must be a whole number of ms from 1 to ${TIMEOUT_MS_MAX}`;
  throw new CoterieError('BAD_TIMEOUT', `${message}, found ${kindOf(item)}`);
};

export const nodeAt = (fields: Fields, index: number): NodeId => {
  const node = fields[index];
  if (!isNodeId(node)) throw badArgument('the node', 'a node id', node);
  return node;
};

export const nodesAt = (fields: Fields, index: number): readonly NodeId[] => {
  const nodes = fields[index];
  if (Array.isArray(nodes) && nodes.every(isNodeId)) return nodes;
  throw badArgument('the nodes', 'an array of node ids', nodes);
};

export const stateAt = (fields: Fields, index: number): KeyState => {
  const state = fields[index];
  if (state === 'found' || state === 'deleted' || state === 'never-seen') return state;
  throw badArgument('the state', 'found, deleted or never-seen', state);
};

export const bytesAt = (fields: Fields, index: number, what: string): Uint8Array => {
  const bytes = fields[index];
  if (!isBytes(bytes)) throw badArgument(what, 'a byte string', bytes);
  return bytes;
};

export const bytesListAt = (fields: Fields, index: number, what: string): readonly Uint8Array[] => {
  const list = fields[index];
  if (Array.isArray(list) && list.every((item) => isBytes(item))) return list;
  throw badArgument(what, 'an array of byte strings', list);
};

export const uintAt = (fields: Fields, index: number, what: string): number => {
  const value = uintOf(fields[index]);
  if (value === undefined) throw badArgument(what, 'an unsigned integer', fields[index]);
  return value;
};

export const textAt = (fields: Fields, index: number, what: string): string => {
  const text = fields[index];
  if (typeof text !== 'string') throw badArgument(what, 'text', text);
  return text;
};

export const mapAt = (
  fields: Fields,
  index: number,
  what: string,
): Readonly<Record<string, unknown>> => {
  const map = mapOf(fields[index]);
  if (map === undefined) throw badArgument(what, 'a map', fields[index]);
  return map;
};

/** Options may be absent. */
export const optionsAt = (fields: Fields, index: number): Readonly<Record<string, unknown>> =>
  fields[index] === undefined ? {} : mapAt(fields, index, 'the options');

export const flagOf = (options: Readonly<Record<string, unknown>>, name: string): boolean => {
  const flag = options[name] ?? false;
  if (typeof flag !== 'boolean') throw badArgument(`the option ${name}`, 'true or false', flag);
  return flag;
};

export const badArgument = (what: string, expected: string, found: unknown): CoterieError =>
  new CoterieError('BAD_ARGUMENT', `${what}: expected ${expected}, found ${kindOf(found)}`);
