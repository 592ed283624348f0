/** Keys on the command line: as typed, or with `--escaped` as `scan` prints them. */
import type { Command } from 'commander';
import { parseSortKey, showSortKey } from '../../client/datatypes/sort-key-text.ts';
import type { KeyInput } from '../../client/index.ts';
import { KEY_BYTES_MAX, showBytes } from '../../core/base/ids.ts';
import { unescapeKey } from '../../core/base/key-text.ts';
import { usage } from './exit.ts';

export type KeyFlags = {
  readonly escaped?: boolean;
  readonly sort?: string;
  readonly parts?: boolean;
};

/** Adds the flags of every command that names a key, a group or a prefix. */
export const withKey = (command: Command): Command =>
  command.option('--escaped', String.raw`the key is written as scan prints it: \n, \", \\, \xff`);

/** For a command that also takes or prints sort keys. */
export const withGroup = (command: Command): Command =>
  withKey(command).option('--parts', 'sort keys are the parts of a sortKey(): 2030-01-31,alice,7');

/** For a command that names a plain key or one row. */
export const withKeyOrRow = (command: Command): Command =>
  withGroup(command.option('--sort <sort>', 'the row with this sort key; <key> is then its group'));

/** The plain key `text`, or with `--sort` a row of that group. */
export const keyOrRowFrom = (text: string, flags: KeyFlags): KeyInput =>
  flags.sort === undefined
    ? keyFrom(text, flags)
    : [keyFrom(text, flags), sortFrom(flags.sort, flags)];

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
export const keyText = (text: string, { sort }: KeyFlags): string =>
  sort === undefined ? text : `${text} --sort ${sort}`;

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
