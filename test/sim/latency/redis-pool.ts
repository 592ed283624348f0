/** The Redis port of a simulated node, and a client's pool of connections to it. */
import { hash } from 'node:crypto';
import { nodeDigest } from '../../../src/adapters/node-digest.ts';
import { DEFAULT_CONFIG } from '../../../src/node/runtime/config/config.ts';
import { RedisPort, factsOf } from '../../../src/redis/redis-port.ts';
import type { RedisPortParts } from '../../../src/redis/redis-port.ts';
import type { Host, World } from '../../../src/sim/world/world.ts';
import type { Cpu } from './cpu.ts';
import { RedisConnection } from './redis-connection.ts';

export type PoolOptions = Partial<Pick<RedisPortParts, 'admit' | 'engine' | 'sentinel'>> & {
  /** Each connection authenticates with it. */
  readonly token?: string;
};

const NO_MEMORY = { allocatedBytes: 0, residentBytes: 0 };

/**
 * Redis replies keep their order, so on a shared connection a slow command would delay all those
 * behind it. Here each connection has one command in flight, and the pool grows as needed.
 */
export class RedisPool {
  /** What all connections have sent and received. */
  readonly traffic = { bytes: 0 };
  readonly #world: World;
  readonly #host: Host;
  readonly #cpu: Cpu;
  readonly #options: PoolOptions;
  /** Each life of the node has a port of its own. */
  readonly #ports = new WeakMap<object, RedisPort>();
  readonly #connections: RedisConnection[] = [];
  #idle: RedisConnection[] = [];

  constructor(world: World, host: Host, cpu: Cpu, options: PoolOptions) {
    this.#world = world;
    this.#host = host;
    this.#cpu = cpu;
    this.#options = options;
    world.observe((event) => {
      if (event.type !== 'died' || event.host !== host) return;
      for (const connection of this.#connections.splice(0)) connection.reset();
    });
  }

  /** Rejects if the reply is an error, or if the node closes the connection. */
  call(command: string | readonly string[]): Promise<unknown> {
    return this.with((connection) => connection.call(command));
  }

  /** Lends a connection to `task`. */
  async with<T>(task: (connection: RedisConnection) => Promise<T>): Promise<T> {
    this.#idle = this.#idle.filter(({ isClosed }) => !isClosed);
    const connection = this.#idle.pop() ?? this.connect();
    try {
      return await task(connection);
    } finally {
      this.#idle.push(connection);
    }
  }

  /** Returns a connection to the same port that is no part of the pool. Throws if the node is down. */
  connect(): RedisConnection {
    const [world, host] = [this.#world, this.#host];
    if (host.node === undefined) {
      throw Object.assign(new Error(`${host.id} is down`), { code: 'ECONNREFUSED' });
    }
    const port = this.#ports.getOrInsertComputed(host.node, () => this.#openPort());
    const { traffic } = this;
    const connection = new RedisConnection({ world, host, cpu: this.#cpu, port, traffic });
    this.#connections.push(connection);
    // If this fails, so does the first command.
    if (this.#options.token) connection.call(['AUTH', this.#options.token]).catch(() => {});
    return connection;
  }

  #openPort(): RedisPort {
    const { id, clock, node } = this.#host;
    const { admit, engine, sentinel } = this.#options;
    const port = new RedisPort({
      handler: node.handler,
      node: { ...factsOf(node, { self: id, clock, digest: nodeDigest }), memory: () => NO_MEMORY },
      config: DEFAULT_CONFIG,
      clock,
      trace: { log: (level, event) => this.#world.say(`${id} ${level} ${event}`) },
      admit,
      engine,
      sentinel,
      sha1: (bytes) => hash('sha1', bytes),
    });
    node.extend(port.stop);
    node.extend(port.failover);
    return port;
  }
}
