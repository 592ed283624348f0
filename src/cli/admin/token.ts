/** `coterie token` and `coterie secret`: tokens for clients, and secrets for clusters. */
import { randomBytes } from 'node:crypto';
import type { Command } from 'commander';
import { SHOWN_HASH_DIGITS, tokenHash } from '../../node/clients/client-api/client-access.ts';
import { nodeDigest } from '../../adapters/node-digest.ts';
import { pemOfFile } from '../../adapters/pem-file.ts';
import { signToken } from '../../client/sign-token.ts';
import { CoterieError } from '../../core/base/errors.ts';
import { CommandFailure, EXIT, integer, usage } from '../shared/exit.ts';
import { durationIn } from '../shared/flag-values.ts';
import { expiryOf } from './expiry.ts';
import { rolesOf } from './role.ts';
import { tableText } from '../shared/table.ts';
import { note, print } from '../shared/terminal.ts';
import { flagValue, readFile, readOrBegin, repeated, saveFile, withFile } from './tokens-file.ts';
import type { WrittenToken } from './tokens-file.ts';

type Flags = {
  readonly file: string;
  readonly name: string;
  readonly role: readonly string[];
  readonly rate?: number;
  readonly expires?: string;
  readonly json?: boolean;
};

type SignFlags = Pick<Flags, 'role' | 'json'> & {
  readonly privateKey: string;
  readonly issuer: string;
  readonly subject: string;
  readonly lifetime?: number;
  readonly audience?: string;
};

export const addTokenCommand = (program: Command): void => {
  const token = program
    .command('token')
    .description(
      'create, list and revoke authentication tokens; a running node reloads them on SIGHUP',
    );
  withFile(token.command('add'))
    .description('create a token and print it once; the file stores only its hash')
    .requiredOption('--name <name>', 'name of the user or application')
    .requiredOption(
      '--role <grant>',
      'read, write, admin, read:prefix or write:prefix; repeatable',
      repeated,
      [],
    )
    .option('--rate <count>', 'rate limit, in requests per second', integer)
    .option(
      '--expires <time>',
      'expiry date or TTL, such as 2030-01-31, 2030-01-31T12:00:00Z or 90d',
    )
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
    .argument('<name>', 'a token name, or the first digits of its hash')
    .description('remove tokens from the file')
    .addHelpText('after', '\nExample:\n  coterie token remove shop --file t.json\n')
    .action(remove);
  token
    .command('sign')
    .description("sign a short-lived token (JWT) for one user, as an issuer's server does")
    .requiredOption('--private-key <file>', 'the private key written by coterie issuer add')
    .requiredOption('--issuer <name>', "the issuer's name in the tokens file")
    .requiredOption('--subject <user>', 'name of the user or application')
    .requiredOption('--role <grant>', 'read:prefix: or write:prefix:; repeatable', repeated)
    .option('--lifetime <duration>', 'TTL of the token (default: 5m)', durationIn('seconds'))
    .option('--audience <text>', "the issuer's audience (default: coterie)")
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nExample:\n  coterie token sign --private-key shop.key --issuer shop --subject 42 --role write:user:42:\n',
    )
    .action(sign);
  program
    .command('secret')
    .description('print a new cluster secret to save in the --secret-file')
    .addHelpText('after', '\nExample:\n  (umask 077; coterie secret > secret)\n')
    .action(() => void process.stdout.write(`${randomBytes(32).toString('hex')}\n`));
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
  const entry: WrittenToken = { name, hash, roles, requestsPerSecondMax: rate, expires };
  const content = readOrBegin(file);
  saveFile(file, { ...content, tokens: [...content.tokens, entry] });
  const hashes = content.tokens
    .filter((it) => it.name === name)
    .map((it) => it.hash.slice(0, SHOWN_HASH_DIGITS));
  if (hashes.length > 0) {
    note(
      `another token is also named ${name}, so \`token remove\` with that name would remove the new token too. ` +
        `Remove an earlier one by its hash: ${hashes.join(', ')}`,
    );
  }
  if (json === true) print({ ...entry, token });
  else process.stdout.write(`${token}\n`);
};

const list = ({ file, json }: Flags): void => {
  const entries = readFile(file).tokens;
  if (json === true) return print(entries);
  const rows = entries.map(({ name, hash, roles, requestsPerSecondMax, expires }) => [
    name,
    hash.slice(0, SHOWN_HASH_DIGITS),
    roles.join(' '),
    String(requestsPerSecondMax ?? '-'),
    String(expires ?? '-'),
  ]);
  process.stdout.write(tableText(['NAME', 'HASH', 'ROLES', 'RATE', 'EXPIRES'], rows));
};

const remove = (which: string, { file, json }: Flags): void => {
  const content = readFile(file);
  const entries = content.tokens;
  // The list shows neither the spaces around a name nor how its accents are encoded.
  const isExact = entries.some(({ name }) => name === which);
  const fits = ({ name, hash }: WrittenToken) =>
    (isExact ? name === which : name.trim().normalize() === which.normalize()) ||
    (which.length >= 6 && hash.startsWith(which));
  const gone = entries.filter(fits);
  if (gone.length === 0) throw new CommandFailure(`no token ${which} in ${file}`, EXIT.notFound);
  saveFile(file, { ...content, tokens: entries.filter((entry) => !fits(entry)) });
  if (json === true) print(gone);
  else
    process.stdout.write(`${gone.length} removed. Send SIGHUP to each node to reload the file.\n`);
};

/** The errors of `signToken` begin with its own names for what these flags give. */
const SIGN_FLAGS: readonly (readonly [RegExp, string])[] = [
  [/^ttlMs: .*/, '--lifetime: expected a duration from 1s to 24d'],
  [/^privateKey/, '--private-key: the file'],
  [/^the token's sub/, '--subject'],
];

const inFlags = (message: string): string =>
  SIGN_FLAGS.reduce((text, [name, flag]) => text.replace(name, flag), message);

const sign = ({ privateKey, role, lifetime, json, ...claims }: SignFlags): void => {
  const pem = flagValue('--private-key', () => pemOfFile(privateKey));
  const ttlMs = lifetime && lifetime * 1000;
  try {
    const token = signToken({ ...claims, privateKey: pem, roles: role, ttlMs });
    if (json === true) print({ token });
    else process.stdout.write(`${token}\n`);
  } catch (error) {
    throw error instanceof CoterieError ? usage(inFlags(error.message)) : error;
  }
};
