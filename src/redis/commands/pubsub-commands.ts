/** PUBLISH, SUBSCRIBE and their relatives (RULES P). */
import { KEY_BYTES_MAX, byteString, bytesOfString } from '../../core/base/ids.ts';
import { TOPIC_KINDS, prefixOf } from '../../core/base/topics.ts';
import type { Message, TopicKind } from '../../core/base/topics.ts';
import { Glob } from '../../core/datatypes/commands/glob.ts';
import { optionOf, wrongArity } from '../../core/datatypes/commands/spec.ts';
import type { Args } from '../../core/datatypes/commands/spec.ts';
import { CommandError, TOO_LARGE } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { failureOf } from '../requests/failures.ts';
import { arrayOf, failing, shown, unknownSubcommand } from './plan.ts';
import type { Plan, PortCommand, PortCommands, RedisConnection, RedisServer } from './plan.ts';
import { LETTERS, needsOfTopics } from './subscriptions.ts';

const flags = ['pubsub'];

const nameOf = (bytes: Uint8Array): string => {
  if (bytes.length <= KEY_BYTES_MAX) return byteString(bytes);
  throw new CommandError(`${TOO_LARGE} a channel or a pattern has at most ${KEY_BYTES_MAX} bytes`);
};

/** Mostly the node answers at once, and then the next command of a pipeline need not wait. */
const published = (
  { requests }: RedisServer,
  message: Message,
  mark: number | undefined,
): Result | Promise<Result> => {
  let result: Result | undefined;
  let settle = (early: Result): void => void (result = early);
  requests.publish(
    message,
    (reply) => settle(reply.type === 'failed' ? failureOf(reply, 'write') : reply.results[0]!),
    mark,
  );
  return result ?? new Promise((resolve) => (settle = resolve));
};

const publish = (kind: Message['kind']): PortCommand => ({
  argsMin: 2,
  argsMax: 2,
  flags,
  plan: ([name, payload], { server }) => {
    const channel = nameOf(name!);
    const mark = server.requests.stalls?.mark();
    return {
      type: 'ordered',
      needs: [{ type: 'role', role: 'write', key: prefixOf(kind, channel) }],
      run: () => published(server, { kind, channel, payload: payload! }, mark),
    };
  },
});

const subscribe = (kind: TopicKind): PortCommand => ({
  argsMin: 1,
  argsMax: Infinity,
  flags,
  plan: (args, { subscriptions }) => {
    const names = args.map(nameOf);
    return {
      type: 'barrier',
      needs: needsOfTopics(kind, names),
      run: () => subscriptions.subscribe(kind, names),
    };
  },
});

const unsubscribe = (kind: TopicKind): PortCommand => ({
  argsMin: 0,
  argsMax: Infinity,
  flags,
  plan: (args, { subscriptions }) => ({
    type: 'barrier',
    run: () => subscriptions.unsubscribe(kind, args.map(nameOf)),
  }),
});

const pubsub = ([subcommand, ...args]: Args, { server }: RedisConnection): Plan => {
  const { topics } = server.node;
  const name = optionOf(subcommand!);
  const kind = name.startsWith('shard') ? 'shard' : 'channel';
  const names = args.map(nameOf);
  switch (name) {
    case 'channels':
    case 'shardchannels': {
      if (names.length > 1) {
        return failing(
          `ERR unknown subcommand or wrong number of arguments for '${shown(subcommand!)}'. Try PUBSUB HELP.`,
        );
      }
      const [pattern = '*'] = names;
      const run = (): Result =>
        arrayOf(
          new Glob(pattern).filter(topics.namesInSite(kind)).map((each) => bytesOfString(each)),
        );
      return { type: 'local', needs: needsOfTopics('pattern', [pattern]), run };
    }
    case 'numsub':
    case 'shardnumsub': {
      const run = (): Result =>
        arrayOf(names.flatMap((each, at) => [args[at]!, BigInt(topics.countInSite(kind, each))]));
      return { type: 'local', needs: needsOfTopics(kind, names), run };
    }
    case 'numpat': {
      if (names.length > 0) throw new CommandError(wrongArity('pubsub|numpat'));
      const run = (): Result => BigInt(topics.namesInSite('pattern').length);
      return { type: 'local', needs: needsOfTopics('pattern', ['*']), run };
    }
    default:
      throw unknownSubcommand('pubsub', subcommand!);
  }
};

const SUBSCRIBING: PortCommands = Object.fromEntries(
  TOPIC_KINDS.flatMap((kind) => [
    [`${LETTERS[kind]}subscribe`, subscribe(kind)],
    [`${LETTERS[kind]}unsubscribe`, unsubscribe(kind)],
  ]),
);

export const PUBSUB_COMMANDS: PortCommands = {
  ...SUBSCRIBING,
  publish: publish('channel'),
  spublish: publish('shard'),
  pubsub: { argsMin: 1, argsMax: Infinity, flags, plan: pubsub },
};

const WHILE_SUBSCRIBED: ReadonlySet<string> = new Set([
  ...Object.keys(SUBSCRIBING),
  'ping',
  'quit',
  'reset',
]);

/** In RESP2 a subscriber could not tell other replies from messages. */
export const isOnlySubscriber = ({ protocol, subscriptions }: RedisConnection): boolean =>
  protocol === 2 && subscriptions.size > 0;

/** Throws CommandError if the connection's subscriptions rule the command out. */
export const checkSubscribed = (name: string, connection: RedisConnection): void => {
  if (!isOnlySubscriber(connection) || WHILE_SUBSCRIBED.has(name)) return;
  throw new CommandError(
    `ERR Can't execute '${name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`,
  );
};
