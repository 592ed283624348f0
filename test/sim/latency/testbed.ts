/** A simulated cluster with default settings, whose work takes time, and real clients of it. */
import { nodeDigest } from '../../../src/adapters/node-digest.ts';
import type { Config } from '../../../src/node/runtime/config/config.ts';
import { writeLogLimitsOf } from '../../../src/node/storage/log/write-log.ts';
import { World } from '../../../src/sim/world/world.ts';
import type { Host, WatchOf } from '../../../src/sim/world/world.ts';
import { ClientWorld } from '../client-world.ts';
import { Cpu } from './cpu.ts';
import { RedisPool } from './redis-pool.ts';

export type Machines = {
  readonly nodes: number;
  /** Slower machines are overloaded by fewer requests, which take less real time to simulate. */
  readonly slowdown: number;
  readonly config?: Partial<Config>;
  readonly watch?: WatchOf;
};

const PARTITIONS = 64;
const STARTUP_MS = 3000;

export class Testbed extends ClientWorld {
  readonly #cpus: ReadonlyMap<Host, Cpu>;

  constructor(seed: number, { nodes, slowdown, config = {}, watch }: Machines) {
    // The world passes all fields of `access` to each node that it starts.
    const access = {};
    const storage = { partitions: PARTITIONS, writeLog: writeLogLimitsOf() };
    const world = new World({ seed, nodes, config, watch, digest: nodeDigest, access, ...storage });
    const { clock, hosts, network } = world;
    super(world);
    this.#cpus = new Map(hosts.map((host) => [host, new Cpu(clock, host, slowdown)]));
    const linksOf = network.linksOf.bind(network);
    for (const [host, cpu] of this.#cpus) {
      Object.assign(access, cpu.meters);
      network.linksOf = (name) => cpu.charging(linksOf(name));
      world.start(host);
    }
    network.linksOf = linksOf;
    world.observe((event) => {
      if (event.type === 'committing') this.#cpus.get(event.host)!.charge('commit');
    });
    clock.advance(STARTUP_MS);
  }

  redisAt(host: Host): RedisPool {
    return new RedisPool(this.world, host, this.#cpus.get(host)!);
  }
}
