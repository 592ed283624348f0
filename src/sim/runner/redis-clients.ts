/**
 * Sends operations through the Redis port of simulated nodes, each as one MULTI. All clients share
 * one connection to each node, so their commands are pipelined and batched.
 */
import { databaseOf, nameOfKey } from '../../core/base/databases.ts';
import type { ErrorCode } from '../../core/base/errors.ts';
import { byteString, bytesOfString } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import type { Command } from '../../core/datatypes/operation.ts';
import { isError } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import type { Config } from '../../node/runtime/config/config.ts';
import { failed } from '../../node/requests/coordinator/refusals.ts';
import type { MemoryBudget } from '../../node/requests/memory/memory-budget.ts';
import type { Node } from '../../node/node.ts';
import type { ByteStreamEvents } from '../../ports/byte-stream.ts';
import type { SentinelOptions } from '../../redis/commands/plan.ts';
import { RedisPort, factsOf } from '../../redis/redis-port.ts';
import type { ClientHandler } from '../../wire/client-messages.ts';
import type { OperationReply } from '../../wire/operation-messages.ts';
import type { Host } from '../world/world.ts';
import type { SideDependencies } from './side-workload.ts';

type Transaction = {
  readonly key: Key;
  /** Each is a command without its key. */
  readonly lines: readonly string[];
  /** It is called whenever such commands leave their key's queue (RULES A17). */
  readonly startTime?: () => void;
};

type Connection = {
  readonly unanswered: Set<Transaction>;
  /** A Redis reply does not name the node that applied it, so this has the last one of each key. */
  readonly appliers: Map<Key, Host['id']>;
  readonly events: ByteStreamEvents;
  /** Who takes each of the replies to come, in order. */
  readonly waiting: ((result: Result) => void)[];
  /** What has been sent, and not read by the node yet. */
  unread: string;
  hasDialogue: boolean;
};

/** The sole use of one connection, until `end`. It gets no further reply once that has closed. */
export type Dialogue = {
  /** `hear` takes the reply to the last command. */
  readonly send: (commands: readonly string[], hear: (result: Result) => void) => void;
  /** The node that applied the connection's last operation on the key. */
  readonly applierOf: (key: Key) => Host | undefined;
  readonly end: () => void;
};

const DELAY_MS = 0.3;

export class RedisClients {
  readonly #dependencies: SideDependencies;
  readonly #connections = new WeakMap<Node, Connection>();

  constructor(dependencies: SideDependencies) {
    this.#dependencies = dependencies;
  }

  /** There is no reply if the node dies, stops or closes the connection. */
  operate(host: Host, transaction: Transaction, hear: (reply: OperationReply) => void): void {
    const { node, id } = host;
    if (node === undefined || node.state === 'draining' || node.state === 'stopped') return;
    const connection = this.#connections.get(node) ?? this.#connect(host, node);
    const { key, lines } = transaction;
    const queued = [
      `select ${databaseOf(key)}`,
      'multi',
      ...lines.map((line) => line.replace(/^\S+/, `$& ${nameOfKey(key)}`)),
    ];
    connection.unanswered.add(transaction);
    send(connection, host, [...queued, 'exec'], (result) => {
      connection.unanswered.delete(transaction);
      const applier = connection.appliers.get(key) ?? id;
      this.#dependencies.world.clock.schedule(() => hear(replyOf(result, applier)), DELAY_MS);
    });
  }

  /** Returns undefined while the connection to that serving node has a dialogue. */
  begin(host: Host): Dialogue | undefined {
    const { world } = this.#dependencies;
    const node = host.node!;
    const connection = this.#connections.get(node) ?? this.#connect(host, node);
    if (connection.hasDialogue) return undefined;
    connection.hasDialogue = true;
    return {
      send: (commands, hear) => {
        if (host.node !== node || this.#connections.get(node) !== connection) return;
        send(connection, host, commands, (result) => {
          world.clock.schedule(() => hear(result), DELAY_MS);
        });
      },
      applierOf: (key) => world.hosts.find(({ id }) => id === connection.appliers.get(key)),
      end: () => void (connection.hasDialogue = false),
    };
  }

  #connect(host: Host, node: Node): Connection {
    const { scenario, world } = this.#dependencies;
    const unanswered = new Set<Transaction>();
    const appliers: Connection['appliers'] = new Map();
    const config = { ...scenario.config, requestTimeoutMs: scenario.timeoutMs };
    const handler = observed(node.handler, { unanswered, appliers });
    // Every other node closes its connection when it stops being writable (RULES D7).
    const sentinel = world.hosts.indexOf(host) % 2 === 1 ? {} : undefined;
    const port = portAt(host, this.#dependencies, config, handler, node.budget, sentinel);
    const waiting: Connection['waiting'] = [];
    let received = '';
    const close = (): void => {
      if (this.#connections.get(node) !== connection) return;
      this.#connections.delete(node);
      // The session holds its unread input until the stream reports the close, as a socket does.
      host.clock.setTimeout(() => events.closed(), DELAY_MS);
    };
    const write = (bytes: Uint8Array): void => {
      received += byteString(bytes);
      for (let reply = firstReply(received); reply !== undefined; reply = firstReply(received)) {
        received = received.slice(reply.end);
        waiting.shift()!(reply.result);
      }
    };
    const events = port.accept({
      remote: 'client:1',
      local: { host: 'node', port: 6379 },
      write,
      writeShared: (parts) => parts.forEach(write),
      bufferedBytes: () => 0,
      setReading: ignore,
      end: close,
      terminate: close,
    });
    const connection = { unanswered, appliers, events, waiting, unread: '', hasDialogue: false };
    this.#connections.set(node, connection);
    return connection;
  }
}

const send = (
  connection: Connection,
  { clock }: Host,
  commands: readonly string[],
  hearLast: (result: Result) => void,
): void => {
  connection.waiting.push(...commands.slice(1).map(() => ignore), hearLast);
  connection.unread += commands.map(encoded).join('');
  // The clock of the node holds this back while its process stands still.
  clock.setTimeout(() => {
    if (connection.unread !== '') connection.events.received(bytesOfString(connection.unread));
    connection.unread = '';
  }, DELAY_MS);
};

/** Opens a Redis port at the running node of `host`. It stops with that node. */
export const portAt = (
  { id, clock, node }: Host,
  { world, digest }: SideDependencies,
  config: Config,
  handler: ClientHandler,
  budget: MemoryBudget,
  sentinel?: SentinelOptions,
): RedisPort => {
  const port = new RedisPort({
    handler,
    node: { ...factsOf(node!, { self: id, clock, digest }), budget, memory: notSimulated },
    config,
    clock,
    trace: {
      log: (level, event, facts) => {
        // The judge takes a warning for a crash, but a wait or a small budget may end a connection.
        const reason = facts?.['reason'];
        const isDue = reason === 'waited' || (reason === 'memory' && budget !== node!.budget);
        world.say(isDue ? `${id} closes a connection: ${reason}` : `${id} ${level} ${event}`);
      },
    },
    admit: undefined,
    engine: undefined,
    sha1: notSimulated,
    sentinel,
  });
  node!.extend(port.stop);
  node!.extend(port.failover);
  return port;
};

/** Commands have left their queue when the node first sees them. A retry gives them no new time. */
const observed = (
  handler: ClientHandler,
  { unanswered, appliers }: Pick<Connection, 'unanswered' | 'appliers'>,
): ClientHandler => {
  const seen = new WeakSet<readonly Command[]>();
  const handle: ClientHandler['handle'] = (request, reply, deadline) => {
    if (request.type === 'operate' && !seen.has(request.commands)) {
      seen.add(request.commands);
      const sent = new Set(request.commands.map(argumentsOf));
      // Names are not compared, since the port replaces some, such as UNLINK.
      const isSent = (line: string): boolean => sent.has(line.replace(/^\S+ ?/, ''));
      for (const { key, lines, startTime } of unanswered) {
        if (key === request.key && lines.every(isSent)) startTime?.();
      }
    }
    const hear: typeof reply = (answer) => {
      if (request.type === 'operate' && answer.type === 'operated')
        appliers.set(request.key, answer.node);
      reply(answer);
    };
    handler.handle(request, hear, deadline);
  };
  return { ...handler, handle };
};

const argumentsOf = ({ args }: Command): string => args.map((arg) => byteString(arg)).join(' ');

const ignore = (): void => undefined;

const notSimulated = (): never => {
  throw new Error('simulated clients use neither scripts nor INFO');
};

export const encoded = (command: string): string => {
  const words = command.split(' ');
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
};

type Parsed = { readonly result: Result; readonly end: number };

/** The reply in RESP2 that begins at `from`; undefined until all of it has come. */
const firstReply = (text: string, from = 0): Parsed | undefined => {
  let end = text.indexOf('\r\n', from) + 2;
  if (end < 2) return undefined;
  const [sign, line] = [text[from], text.slice(from + 1, end - 2)];
  if (sign === ':') return { result: BigInt(line), end };
  if (sign === '+' || sign === '-') {
    return { result: { type: sign === '+' ? 'status' : 'error', text: line }, end };
  }
  const length = Number(line);
  if (length < 0) return { result: null, end };
  if (sign === '$') {
    const result = bytesOfString(text.slice(end, end + length));
    return end + length + 2 > text.length ? undefined : { result, end: end + length + 2 };
  }
  const items: Result[] = [];
  while (items.length < length) {
    const item = firstReply(text, end);
    if (item === undefined) return undefined;
    items.push(item.result);
    end = item.end;
  }
  return { result: { type: 'array', items }, end };
};

/** The outcome of a transaction is that of its last command. */
const replyOf = (exec: Result, node: Host['id']): OperationReply => {
  const results = isError(exec) ? [exec] : (exec as { readonly items: readonly Result[] }).items;
  const last = results.at(-1)!;
  const failure = isError(last) ? /^(REFUSED|UNKNOWN) .*?\((\w+):/.exec(last.text) : null;
  if (failure === null) return { type: 'operated', results, node, degraded: false };
  return failed(failure[2] as ErrorCode, failure.input, { outcome: failure[1]!.toLowerCase() });
};
