/** `coterie token` and `coterie secret`: tokens for clients, and secrets for clusters. */
import { randomBytes } from 'node:crypto';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import type { Command } from 'commander';
import { doubtsOfTokens, parseTokens } from '../../core/access/access.ts';
import { parseJson } from '../../core/input/json.ts';
import { tokenHash } from '../../node/client-api/client-access.ts';
import { nodeDigest } from '../../adapters/node-digest.ts';
import { replaceFile } from '../../adapters/replace-file.ts';
import { textOfFile } from '../../adapters/text-file.ts';
import { print } from '../data/data.ts';
import { CommandFailure, EXIT, integer, usage } from '../shared/exit.ts';
import { expiryOf } from './expiry.ts';
import { rolesOf } from './role.ts';
import { asUsage } from '../shared/settings.ts';
import { tableText } from '../shared/table.ts';
import { note } from '../shared/terminal.ts';

type Flags = {
  readonly file: string;
  readonly name: string;
  readonly role: readonly string[];
  readonly rate?: number;
  readonly expires?: string;
  readonly json?: boolean;
};

/** An entry of the tokens file. */
type Entry = {
  readonly name: string;
  readonly hash: string;
  readonly roles: readonly string[];
  readonly requestsPerSecondMax?: number | undefined;
  readonly expires?: string | undefined;
};

export const addTokenCommand = (program: Command): void => {
  const token = program
    .command('token')
    .description('create, list and revoke client tokens; a running node reloads them on SIGHUP');
  withFile(token.command('add'))
    .description('create a token and print it once; the file stores only its hash')
    .requiredOption('--name <name>', 'who it is for')
    .requiredOption(
      '--role <grant>',
      'read, write, admin, or read:prefix, write:prefix; may be repeated',
      (value: string, earlier: readonly string[]) => [...earlier, value],
      [],
    )
    .option('--rate <count>', 'most requests a second', integer)
    .option('--expires <time>', 'when it expires, such as 2030-01-31, 2030-01-31T12:00:00Z or 90d')
    .addHelpText(
      'after',
      '\nExample:\n  coterie token add --file t.json --name shop --role write:cart:\n',
    )
    .action(add);
  withFile(token.command('list'))
    .description('list the names and roles of the tokens in the file')
    .addHelpText('after', '\nExample:\n  coterie token list --file t.json\n')
    .action(list);
  withFile(token.command('remove'))
    .argument('<name>', 'a name, or the first digits of a hash')
    .description('remove tokens from the file')
    .addHelpText('after', '\nExample:\n  coterie token remove shop --file t.json\n')
    .action(remove);
  program
    .command('secret')
    .description('print a new cluster secret to save in the --secret-file')
    .addHelpText('after', '\nExample:\n  (umask 077; coterie secret > secret)\n')
    .action(() => void process.stdout.write(`${randomBytes(32).toString('hex')}\n`));
};

const withFile = (command: Command): Command =>
  command.requiredOption('--file <file>', 'the tokens file').option('--json', 'print JSON');

/** Runs `read`; its RangeError becomes a usage failure that begins with `flag`. */
const flagValue = <T>(flag: string, read: () => T): T => {
  try {
    return read();
  } catch (error) {
    throw error instanceof RangeError ? usage(`${flag}: ${error.message}`) : error;
  }
};

const add = ({ file, name, role, rate, expires: typed, json }: Flags): void => {
  const expires =
    typed === undefined
      ? undefined
      : flagValue(`--expires ${typed}`, () => expiryOf(typed, Date.now()));
  const roles = flagValue('--role', () => role.flatMap(rolesOf));
  if (roles.length === 0) throw usage('--role is needed: read, write, write:prefix or admin');
  const token = randomBytes(32).toString('base64url');
  const hash = tokenHash(nodeDigest, token);
  const entry: Entry = { name, hash, roles, requestsPerSecondMax: rate, expires };
  save(file, [...(existsSync(file) ? entriesOf(file) : []), entry]);
  if (json === true) print({ ...entry, token });
  else process.stdout.write(`${token}\n`);
};

const list = ({ file, json }: Flags): void => {
  const entries = entriesOf(file);
  if (json === true) return print(entries);
  const rows = entries.map(({ name, hash, roles, requestsPerSecondMax, expires }) => [
    name,
    hash.slice(0, 12),
    roles.join(' '),
    String(requestsPerSecondMax ?? '-'),
    String(expires ?? '-'),
  ]);
  process.stdout.write(tableText(['NAME', 'HASH', 'ROLES', 'RATE', 'EXPIRES'], rows));
};

const remove = (which: string, { file, json }: Flags): void => {
  const entries = entriesOf(file);
  // The list shows neither the spaces around a name nor how its accents are encoded.
  const isExact = entries.some(({ name }) => name === which);
  const fits = ({ name, hash }: Entry) =>
    (isExact ? name === which : name.trim().normalize() === which.normalize()) ||
    (which.length >= 6 && hash.startsWith(which));
  const gone = entries.filter(fits);
  if (gone.length === 0) throw new CommandFailure(`no token ${which} in ${file}`, EXIT.notFound);
  save(
    file,
    entries.filter((entry) => !fits(entry)),
  );
  if (json === true) print(gone);
  else process.stdout.write(`${gone.length} removed; nodes reload the file on SIGHUP\n`);
};

const entriesOf = (file: string): readonly Entry[] => {
  try {
    const content = parseJson(textOfFile(file)) as { readonly tokens: readonly Entry[] };
    parseTokens(content);
    for (const doubt of doubtsOfTokens(content)) note(doubt);
    return content.tokens;
  } catch (error) {
    throw usage(`${file}: ${(error as Error).message}`);
  }
};

/** Replaces the file atomically: a node may read it meanwhile. */
const save = (file: string, tokens: readonly Entry[]): void => {
  asUsage(() => parseTokens({ tokens }));
  const draft = `${file}.${process.pid}`;
  try {
    writeFileSync(draft, `${JSON.stringify({ tokens }, null, 2)}\n`, { mode: 0o600 });
    replaceFile(draft, file);
  } finally {
    rmSync(draft, { force: true });
  }
};
