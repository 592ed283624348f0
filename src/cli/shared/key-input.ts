/** Keys on the command line: as typed, or with `--escaped` as `scan` prints them. */
import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { itemOfKey, keyOf } from '../../client/calls/inputs.ts';
import type { KeyItem } from '../../client/calls/inputs.ts';
import { parseSortKey, showSortKey } from '../../client/datatypes/sort-key-text.ts';
import type { KeyInput } from '../../client/index.ts';
import { DATABASE_COUNT } from '../../core/base/databases.ts';
import { KEY_BYTES_MAX, showBytes } from '../../core/base/ids.ts';
import { unescapeKey } from '../../core/base/key-text.ts';
import { usage } from './exit.ts';

export type KeyFlags = {
  readonly escaped?: boolean;
  readonly sort?: string;
  readonly parts?: boolean;
  readonly db?: number;
};

/** Adds the flags of every command that names a key, a group or a prefix. */
export const withKey = (command: Command): Command =>
  command.option('--escaped', String.raw`the key is written as scan prints it: \n, \", \\, \xff`);

/** For a command that also takes or prints sort keys. */
export const withGroup = (command: Command): Command =>
  withKey(command).option('--parts', 'sort keys are the parts of a sortKey(): 2030-01-31,alice,7');

export const withDatabase = (
  command: Command,
  what = 'the database number, as in a Redis URL',
): Command =>
  command.option('--db <n>', `${what}: 0 to ${DATABASE_COUNT - 1} (default: 0)`, databaseFrom);

export const databaseFrom = (text: string): number => {
  if (/^\d+$/.test(text) && Number(text) < DATABASE_COUNT) return Number(text);
  throw new InvalidArgumentError(`expected 0 to ${DATABASE_COUNT - 1}, found ${text}`);
};

/** Throws a usage failure if `--db` names a database without groups. */
export const checkHasGroups = ({ db = 0 }: KeyFlags): void => {
  if (db > 0) throw usage('only database 0 has groups: leave out --db');
};

/** For a command that names a key of any database, or one row. */
export const withKeyOrRow = (command: Command): Command =>
  withGroup(
    withDatabase(command).option(
      '--sort <sort>',
      'the row with this sort key; <key> is then its group',
    ),
  );

/** The key `text`, or with `--sort` a row of that group. */
export const keyOrRowFrom = (text: string, flags: KeyFlags): KeyInput => {
  if (flags.sort === undefined) return inDatabase(keyFrom(text, flags), flags);
  checkHasGroups(flags);
  return [keyFrom(text, flags), sortFrom(flags.sort, flags)];
};

/** The same as an argument of an admin command. */
export const keyItemFrom = (text: string, flags: KeyFlags): KeyItem =>
  itemOfKey(keyOf(keyOrRowFrom(text, flags)));

export const inDatabase = (name: Uint8Array, { db = 0 }: KeyFlags): KeyInput => ({
  database: db,
  name,
});

/** Throws a usage failure. */
export const sortFrom = (text: string, flags: KeyFlags): Uint8Array => {
  if (flags.parts !== true) return keyFrom(text, flags);
  try {
    return parseSortKey(text);
  } catch (error) {
    throw usage(`--parts: ${(error as Error).message}`);
  }
};

export const sortText = (sort: Uint8Array, { parts }: KeyFlags): string =>
  (parts === true ? showSortKey(sort) : undefined) ?? showBytes(sort);

/** How messages name the key or row. */
export const keyText = (text: string, { sort, db = 0 }: KeyFlags): string => {
  if (sort !== undefined) return `${text} --sort ${sort}`;
  return db === 0 ? text : `${text} --db ${db}`;
};

/** Throws a usage failure for an escape that `scan` does not use. */
export const keyFrom = (text: string, { escaped }: KeyFlags): Uint8Array => {
  const key = escaped === true ? unescapeKey(text) : new TextEncoder().encode(text);
  if (key !== undefined) return key;
  throw usage(
    String.raw`--escaped: expected \\, \", \n, \r, \t, \xff or \u{202e} at each backslash, found ${text}`,
  );
};

/** The key that `scan` prints as `text`, if that is not the key which `text` names as typed. */
export const keyPrintedAs = (text: string, { escaped, sort }: KeyFlags): Uint8Array | undefined => {
  if (escaped === true || sort !== undefined || !text.includes('\\')) return undefined;
  const key = unescapeKey(text);
  if (key === undefined || key.length > KEY_BYTES_MAX) return undefined;
  return showBytes(key) === text ? key : undefined;
};
