/** Real clients, each with a clock of its own, of a simulated cluster, behind the wire codec. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { clientOver } from '../../src/client/direct-transport.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import { HASTY_LOG } from '../../src/sim/world/world.ts';
import type { ClientHandler, PutRequest } from '../../src/wire/client-messages.ts';
import { clusterOf as worldOf } from '../sim/cluster.ts';
import { askOverWire } from './over-wire.ts';

const clusterOf = (nodes: number, prefixDefaults, strong, more) => {
  const { world } = worldOf({
    seed: 1,
    nodes,
    writeLog: HASTY_LOG,
    prefixDefaults,
    strong,
    ...more,
  });
  let clients = 0;
  /** A client of the node `at` whose clock is `skewMs` ahead, and the puts that it sends. */
  const connect = (at: number, skewMs = 0, options = {}) => {
    const host = world.hosts[at]!;
    const clock = new LifeClock(world.clock, skewMs);
    const puts: PutRequest[] = [];
    /** A test may replace `send`, to lose or delay requests and answers. */
    const link = {
      send: (request, reply) => askOverWire(world, host, request, reply, more.config),
    };
    const handler: ClientHandler = {
      welcome: (...hello) => host.node!.handler.welcome(...hello),
      handle: (request, reply) => {
        if (request.type === 'put') puts.push(request);
        link.send(request, reply);
      },
      isStrong: (key) => host.node?.handler.isStrong(key),
    };
    const client = clientOver(
      handler,
      { clock, random: world.random(`client ${++clients}`) },
      options,
    );
    return { client, clock, puts, link };
  };
  const after = (ms: number) => new Promise<void>((done) => world.clock.schedule(done, ms));
  /** Kills all owners of `key` but one, waits until it knows, and returns its index. */
  const leaveOneOwner = async (key: string): Promise<number> => {
    const { acks } = await connect(0).client.put(key, '{}', { w: 3, strict: true });
    const [left, ...others] = world.hosts.filter(({ id }) => acks.includes(id));
    for (const host of others) world.crash(host);
    world.clock.advance(10_000);
    return world.hosts.indexOf(left!);
  };
  return { world, connect, after, leaveOneOwner };
};

export type Simulated = ReturnType<typeof clusterOf>;

/** Runs `story` while simulated time passes, from one task to the next. */
export const simulated = async (
  story: (cluster: Simulated) => Promise<void>,
  nodes = 3,
  prefixDefaults = [],
  strong = [],
  more = {},
): Promise<void> => {
  const made = clusterOf(nodes, prefixDefaults, strong, more);
  const state = { isOver: false };
  const told = story(made).finally(() => (state.isOver = true));
  told.catch(() => undefined);
  while (!state.isOver) {
    if (made.world.clock.nowMs > 120_000) throw new Error('the story did not end in two minutes');
    made.world.clock.step();
    await nextTurn();
  }
  await told;
};

/** The same with three nodes, and the strong prefix `s:`. */
export const simulatedStrong = (story: (cluster: Simulated) => Promise<void>): Promise<void> =>
  simulated(story, 3, [], [{ prefix: 's:', home: 'default' }]);

/** Loses the answer to the next request of `type` that a client sends over `link`. */
export const loseAnswer = (link, type, code = 'TIMEOUT') => {
  const { send } = link;
  link.send = (request, reply) => {
    if (request.type !== type) return send(request, reply);
    link.send = send;
    send(request, () => reply({ type: 'failed', code, message: 'lost', details: {} }));
  };
};
