/** The Redis port of a simulated node, and a client's pool of connections to it. */
import { nodeDigest } from '../../../src/adapters/node-digest.ts';
import { byteString, bytesOfString } from '../../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../../src/node/runtime/config/config.ts';
import type { RedisPort } from '../../../src/redis/redis-port.ts';
import { encoded, portAt } from '../../../src/sim/runner/redis-clients.ts';
import type { Host, World } from '../../../src/sim/world/world.ts';
import type { Cpu } from './cpu.ts';

type Send = (command: string) => Promise<string>;

const DELAY_MS = 0.5;

/**
 * Redis replies keep their order, so on a shared connection a slow command would delay all those
 * behind it. Here each connection has one command in flight, and the pool grows as needed.
 */
export class RedisPool {
  readonly #world: World;
  readonly #host: Host;
  readonly #cpu: Cpu;
  readonly #port: RedisPort;
  readonly #idle: Send[] = [];

  constructor(world: World, host: Host, cpu: Cpu) {
    this.#world = world;
    this.#host = host;
    this.#cpu = cpu;
    const { handler, budget } = host.node!;
    this.#port = portAt(host, { world, digest: nodeDigest }, DEFAULT_CONFIG, handler, budget);
  }

  /** Rejects if the reply is an error, or if the node closes the connection. */
  async call(command: string): Promise<void> {
    const send = this.#idle.pop() ?? this.#connect();
    const reply = await send(command);
    this.#idle.push(send);
    if (reply.startsWith('-')) throw new Error(reply);
  }

  #connect(): Send {
    const { clock } = this.#host;
    let inFlight: { resolve(reply: string): void; reject(error: Error): void };
    // The replies to these commands are small, so each is written in one piece.
    const write = (bytes: Uint8Array): void => {
      const reply = byteString(bytes);
      if (!reply.startsWith('-')) this.#cpu.charge(reply.startsWith('$') ? 'read' : 'write');
      this.#world.clock.schedule(() => inFlight.resolve(reply), DELAY_MS);
    };
    const close = (): void => {
      clock.setTimeout(() => events.closed(), 0);
      inFlight.reject(new Error('the node closed the connection'));
    };
    const events = this.#port.accept({
      remote: 'pool:1',
      local: { host: 'node', port: 6379 },
      write,
      writeShared: (parts) => write(Buffer.concat(parts)),
      bufferedBytes: () => 0,
      setReading: () => undefined,
      end: close,
      terminate: close,
    });
    return (command) =>
      new Promise((resolve, reject) => {
        inFlight = { resolve, reject };
        // The node's clock holds the command back while the node stands still.
        clock.setTimeout(() => {
          this.#cpu.charge('request');
          events.received(bytesOfString(encoded(command)));
        }, DELAY_MS);
      });
  }
}
