/** `coterie get` and `put`, and what the other data commands share with them. */
import { Option } from 'commander';
import type { Command } from 'commander';
import { textOfFile } from '../../adapters/text-file.ts';
import { connectOn } from '../../client/api/connect.ts';
import { CoterieError } from '../../client/index.ts';
import type { Applied, Client, ConnectOptions, Values } from '../../client/index.ts';
import { NODE_PLATFORM } from '../../client/transport/node-platform.ts';
import { unmaskedSockets } from '../../client/transport/node-socket.ts';
import { KEY_BYTES_MAX } from '../../core/base/ids.ts';
import { parseClientAddress } from '../../core/input/addresses.ts';
import { parseChoice, parseList } from '../../core/input/words.ts';
import { CommandFailure, EXIT, integer, usage } from '../shared/exit.ts';
import { durationIn, timeToLive } from '../shared/flag-values.ts';
import {
  inDatabase,
  keyFrom,
  keyOrRowFrom,
  keyPrintedAs,
  keyText,
  withKeyOrRow,
} from '../shared/key-input.ts';
import type { KeyFlags } from '../shared/key-input.ts';
import { expiryText } from '../shared/expiry-text.ts';
import { note, printable, utf8Of, writeValue } from '../shared/terminal.ts';
import { collectionAsJson, collectionAsLines, collectionOf } from './content-text.ts';
import { refuseRedisAddress, refuseRedisPort } from './wrong-port.ts';

export type DataFlags = KeyFlags & {
  readonly url?: string;
  readonly tokenFile?: string;
  readonly json?: boolean;
  readonly r?: number;
  readonly w?: number;
  readonly dw?: number;
  readonly timeout?: number;
  readonly strict?: boolean;
  readonly scope?: 'site' | 'all';
  readonly degraded?: boolean;
  readonly context?: string;
  readonly ifAbsent?: boolean;
  readonly ifContext?: boolean;
  readonly lww?: boolean;
  readonly ttl?: number;
  readonly file?: string;
  readonly raw?: boolean;
};

const DEFAULT_URL = 'ws://127.0.0.1:7400';

export const addDataCommands = (program: Command): void => {
  withConnection(withKeyOrRow(program.command('get')).argument('<key>'), 'get cart:alice --json')
    .description(
      'print the value of a key, its concurrent values (siblings), or a collection; exit 1 if there is none',
    )
    .option('--r <r>', 'read quorum: number of replicas that must respond', integer)
    .option('--strict', "strict quorum: count only the key's owners, not fallback nodes")
    .addOption(scopeOption())
    .option(
      '--no-degraded',
      'fail instead of reading from a single replica while the others are down',
    )
    .option(
      '--raw',
      'print the raw bytes of the value, without a newline; exit 3 if there are siblings',
    )
    .action((key: string, flags: DataFlags) =>
      withClient(flags, (client) => get(client, key, flags)),
    );

  const put = writeOptions(program.command('put').argument('<key>').argument('[value]'));
  withConnection(put, 'put cart:alice milk --w 2 --dw 1', 'put logo --file - < logo.png')
    .description(
      'write a value; without --context or --lww it is kept beside existing values, as a sibling, unless the key is strong',
    )
    .option('--file <file>', 'read the value from this file, byte for byte; - is stdin')
    .option(
      '--ttl <duration>',
      'TTL of the value: 30m, 2h, or a number of milliseconds',
      timeToLive,
    )
    .option('--if-absent', 'write only if the key has no value')
    .action(async (text: string, argument: string | undefined, flags: DataFlags) => {
      const key = keyOrRowFrom(text, flags);
      const { valueFrom } = await import('./value-input.ts');
      const value = await valueFrom('put', argument, flags.file);
      await withClient(flags, (client) => write(flags, client.put(key, value, putOptions(flags))));
      if (argument === '-') note('the value "-" was stored as it is; --file - reads stdin');
    });
};

/** Adds the flags of a command that connects to a node, and examples, which omit the program. */
export const withConnection = (command: Command, ...examples: readonly string[]): Command =>
  command
    .addHelpText(
      'after',
      `\nExample${examples.length > 1 ? 's' : ''}:\n  coterie ${examples.join('\n  coterie ')}\n`,
    )
    .option(
      '--url <url>',
      'host:port or ws[s]://host:port of a node, or a comma-separated list (or COTERIE_URL)',
    )
    .option(
      '--token-file <file>',
      'file with the authentication token (or the token itself in COTERIE_TOKEN)',
    )
    .option(
      '--timeout <duration>',
      'timeout per request, including retries: 5s, or a number of milliseconds',
      durationIn('ms'),
    )
    .option('--json', 'print JSON');

export type ConnectionFlags = Pick<DataFlags, 'url' | 'tokenFile' | 'timeout' | 'json'>;

/** Runs `task` with a connected client; failures of the store become exit codes. */
export const withClient = async (
  flags: ConnectionFlags,
  task: (client: Client) => Promise<void>,
): Promise<void> => {
  const client = openClient(flags);
  try {
    await task(client);
  } catch (error) {
    if (!(error instanceof CoterieError)) throw error;
    await refuseRedisPort(urlsOf(flags), error);
    throw failure(error, flags);
  } finally {
    await client.close('now');
  }
};

/** The addresses that the flags or the environment name. */
export const urlsOf = (flags: ConnectionFlags): readonly string[] => {
  const text = flags.url ?? process.env['COTERIE_URL'] ?? DEFAULT_URL;
  const source = flags.url === undefined ? 'COTERIE_URL' : '--url';
  refuseRedisAddress(text);
  const typed = parseList(text) ?? [];
  return (typed.length === 0 ? [text] : typed).map((each) => {
    const url = parseClientAddress(each);
    if (url === undefined) throw usage(`${source}: expected ws://host:port, found ${each}`);
    return url;
  });
};

/**
 * A client of the node that the flags or the environment name; `meant` says who must answer there.
 * Throws a usage failure.
 */
export const openClient = (
  flags: ConnectionFlags,
  meant: Pick<ConnectOptions, 'cluster' | 'node'> = {},
): Client => {
  const urls = urlsOf(flags);
  if (flags.timeout !== undefined && (flags.timeout < 1 || flags.timeout > 600_000)) {
    throw usage(`--timeout must be from 1 to 600000 ms, found ${flags.timeout}`);
  }
  return connectOn({ ...NODE_PLATFORM, sockets: unmaskedSockets }, urls, {
    ...meant,
    name: 'coterie-cli',
    token: tokenOf(flags),
    timeoutMs: flags.timeout,
    // The command is for the node it names.
    addresses: 'given',
    // A person is waiting: report too few nodes after one more try, not after seconds.
    quorumRetriesMax: 1,
  });
};

/** The token itself is never a flag: a list of processes would show it. */
export const tokenOf = ({ tokenFile }: ConnectionFlags): string | undefined => {
  if (tokenFile === undefined) return process.env['COTERIE_TOKEN'];
  try {
    const token = textOfFile(tokenFile).trim();
    if (token === '') note(`--token-file: ${tokenFile} is empty`);
    return token;
  } catch (error) {
    throw usage(`--token-file: ${(error as Error).message}`);
  }
};

export const scopeOption = (): Option =>
  new Option(
    '--scope <scope>',
    'site: require a quorum in the site of the node at --url (default); all: in every site',
  ).argParser((text) => {
    const scope = parseChoice(text, ['site', 'all']);
    if (scope === undefined) throw usage(`--scope: expected site or all, found ${text}`);
    return scope;
  });

export const writeOptions = (command: Command): Command =>
  withKeyOrRow(command)
    .option('--w <w>', 'write quorum: number of replicas that must acknowledge', integer)
    .option(
      '--dw <dw>',
      'durable write quorum: number of replicas that must commit to disk',
      integer,
    )
    .option('--strict', "strict quorum: count only the key's owners, not fallback nodes")
    .addOption(scopeOption())
    .option(
      '--lww',
      'last write wins: replace values with an older timestamp instead of keeping siblings',
    )
    .option('--if-context', 'write only if the key has no value newer than --context')
    .option(
      '--context <base64>',
      'replace the values that an earlier get --json returned with this context',
    );

export const putOptions = ({
  w,
  dw,
  strict,
  scope,
  lww,
  ttl,
  ifAbsent,
  ifContext,
  context,
}: DataFlags) => ({
  ...{ w, dw, strict, scope, ifAbsent, ifContext, lastWriteWins: lww, ttlMs: ttl },
  context: context === undefined ? undefined : contextFrom(context),
});

/** Node.js skips what is not base64, and what remained could pass for no context at all. */
const contextFrom = (text: string): Uint8Array => {
  const bytes = new Uint8Array(Buffer.from(text, 'base64'));
  if (bytes.length > 0 || /^[\s"']*$/.test(text)) return bytes;
  throw usage(`--context: expected the context that get --json prints, found ${text}`);
};

export const takenAsTyped = (text: string): string =>
  `${text} was read literally, without decoding its backslashes. If you copied this key from the output of scan, add --escaped.`;

/** Reads the key as typed. If that holds nothing, the key that `scan` prints like it answers. */
const readKey = async (client: Client, text: string, flags: DataFlags): Promise<Values> => {
  const options = {
    r: flags.r,
    strict: flags.strict,
    scope: flags.scope,
    degraded: flags.degraded,
    typed: true,
  };
  const [typed, printed] = [keyFrom(text, flags), keyPrintedAs(text, flags)];
  if (printed === undefined) return client.get(keyOrRowFrom(text, flags), options);
  const readNamed = (name: Uint8Array): Promise<Values> =>
    client.get(inDatabase(name, flags), options);
  if (typed.length > KEY_BYTES_MAX) return readNamed(printed);
  const read = await readNamed(typed);
  const other = await readNamed(printed).catch((error: unknown) => {
    if (read.state === 'found' || (error as CoterieError).code === 'FORBIDDEN') return undefined;
    throw error;
  });
  if (other === undefined || other.state !== 'found') return read;
  if (read.state === 'found') {
    note(takenAsTyped(text));
    return read;
  }
  note(
    `${text} was read as an escaped key, as scan prints it. To put or delete this key, add --escaped.`,
  );
  return other;
};

/** The fields that `--json` prints of what was read. */
export const valuesAsJson = (read: Values): object => {
  const texts = read.values.map(utf8Of);
  const encoding = texts.every((text) => text !== undefined) ? undefined : 'base64';
  const values = encoding === undefined ? texts : read.values.map(base64);
  const degraded = read.degraded ? true : undefined;
  const { state, content, version, expiresAtMs } = read;
  const collection = collectionOf(read);
  const typed = { type: content?.type, ...(collection && collectionAsJson(collection)) };
  return {
    values,
    encoding,
    ...typed,
    state,
    context: base64(read.context),
    degraded,
    version,
    expiresAtMs,
  };
};

const get = async (client: Client, text: string, flags: DataFlags): Promise<void> => {
  if (flags.raw === true && flags.json === true) throw usage('give --raw or --json, not both');
  const read = await readKey(client, text, flags);
  if (read.state !== 'found' && (await isGroup(client, text, flags))) {
    if (flags.json === true) print(valuesAsJson(read));
    const message = `${text} is a group: coterie range prints its rows, and get --sort prints one`;
    throw new CommandFailure(message, EXIT.notFound);
  }
  printRead(text, read, flags);
};

/** The answer only decides on a hint, so a failure counts as no. */
export const isGroup = async (client: Client, text: string, flags: KeyFlags): Promise<boolean> => {
  if (flags.sort !== undefined || flags.db) return false;
  try {
    const rows = client.range(keyFrom(text, flags), { limit: 1, timeoutMs: 1000 });
    return (await rows[Symbol.asyncIterator]().next()).done !== true;
  } catch {
    return false;
  }
};

/** Prints what a get of the key `text` returned. Throws a CommandFailure if that is nothing. */
export const printRead = (
  text: string,
  read: Values,
  flags: Pick<DataFlags, 'sort' | 'raw' | 'json'>,
): void => {
  const key = keyText(text, flags);
  const collection = collectionOf(read);
  if (flags.raw === true && collection !== undefined) {
    const message = `${key} is a ${collection.type}, and --raw prints one value: use --json`;
    throw new CommandFailure(message, EXIT.refused);
  }
  if (read.degraded)
    note('degraded: too few owners of this key answered, so newer writes may be missing');
  if (flags.raw === true && read.values.length > 1) {
    throw new CommandFailure(
      `${key} has ${read.values.length} siblings, and --raw prints one value: ` +
        'get them with --json, and put the value to keep with --context',
      EXIT.refused,
    );
  }
  if (flags.json === true) print(valuesAsJson(read));
  else if (collection !== undefined) process.stdout.write(collectionAsLines(collection));
  else {
    for (const value of read.values) {
      writeValue(value);
      if (flags.raw !== true) process.stdout.write('\n');
    }
    if (read.values.length > 1) {
      process.stderr.write(
        `${read.values.length} siblings (concurrent values): merge them, and put the result with --context\n`,
      );
    }
  }
  if (read.expiresAtMs !== undefined && flags.json !== true) note(expiryText(read.expiresAtMs));
  if (read.state !== 'found')
    throw new CommandFailure(`${key}: not found (${read.state})`, EXIT.notFound);
};

export const write = async (flags: DataFlags, applying: Promise<Applied>): Promise<void> => {
  const { outcome, acks, durable, context, version } = await applying;
  if (flags.json === true) print({ outcome, acks, durable, context: base64(context), version });
  else
    process.stdout.write(
      `${outcome}: on ${acks.join(', ')}; on disk ${durable.join(', ') || '-'}${version === undefined ? '' : `; version ${version}`}\n`,
    );
};

export const failure = (error: CoterieError, flags: ConnectionFlags): CommandFailure => {
  const { code, message, outcome, retryable, details } = error;
  const list = (name: string) => (Array.isArray(details[name]) ? details[name] : []);
  const missing = list('missing');
  if (flags.json === true) {
    const [acks, durable] = [list('acks'), list('durable')];
    print({ outcome, acks, durable, missing, context: '', code, message, retryable });
  }
  const refused = usageCodes.has(code) ? EXIT.usage : EXIT.refused;
  const more =
    // The message about a strong key names them already.
    missing.length > 0 && details['strong'] !== true
      ? `missing: ${missing.join(', ')}`
      : adviceOn(error, flags);
  const text = 'ttl' in flags ? message.replace(/^ttlMs:/, '--ttl in ms:') : message;
  return new CommandFailure(
    `${code} (${outcome}): ${text}${more === undefined ? '' : `; ${more}`}`,
    outcome === 'unknown' ? EXIT.unknown : refused,
  );
};

const adviceOn = ({ code }: CoterieError, flags: ConnectionFlags): string | undefined =>
  code === 'UNREACHABLE' && urlsOf(flags).join() === DEFAULT_URL
    ? 'start a node, or give the address of a running one, such as --url ws://127.0.0.1:7401'
    : undefined;

/** Mistakes in the command itself. */
const usageCodes = new Set<string>([
  'KEY_EMPTY',
  'KEY_TOO_LONG',
  'BAD_RANGE',
  'BAD_CURSOR',
  'VALUE_TOO_LARGE',
  'BAD_ARGUMENT',
  'BAD_QUORUM',
  'BAD_TIMEOUT',
  'BAD_CONTEXT',
  'CONTEXT_KEY_MISMATCH',
]);

export const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');

export const print = (value: unknown): void => {
  process.stdout.write(`${printable(JSON.stringify(value))}\n`);
};
