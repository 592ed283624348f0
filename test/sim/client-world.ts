/** A simulated cluster with real clients, which reach it over the simulated network. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import type { Client } from '../../src/client/api/client.ts';
import { connectOn } from '../../src/client/api/connect.ts';
import type { ConnectOptions } from '../../src/client/calls/options.ts';
import type { Sockets } from '../../src/client/transport/node-connection.ts';
import { nodeSockets } from '../../src/client/transport/node-socket.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import type { Host, World } from '../../src/sim/world/world.ts';

/** Simulated sockets have no WebSocket pings, so clients send PING messages at the same rate. */
const PING_MS = nodeSockets.pingEveryMs;
const RUN_MS_MAX = 3_600_000;

/** A tick that a microtask asks for runs only when no microtask is left. */
const promisesSettled = (): Promise<void> => new Promise((resolve) => process.nextTick(resolve));

export class ClientWorld {
  readonly world: World;
  #clients = 0;

  constructor(world: World) {
    this.world = world;
  }

  /** Returns a client on a machine of its own whose work takes no time. */
  connect(seedHost: Host, options: ConnectOptions = {}): Client {
    const { world } = this;
    const name = `client${++this.#clients}:1`;
    const links = world.network.linksOf(name);
    const sockets: Sockets = { dial: (address, events) => links.dial(address, 'client', events) };
    const ports = { sockets, clock: new LifeClock(world.clock), random: world.random(name) };
    const platform = { ...ports, md5: nodeDigest.md5, coordination: 'owner' } as const;
    return connectOn({ pingEveryMs: PING_MS, ...platform }, seedHost.address, options);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.world.clock.schedule(resolve, ms));
  }

  /** Runs the world until `task` ends. Promises settle between its steps, so real time has no part. */
  async run<T>(task: Promise<T>): Promise<T> {
    const { clock } = this.world;
    let hasEnded = false;
    void Promise.allSettled([task]).then(() => (hasEnded = true));
    for (;;) {
      await promisesSettled();
      if (hasEnded) return task;
      assert.ok(clock.step() && clock.nowMs < RUN_MS_MAX, 'a request never ends');
    }
  }
}
