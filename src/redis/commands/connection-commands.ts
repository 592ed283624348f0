/** Commands about the connection itself. */
import { DATABASE_COUNT } from '../../core/base/databases.ts';
import { byteString, bytesOfString } from '../../core/base/ids.ts';
import {
  REDIS_VERSION,
  SYNTAX_ERROR,
  optionOf,
  wrongArity,
} from '../../core/datatypes/commands/spec.ts';
import type { Args } from '../../core/datatypes/commands/spec.ts';
import { integerIn } from '../../core/datatypes/integers.ts';
import { CommandError, NO_INTEGER, OK } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { errorOf } from '../requests/failures.ts';
import { clientLineOf, clientList } from './activity-commands.ts';
import { arrayOf, failing, local, mapOf, shown, unknownSubcommand } from './plan.ts';
import type { Plan, PortCommand, PortCommands, RedisConnection } from './plan.ts';
import { isOnlySubscriber } from './pubsub-commands.ts';

const LABEL_BYTES_MAX = 1024;
const utf8 = new TextDecoder();

const authenticate = (connection: RedisConnection, token: Uint8Array): void => {
  if (connection.access.authenticate(utf8.decode(token))) return;
  connection.server.node.activity.incidents.refusedToken(connection.identity);
  throw new CommandError('WRONGPASS invalid username-password pair or user is disabled.');
};

/** The password is a token. That has a name of its own, so the user name is ignored. */
const auth = (args: Args, connection: RedisConnection): Result => {
  if (args.length > 2) throw new CommandError(SYNTAX_ERROR);
  authenticate(connection, args.at(-1)!);
  return OK;
};

const labelOf = (what: string, bytes: Uint8Array): string => {
  if (bytes.length > LABEL_BYTES_MAX) {
    throw new CommandError(`ERR ${what} cannot have more than ${LABEL_BYTES_MAX} bytes.`);
  }
  if (bytes.every((byte) => byte > 0x20 && byte < 0x7f)) return byteString(bytes);
  throw new CommandError(`ERR ${what} cannot contain spaces, newlines or special characters.`);
};

const hello = ([version, ...args]: Args, connection: RedisConnection): Result => {
  const protocol = version === undefined ? BigInt(connection.protocol) : integerIn(version);
  if (protocol === undefined) {
    throw new CommandError('ERR Protocol version is not an integer or out of range');
  }
  if (protocol !== 2n && protocol !== 3n) {
    throw new CommandError('NOPROTO unsupported protocol version');
  }
  let token: Uint8Array | undefined;
  let name: string | undefined;
  for (let at = 0; at < args.length; at++) {
    const option = optionOf(args[at]!);
    const left = args.length - 1 - at;
    if (option === 'auth' && left >= 2) token = args[(at += 2)];
    else if (option === 'setname' && left >= 1) name = labelOf('Client names', args[++at]!);
    else throw new CommandError(`ERR Syntax error in HELLO option '${shown(args[at]!)}'`);
  }
  if (token !== undefined) authenticate(connection, token);
  if (!connection.access.isAuthenticated) {
    throw new CommandError('NOAUTH Authentication required: add AUTH default <token> to HELLO.');
  }
  if (name !== undefined) connection.labels.set('name', name);
  connection.protocol = protocol === 3n ? 3 : 2;
  return mapOf([
    ['server', 'coterie'],
    ['version', REDIS_VERSION],
    ['proto', protocol],
    ['id', BigInt(connection.id)],
    ['mode', 'standalone'],
    ['role', 'master'],
    ['modules', arrayOf([])],
  ]);
};

const setInfo = ([attribute, value]: Args, { labels }: RedisConnection): Result => {
  const name = optionOf(attribute!);
  if (name !== 'lib-name' && name !== 'lib-ver') {
    throw new CommandError(`ERR Unrecognized option '${shown(attribute!)}'`);
  }
  labels.set(name, labelOf(name, value!));
  return OK;
};

const setName = ([name]: Args, { labels }: RedisConnection): Result => {
  labels.set('name', labelOf('Client names', name!));
  return OK;
};

type Run = (args: Args, connection: RedisConnection) => Result;

/** The number of arguments of each, and what it does. */
const CLIENT_SUBCOMMANDS = new Map<string, readonly [number, Run]>([
  ['id', [0, (_, { id }) => BigInt(id)]],
  ['info', [0, (_, connection) => bytesOfString(clientLineOf(connection))]],
  [
    'getname',
    [0, (_, { labels }) => (labels.get('name') ? bytesOfString(labels.get('name')!) : null)],
  ],
  ['setname', [1, setName]],
  ['setinfo', [2, setInfo]],
]);

const client = ([subcommand, ...args]: Args, connection: RedisConnection): Plan => {
  const name = optionOf(subcommand!);
  if (name === 'list') return clientList(args, connection);
  const [count, run] = CLIENT_SUBCOMMANDS.get(name) ?? [];
  if (run === undefined) throw unknownSubcommand('client', subcommand!);
  if (args.length !== count) throw new CommandError(wrongArity(`client|${name}`));
  return local(() => run(args, connection));
};

/** A number out of range is refused before SELECT is queued, so that its transaction does not run. */
const select = ([arg]: Args, connection: RedisConnection): Plan => {
  const index = integerIn(arg!);
  if (index === undefined) return local(() => errorOf(NO_INTEGER));
  if (index < 0n || index >= DATABASE_COUNT) {
    connection.refusedDatabase = index;
    throw new CommandError('ERR DB index is out of range');
  }
  const database = Number(index);
  if (connection.transaction !== undefined) connection.transaction.database = database;
  return local(() => {
    connection.database = database;
    connection.refusedDatabase = undefined;
    return OK;
  });
};

const ping = ([message, ...rest]: Args, connection: RedisConnection): Result => {
  if (rest.length > 0) throw new CommandError(wrongArity('ping'));
  if (isOnlySubscriber(connection))
    return arrayOf([bytesOfString('pong'), message ?? bytesOfString('')]);
  return message ?? { type: 'status', text: 'PONG' };
};

const quit = (_: Args, connection: RedisConnection): Result => {
  connection.quit();
  return OK;
};

const reset = (_: Args, connection: RedisConnection): Result => {
  connection.reset();
  return { type: 'status', text: 'RESET' };
};

const answered = (argsMin: number, argsMax: number, run: Run): PortCommand => ({
  argsMin,
  argsMax,
  plan: (args, connection) => local(() => run(args, connection)),
});

/** These change the connection, and are all that a client may send before it has a token. */
const changing = (argsMin: number, argsMax: number, run: Run): PortCommand => ({
  argsMin,
  argsMax,
  flags: ['no_auth'],
  plan: (args, connection) => ({ type: 'barrier', run: () => run(args, connection) }),
});

export const CONNECTION_COMMANDS: PortCommands = {
  hello: changing(0, Infinity, hello),
  auth: changing(1, Infinity, auth),
  quit: changing(0, Infinity, quit),
  reset: changing(0, 0, reset),
  ping: answered(0, Infinity, ping),
  echo: answered(1, 1, ([message]) => message!),
  select: { argsMin: 1, argsMax: 1, plan: select },
  client: { argsMin: 1, argsMax: Infinity, plan: client },
  // valkey-cli sends it before it measures keys, and goes on only after OK or this very error.
  readonly: {
    argsMin: 0,
    argsMax: 0,
    plan: () => failing('ERR This instance has cluster support disabled'),
  },
};
