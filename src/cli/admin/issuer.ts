/** `coterie issuer` manages the applications that may sign tokens for their users. */
import { createHash, generateKeyPairSync, randomBytes } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import type { Command } from 'commander';
import { publicKeyOf } from '../../adapters/jwt.ts';
import { writePrivateFile } from '../../adapters/replace-file.ts';
import { pemOfFile } from '../../adapters/pem-file.ts';
import { DEFAULT_AUDIENCE } from '../../core/access/issuers.ts';
import { CommandFailure, EXIT, usage } from '../shared/exit.ts';
import { tableText } from '../shared/table.ts';
import { print, printable } from '../shared/terminal.ts';
import { rolesOf } from './role.ts';
import { flagValue, readFile, readOrBegin, repeated, saveFile, withFile } from './tokens-file.ts';
import type { WrittenIssuer } from './tokens-file.ts';

type Flags = {
  readonly file: string;
  readonly name: string;
  readonly role: readonly string[];
  readonly lifetime?: string;
  readonly audience?: string;
  readonly origin?: readonly string[];
  readonly newKey?: string;
  readonly publicKey?: string;
  readonly json?: boolean;
};

const LIFETIME = '15m';
const KEY_ID_DIGITS = 12;

export const addIssuerCommand = (program: Command): void => {
  const issuer = program
    .command('issuer')
    .description(
      'manage issuers: applications that sign tokens (JWTs) for their users; nodes reload issuers on SIGHUP',
    );
  withFile(issuer.command('add'))
    .description(
      'add an issuer, or add a key to an existing issuer; the file stores only the public key',
    )
    .requiredOption('--name <name>', 'issuer name: the iss claim of its tokens')
    .requiredOption(
      '--role <grant>',
      'broadest role that the issuer may grant: read:prefix or write:prefix; repeatable',
      repeated,
    )
    .option('--new-key <file>', 'generate a key pair, and write the private key to this file')
    .option('--public-key <file>', 'use an existing public key: Ed25519 or P-256, in PEM format')
    .option('--lifetime <duration>', `maximum TTL of its tokens (default: ${LIFETIME})`)
    .option('--audience <text>', `the aud claim of its tokens (default: ${DEFAULT_AUDIENCE})`)
    .option('--origin <origin>', 'allow browser connections from this origin; repeatable', repeated)
    .addHelpText(
      'after',
      '\nExample:\n  coterie issuer add --file t.json --name shop --role write:user: --new-key shop.key\n',
    )
    .action(add);
  withFile(issuer.command('list'))
    .description('list the issuers in the file')
    .addHelpText('after', '\nExample:\n  coterie issuer list --file t.json\n')
    .action(list);
  withFile(issuer.command('remove'))
    .argument('<name>', 'an issuer name, or one of its keys as shown by issuer list')
    .description('remove an issuer or one of its keys, which revokes the tokens that it signed')
    .addHelpText('after', '\nExample:\n  coterie issuer remove shop --file t.json\n')
    .action(remove);
};

const derOf = (key: string): Buffer => publicKeyOf(key).export({ format: 'der', type: 'spki' });

const keyIdOf = ({ key }: WrittenIssuer): string =>
  createHash('sha256').update(derOf(key)).digest('hex').slice(0, KEY_ID_DIGITS);

const shown = (entry: WrittenIssuer): object => ({ ...entry, keyId: keyIdOf(entry) });

/** Writes a new private key to `path`, and returns its public key. */
const newKeyIn = (path: string): string => {
  if (existsSync(path)) throw usage(`--new-key: ${path} exists already`);
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  writePrivateFile(path, String(privateKey.export({ format: 'pem', type: 'pkcs8' })));
  return publicKey.export({ format: 'der', type: 'spki' }).toString('base64');
};

const add = (flags: Flags): void => {
  const { file, name, role, lifetime, audience, origin = [], newKey, publicKey, json } = flags;
  if ((newKey === undefined) === (publicKey === undefined)) {
    throw usage('give either --new-key, to make a key pair, or --public-key');
  }
  const content = readOrBegin(file);
  const { issuers = [], origins = [], contextSecret = randomBytes(32).toString('hex') } = content;
  const roles = flagValue('--role', () => role.flatMap(rolesOf));
  const key =
    publicKey === undefined
      ? newKeyIn(newKey!)
      : flagValue(`--public-key ${publicKey}`, () => derOf(pemOfFile(publicKey))).toString(
          'base64',
        );
  // A further key inherits the settings of its issuer, unless a flag overrides them.
  const last = issuers.findLast((each) => each.name === name);
  const entry = {
    ...last,
    name,
    key,
    audience: audience ?? last?.audience,
    lifetime: lifetime ?? last?.lifetime ?? LIFETIME,
    roles,
  };
  const others = issuers.filter((each) => each.name !== name || keyIdOf(each) !== keyIdOf(entry));
  try {
    const all = { issuers: [...others, entry], origins: [...new Set([...origins, ...origin])] };
    saveFile(file, { ...content, ...all, contextSecret });
  } catch (error) {
    if (newKey !== undefined) rmSync(newKey);
    throw error;
  }
  if (json === true) return print(shown(entry));
  process.stdout.write(
    printable(
      `${name} may sign with the key ${keyIdOf(entry)}. Send SIGHUP to each node to reload the file.\n`,
    ),
  );
};

const list = ({ file, json }: Flags): void => {
  const { issuers = [] } = readFile(file);
  if (json === true) return print(issuers.map(shown));
  const rows = issuers.map((entry) => [
    entry.name,
    keyIdOf(entry),
    entry.roles.join(' '),
    entry.lifetime,
    entry.audience ?? DEFAULT_AUDIENCE,
  ]);
  process.stdout.write(tableText(['NAME', 'KEY', 'ROLES', 'LIFETIME', 'AUDIENCE'], rows));
};

const remove = (which: string, { file, json }: Flags): void => {
  const content = readFile(file);
  const { issuers = [] } = content;
  const gone = issuers.filter((entry) => entry.name === which || keyIdOf(entry) === which);
  if (gone.length === 0) throw new CommandFailure(`no issuer ${which} in ${file}`, EXIT.notFound);
  saveFile(file, { ...content, issuers: issuers.filter((entry) => !gone.includes(entry)) });
  if (json === true) print(gone.map(shown));
  else
    process.stdout.write(`${gone.length} removed. Send SIGHUP to each node to reload the file.\n`);
};
