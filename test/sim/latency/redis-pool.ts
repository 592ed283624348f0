/** The Redis port of a simulated node, and a client's pool of connections to it. */
import { nodeDigest } from '../../../src/adapters/node-digest.ts';
import { DEFAULT_CONFIG } from '../../../src/node/runtime/config/config.ts';
import { portAt } from '../../../src/sim/runner/redis-clients.ts';
import type { Host, World } from '../../../src/sim/world/world.ts';
import type { Cpu } from './cpu.ts';
import { RedisConnection } from './redis-connection.ts';
import type { RedisNode } from './redis-connection.ts';

/**
 * Redis replies keep their order, so on a shared connection a slow command would delay all those
 * behind it. Here each connection has one command in flight, and the pool grows as needed.
 */
export class RedisPool {
  readonly #node: RedisNode;
  readonly #idle: RedisConnection[] = [];

  constructor(world: World, host: Host, cpu: Cpu) {
    const { handler, budget } = host.node!;
    const port = portAt(host, { world, digest: nodeDigest }, DEFAULT_CONFIG, handler, budget);
    this.#node = { world, host, cpu, port };
  }

  /** Rejects if the reply is an error, or if the node closes the connection. */
  async call(command: string): Promise<void> {
    const connection = this.#idle.pop() ?? this.connect();
    try {
      await connection.call(command);
    } finally {
      if (!connection.isClosed) this.#idle.push(connection);
    }
  }

  /** Returns a connection to the same port that is no part of the pool. */
  connect(): RedisConnection {
    return new RedisConnection(this.#node);
  }
}
