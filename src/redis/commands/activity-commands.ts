/** CLIENT LIST and SLOWLOG show Redis's tools what `coterie clients` and `coterie slow` show. */
import { ENTRY_STEPS, mapped } from '../../core/base/slices.ts';
import type { Slices } from '../../core/base/slices.ts';
import { SYNTAX_ERROR, optionOf, wrongArity } from '../../core/datatypes/commands/spec.ts';
import type { Args } from '../../core/datatypes/commands/spec.ts';
import { integerIn } from '../../core/datatypes/integers.ts';
import { CommandError, OK } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { placeText } from '../../core/input/addresses.ts';
import { busiestOf } from '../../node/clients/client-api/connections.ts';
import type { SlowEntry, SlowLog } from '../../node/clients/client-api/slow-log.ts';
import { ADMIN, arrayOf, shown, unknownSubcommand } from './plan.ts';
import type { Outcome, Plan, RedisConnection, RedisServer } from './plan.ts';

const utf8 = new TextEncoder();
const CLIENT_TYPES = new Set(['normal', 'pubsub', 'master', 'replica', 'slave']);
const SLOWLOG_COUNT = 10n;
/** Clients expect these fields, which describe parts of Redis that coterie does not have. */
const UNUSED_FIELDS = 'fd=-1 qbuf-free=0 argv-mem=0 rbs=0 rbp=0 obl=0 oll=0 redir=-1';

const forAdmins = (run: () => Outcome): Plan => ({ type: 'local', run, needs: ADMIN });

const typeOf = ({ subscriptions }: RedisConnection): string =>
  subscriptions.size > 0 ? 'pubsub' : 'normal';

/** The line of CLIENT INFO and CLIENT LIST. */
export const clientLineOf = (connection: RedisConnection): string => {
  const { id, remote, database, protocol, labels, identity, traffic } = connection;
  const { local, subscriptions, transaction } = connection;
  const { idleMs, lastCommand, inputBytes, outputBytes, isReading } = connection.usage;
  const queuedBytes = transaction?.bytes ?? 0;
  const fields = [
    `id=${id} addr=${remote} db=${database} resp=${protocol}`,
    ...['name', 'lib-name', 'lib-ver'].map((name) => `${name}=${labels.get(name) ?? ''}`),
    `age=${Math.floor(traffic.ageMs / 1000)} flags=${typeOf(connection) === 'pubsub' ? 'P' : 'N'}`,
    `user=${identity.token?.replace(/[^!-~]/g, '_') ?? 'default'}`,
    `tot-cmds=${traffic.requests} tot-net-in=${traffic.bytesIn} tot-net-out=${traffic.bytesOut}`,
    `laddr=${placeText(local)} idle=${Math.floor(idleMs / 1000)} cmd=${lastCommand ?? 'NULL'}`,
    `sub=${subscriptions.sizeOf('channel')} psub=${subscriptions.sizeOf('pattern')}`,
    `ssub=${subscriptions.sizeOf('shard')} multi=${transaction?.size ?? -1}`,
    `qbuf=${inputBytes} multi-mem=${queuedBytes} omem=${outputBytes}`,
    `tot-mem=${inputBytes + queuedBytes + outputBytes}`,
    `events=${isReading ? 'r' : ''}${outputBytes > 0 ? 'w' : ''}`,
    UNUSED_FIELDS,
  ];
  return `${fields.join(' ')}\n`;
};

function* filterOf([option, ...values]: Args): Slices<(each: RedisConnection) => boolean> {
  if (option === undefined) return () => true;
  if (optionOf(option) === 'type' && values.length === 1) {
    const type = optionOf(values[0]!);
    if (CLIENT_TYPES.has(type)) return (each) => typeOf(each) === type;
    throw new CommandError(`ERR Unknown client type '${shown(values[0]!)}'`);
  }
  if (optionOf(option) !== 'id' || values.length === 0) throw new CommandError(SYNTAX_ERROR);
  const ids = new Set<bigint | undefined>();
  yield* mapped(values, (value) => ids.add(integerIn(value)));
  if (ids.has(undefined)) throw new CommandError('ERR Invalid client ID');
  return ({ id }) => ids.has(BigInt(id));
}

function* clientLines(args: Args, { sessions }: RedisServer): Slices<Result> {
  const isWanted = yield* filterOf(args);
  const listed = busiestOf([...sessions].filter(isWanted));
  yield sessions.size * ENTRY_STEPS;
  return utf8.encode((yield* mapped(listed, clientLineOf)).join(''));
}

export const clientList = (args: Args, { server }: RedisConnection): Plan =>
  forAdmins(() => clientLines(args, server));

const entryOf = ({ id, atMs, ms, command, key, client }: SlowEntry): Result =>
  arrayOf([
    ...[id, Math.floor(atMs / 1000), ms * 1000].map(BigInt),
    arrayOf((key === undefined ? [command] : [command, key]).map((word) => utf8.encode(word))),
    utf8.encode(client?.address ?? ''),
    utf8.encode(client?.name ?? ''),
  ]);

function* slowEntries([arg]: Args, slowLog: SlowLog): Slices<Result> {
  const count = arg === undefined ? SLOWLOG_COUNT : integerIn(arg);
  if (count === undefined || count < -1n)
    throw new CommandError('ERR count should be greater than or equal to -1');
  return arrayOf(yield* mapped(slowLog.newest(count < 0n ? Infinity : Number(count)), entryOf));
}

export const slowlog = ([subcommand, ...args]: Args, { server }: RedisConnection): Plan => {
  const { slowLog } = server.node.activity;
  const name = optionOf(subcommand!);
  if (!['get', 'len', 'reset'].includes(name)) throw unknownSubcommand('slowlog', subcommand!);
  if (args.length > (name === 'get' ? 1 : 0)) throw new CommandError(wrongArity(`slowlog|${name}`));
  return forAdmins(() => {
    if (name === 'get') return slowEntries(args, slowLog);
    if (name === 'len') return BigInt(slowLog.length);
    slowLog.clear();
    return OK;
  });
};
