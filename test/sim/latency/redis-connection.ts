/** A client's connection to the Redis port of a simulated node. It pipelines concurrent commands. */
import type { ByteStreamEvents } from '../../../src/ports/byte-stream.ts';
import type { RedisPort } from '../../../src/redis/redis-port.ts';
import type { Host, World } from '../../../src/sim/world/world.ts';
import { NIL, encoded, replyParser } from '../../redis/resp-client.ts';
import type { Cpu } from './cpu.ts';

export type RedisNode = {
  readonly world: World;
  readonly host: Host;
  readonly cpu: Cpu;
  readonly port: RedisPort;
  readonly traffic: { bytes: number };
};

const DELAY_MS = 0.5;
const NAME = 'pool:1';
const CLOSED = '-CLOSED the node closed the connection';

const isError = (reply): boolean => reply[0] === '-';
const isValue = (reply): boolean => reply === NIL || reply[0] === '$' || reply[0] === '*';

/** Like a CoterieError, it has a code and an outcome. */
const errorOf = (reply: string): Error => {
  const [, prefix, code = prefix] = /^-(\w+)(?:.*?\(([A-Z_]+):)?/.exec(reply)!;
  const outcome = prefix === 'REFUSED' ? 'refused' : 'unknown';
  return Object.assign(new Error(reply), { code, outcome });
};

export class RedisConnection {
  isClosed = false;
  /** The replies that no command has asked for, such as published messages. */
  readonly pushed: unknown[] = [];
  readonly #node: RedisNode;
  readonly #events: ByteStreamEvents;
  /** The commands that have been sent, but that the node has not read. */
  readonly #unread: string[] = [];
  /** Who takes each of the replies to come, in order. */
  readonly #waiting: ((reply: unknown) => void)[] = [];
  #isReading = true;

  constructor(node: RedisNode) {
    this.#node = node;
    this.#events = node.port.accept({
      remote: NAME,
      local: { host: 'node', port: 6379 },
      write: (bytes) => this.#write(bytes),
      writeShared: (parts) => this.#write(Buffer.concat(parts)),
      bufferedBytes: () => 0,
      setReading: (isReading) => {
        this.#isReading = isReading;
        if (isReading) node.host.clock.setTimeout(this.#read, 0);
      },
      end: () => this.#close(),
      terminate: () => this.#close(),
    });
  }

  /**
   * Resolves to the reply, in the form of `resp-client.ts`. Rejects if it is an error, or if the node
   * closes the connection.
   */
  async call(command: string | readonly string[]): Promise<unknown> {
    const reply = this.isClosed ? CLOSED : await this.#send(encoded(command));
    if (isError(reply)) throw errorOf(reply);
    return reply;
  }

  /** Ends the connection because its node has died. */
  reset(): void {
    this.isClosed = true;
    for (const resolve of this.#waiting.splice(0)) resolve(CLOSED);
  }

  get #delayMs(): number {
    const { world, host } = this.#node;
    return DELAY_MS + world.network.fartherMs(NAME, host.name);
  }

  #send(command: string): Promise<unknown> {
    const { world, host, traffic } = this.#node;
    traffic.bytes += command.length;
    world.clock.schedule(() => {
      this.#unread.push(command);
      // The node's clock holds the command back while the node stands still.
      host.clock.setTimeout(this.#read, 0);
    }, this.#delayMs);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  readonly #read = (): void => {
    while (this.#isReading && !this.isClosed && this.#unread.length > 0) {
      this.#node.cpu.charge('request');
      this.#events.received(Buffer.from(this.#unread.shift()!, 'latin1'));
    }
  };

  #write(bytes: Uint8Array): void {
    this.#node.traffic.bytes += bytes.length;
    this.#parse(bytes);
  }

  readonly #parse = replyParser((reply) => {
    const { world, cpu } = this.#node;
    if (!isError(reply)) cpu.charge(isValue(reply) ? 'read' : 'write');
    const take = this.#waiting.shift() ?? ((pushed) => this.pushed.push(pushed));
    world.clock.schedule(() => take(reply), this.#delayMs);
  });

  #close(): void {
    this.#node.host.clock.setTimeout(() => this.#events.closed(), 0);
    this.reset();
  }
}
