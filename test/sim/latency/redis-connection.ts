/** A client's connection to the Redis port of a simulated node. It pipelines concurrent commands. */
import { byteString, bytesOfString } from '../../../src/core/base/ids.ts';
import type { ByteStreamEvents } from '../../../src/ports/byte-stream.ts';
import type { RedisPort } from '../../../src/redis/redis-port.ts';
import { encoded } from '../../../src/sim/runner/redis-clients.ts';
import type { Host, World } from '../../../src/sim/world/world.ts';
import type { Cpu } from './cpu.ts';

export type RedisNode = {
  readonly world: World;
  readonly host: Host;
  readonly cpu: Cpu;
  readonly port: RedisPort;
};

const DELAY_MS = 0.5;
/** No reply in these scenarios is an array, has a line break in its value, or comes in pieces. */
const REPLY = /(?:\$\d+\r\n)?.*\r\n/g;
const CLOSED = '-the node closed the connection';

export class RedisConnection {
  isClosed = false;
  readonly #node: RedisNode;
  readonly #events: ByteStreamEvents;
  /** The commands that have been sent, but that the node has not read. */
  readonly #unread: string[] = [];
  /** Who takes each of the replies to come, in order. */
  readonly #waiting: ((reply: string) => void)[] = [];
  #isReading = true;

  constructor(node: RedisNode) {
    this.#node = node;
    this.#events = node.port.accept({
      remote: 'pool:1',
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

  /** Rejects if the reply is an error, or if the node closes the connection. */
  async call(command: string): Promise<void> {
    const reply = this.isClosed ? CLOSED : await this.#send(command);
    if (reply.startsWith('-')) throw new Error(reply);
  }

  #send(command: string): Promise<string> {
    const { world, host } = this.#node;
    world.clock.schedule(() => {
      this.#unread.push(command);
      // The node's clock holds the command back while the node stands still.
      host.clock.setTimeout(this.#read, 0);
    }, DELAY_MS);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  readonly #read = (): void => {
    while (this.#isReading && !this.isClosed && this.#unread.length > 0) {
      this.#node.cpu.charge('request');
      this.#events.received(bytesOfString(encoded(this.#unread.shift()!)));
    }
  };

  #write(bytes: Uint8Array): void {
    const { world, cpu } = this.#node;
    for (const [reply] of byteString(bytes).matchAll(REPLY)) {
      if (!reply.startsWith('-')) cpu.charge(reply.startsWith('$') ? 'read' : 'write');
      const resolve = this.#waiting.shift();
      world.clock.schedule(() => resolve?.(reply), DELAY_MS);
    }
  }

  #close(): void {
    this.isClosed = true;
    this.#node.host.clock.setTimeout(() => this.#events.closed(), 0);
    for (const resolve of this.#waiting.splice(0)) resolve(CLOSED);
  }
}
