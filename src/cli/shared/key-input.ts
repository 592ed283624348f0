/** Keys on the command line: as typed, or with `--escaped` as `scan` prints them. */
import { Option } from 'commander';
import type { KeyInput } from '../../client/index.ts';
import { KEY_BYTES_MAX, showBytes } from '../../core/base/ids.ts';
import { unescapeKey } from '../../core/base/key-text.ts';
import { usage } from './exit.ts';

export type KeyFlags = { readonly escaped?: boolean; readonly sort?: string };

export const escapedOption = (): Option =>
  new Option('--escaped', String.raw`the key is written as scan prints it: \n, \", \\, \xff`);

export const sortOption = (): Option =>
  new Option('--sort <sort>', 'the row with this sort key; <key> is then its group');

/** The plain key `text`, or with `--sort` a row of that group. */
export const keyOrRowFrom = (text: string, flags: KeyFlags): KeyInput =>
  flags.sort === undefined
    ? keyFrom(text, flags)
    : [keyFrom(text, flags), keyFrom(flags.sort, flags)];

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
