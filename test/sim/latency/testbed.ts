/** A simulated cluster with default settings, whose work takes time, and real clients of it. */
import { luaEngine } from '../../../src/adapters/lua/lua-engine.ts';
import { nodeDigest } from '../../../src/adapters/node-digest.ts';
import { writeLogLimitsOf } from '../../../src/node/storage/log/write-log.ts';
import { World } from '../../../src/sim/world/world.ts';
import type { Host, WorldOptions } from '../../../src/sim/world/world.ts';
import { ClientWorld } from '../client-world.ts';
import { Cpu } from './cpu.ts';
import { RedisPool } from './redis-pool.ts';
import type { PoolOptions } from './redis-pool.ts';

export type Machines = Omit<WorldOptions, 'seed' | 'digest'> & {
  /** Slower machines are overloaded by fewer requests, which take less real time to simulate. */
  readonly slowdown: number | readonly number[];
  /** How many of the nodes run from the start. Default: all. */
  readonly started?: number;
};

const PARTITIONS = 64;
const STARTUP_MS = 3000;
const scripts = luaEngine();

export class Testbed extends ClientWorld {
  readonly #cpus: ReadonlyMap<Host, Cpu>;
  /** The world passes all fields of this object to each node that it starts. */
  readonly #access: WorldOptions['access'];

  constructor(seed: number, { slowdown, started, ...options }: Machines) {
    const access = { ...options.access };
    const usual = { partitions: PARTITIONS, writeLog: writeLogLimitsOf(), scripts };
    const world = new World({ seed, digest: nodeDigest, ...usual, ...options, access });
    const { clock, hosts } = world;
    super(world);
    this.#access = access;
    const cpuOf = (host, at) => new Cpu(clock, host, slowdown[at] ?? slowdown);
    this.#cpus = new Map(hosts.map((host, at) => [host, cpuOf(host, at)]));
    for (const host of hosts.slice(0, started)) this.start(host);
    world.observe((event) => {
      if (event.type === 'committing') this.#cpus.get(event.host)!.charge('commit');
    });
    clock.advance(STARTUP_MS);
  }

  /** Starts a node that is charged for its work, which one from `world.start` is not. */
  start(host: Host): void {
    const { network } = this.world;
    const cpu = this.#cpus.get(host)!;
    const linksOf = network.linksOf.bind(network);
    Object.assign(this.#access, cpu.meters);
    network.linksOf = (name) => cpu.charging(linksOf(name));
    this.world.start(host);
    network.linksOf = linksOf;
  }

  redisAt(host: Host, options: PoolOptions = {}): RedisPool {
    const parts = { admit: this.#access.admit, engine: scripts };
    return new RedisPool(this.world, host, this.#cpus.get(host)!, { ...parts, ...options });
  }
}
