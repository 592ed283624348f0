/** What metrics and the inspector say of an error reply. Its text may quote keys and values. */
import { isError } from '../core/datatypes/results.ts';
import type { Result } from '../core/datatypes/results.ts';

/** Scripts choose their own prefixes, so no others are shown. */
export const ERROR_PREFIXES: readonly string[] =
  'ERR WRONGTYPE TOOLARGE NOAUTH WRONGPASS NOPERM NOSCRIPT CROSSSLOT REFUSED UNKNOWN'.split(' ');

/** The prefix of the error by which the command `name` has failed. EXEC fails with any of its commands. */
export const errorPrefixOf = (name: string, result: Result): string | undefined => {
  const isList = typeof result === 'object' && result !== null && 'items' in result;
  const error = (name === 'exec' && isList ? result.items : [result]).find(isError);
  return error && (ERROR_PREFIXES.find((prefix) => error.text.startsWith(`${prefix} `)) ?? 'ERR');
};
