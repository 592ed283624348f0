/** `coterie scan`, and the listing of keys by their prefixes. */
import { fstatSync } from 'node:fs';
import { Option } from 'commander';
import type { Command } from 'commander';
import { INTERNALS } from '../../client/api/internals.ts';
import { scan as scanKeys } from '../../client/api/scan.ts';
import type { Client, ScanOptions } from '../../client/index.ts';
import { byteString, bytesOfString, keyOfBytes, showKey } from '../../core/base/ids.ts';
import { withClient, withConnection } from '../shared/connection.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { integer, usage } from '../shared/exit.ts';
import { checkHasGroups, keyFrom, withDatabase, withKey } from '../shared/key-input.ts';
import type { KeyFlags } from '../shared/key-input.ts';
import { Progress } from '../shared/progress.ts';
import { base64, note, print, utf8Of } from '../shared/terminal.ts';

type ScanFlags = ConnectionFlags &
  KeyFlags & {
    readonly prefix?: readonly string[];
    readonly partition?: number;
    readonly limit?: number;
    readonly groups?: boolean;
  };

export const addScanCommand = (program: Command): void => {
  withConnection(
    withKey(withDatabase(program.command('scan'))).argument('[prefix]'),
    'scan cart: --json',
  )
    .description('list all keys, or those with a prefix, in no particular order')
    .addOption(prefixOption('only keys with this prefix, like the argument'))
    .option('--groups', 'print the groups that have rows, instead of the keys')
    .option('--partition <p>', 'only this partition', integer)
    .option('--limit <n>', 'stop after this many results', integer)
    .action((prefix: string | undefined, flags: ScanFlags) => {
      const typed = [prefix ?? [], flags.prefix ?? []].flat();
      return withClient(flags, (client) => scan(client, typed.length > 0 ? typed : [''], flags));
    });
};

export const prefixOption = (meaning: string): Option =>
  new Option('--prefix <prefix>', `${meaning}; repeatable`).argParser(
    (text, before: readonly string[] = []) => [...before, text],
  );

/** Leaves out each prefix that another one covers, so that no key is listed twice. */
export const prefixesFrom = (typed: readonly string[], flags: KeyFlags): readonly Uint8Array[] => {
  const all = [...new Set(typed.map((text) => byteString(keyFrom(text, flags))))];
  return all
    .filter((each) => !all.some((other) => other !== each && each.startsWith(other)))
    .map(bytesOfString);
};

/** `progress` takes a step for each partition of each prefix. */
export async function* keysUnder(
  client: Client,
  prefixes: readonly Uint8Array[],
  options: ScanOptions,
  progress?: Progress,
): AsyncGenerator<Uint8Array, void, void> {
  const { executor } = client[INTERNALS];
  for (const prefix of prefixes)
    yield* scanKeys(executor, { ...options, prefix }, () => progress?.step());
}

/** For prefixes that have matched nothing. */
export const notePatterns = (typed: readonly string[]): void => {
  for (const text of typed.filter((each) => each.includes('*'))) {
    note(`no key begins with ${text}: a prefix is not a pattern, so leave out the *`);
  }
};

/** One line per key: its printable form, or a JSON object. */
const scan = async (client: Client, typed: readonly string[], flags: ScanFlags): Promise<void> => {
  const { partition, limit = Infinity, json, groups, db: database } = flags;
  if (groups === true) checkHasGroups(flags);
  if (limit < 0) throw usage(`--limit must be at least 0, found ${limit}`);
  const prefixes = prefixesFrom(typed, flags);
  let isEmpty = true;
  let left = limit;
  const count = partition === undefined ? (await client.ring()).partitions : 1;
  // In a pipe, the line would run into what the next program prints.
  const isShown = process.stderr.isTTY && !fstatSync(process.stdout.fd).isFIFO();
  const progress = new Progress('partitions', count * prefixes.length, isShown);
  try {
    if (limit === 0) return;
    for await (const key of keysUnder(
      client,
      prefixes,
      { groups, database, partition },
      progress,
    )) {
      progress.clear();
      isEmpty = false;
      const text = utf8Of(key);
      if (json !== true) process.stdout.write(`${showKey(keyOfBytes(key))}\n`);
      else print(text === undefined ? { key: base64(key), encoding: 'base64' } : { key: text });
      if (--left === 0) return;
    }
  } finally {
    progress.clear();
  }
  if (!isEmpty) return;
  notePatterns(typed);
  // Only database 0 has groups. Finding out whether any matches would take a second pass.
  if (groups !== true && !database) note('no key found; to list groups instead, add --groups');
};
