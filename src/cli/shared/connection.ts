/** How a command connects to a node, and how the failures of its requests become exit codes. */
import type { Command } from 'commander';
import { textOfFile } from '../../adapters/text-file.ts';
import { connectOn } from '../../client/api/connect.ts';
import { CoterieError } from '../../client/index.ts';
import type { Client, ConnectOptions } from '../../client/index.ts';
import { NODE_PLATFORM } from '../../client/transport/node-platform.ts';
import { unmaskedSockets } from '../../client/transport/node-socket.ts';
import { parseClientAddress } from '../../core/input/addresses.ts';
import { parseList } from '../../core/input/words.ts';
import { CommandFailure, EXIT, usage } from './exit.ts';
import { durationIn } from './flag-values.ts';
import { note, print } from './terminal.ts';
import { refuseRedisAddress, refuseRedisPort } from './wrong-port.ts';

export type ConnectionFlags = {
  readonly url?: string;
  readonly tokenFile?: string;
  readonly timeout?: number;
  readonly json?: boolean;
};

const DEFAULT_URL = 'ws://127.0.0.1:7400';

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
