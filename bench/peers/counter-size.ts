/**
 * How large a counter's record grows. The nodes are the simulator's, so that restarts take no time:
 * they run the same code as real ones, on a simulated disk and network.
 */
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { clientOver } from '../../src/client/direct-transport.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { encodeRecord } from '../../src/core/record/record-bytes.ts';
import { LifeClock } from '../../src/sim/runtime/clock.ts';
import { World } from '../../src/sim/world/world.ts';

export type CounterSize = {
  readonly clients: number;
  readonly restarts: number;
  readonly total: number;
  /** Of the largest record among the owners, with its version vector and put ids. */
  readonly bytes: number;
};

const KEY = 'counter';
const CLIENTS_AT_ONCE = 100;
/** Until a node that has started is linked to the others, and taken for healthy. */
const SETTLE_MS = 3000;

/** Each client increments once. Each restart is a crash of the node that applies the increments. */
export const counterSize = async (clients: number, restarts: number): Promise<CounterSize> => {
  const world = new World({ seed: 1, nodes: 3, digest: nodeDigest });
  for (const host of world.hosts) world.start(host);
  world.clock.advance(SETTLE_MS);
  const first = world.hostOf(world.hosts[0]!.node!.ringView.ownersOf(keyOfText(KEY))[0]!);
  const parts = { clock: new LifeClock(world.clock, 0), random: world.random('clients') };
  let [begun, ended, total] = [0, 0, 0];
  let failure: Error | undefined;
  const incrementOnce = async (): Promise<void> => {
    const { handler } = world.hosts[begun++ % world.hosts.length]!.node!;
    const client = clientOver(handler, parts);
    try {
      const count = await client.increment(KEY);
      total = Math.max(total, count);
    } catch (error) {
      failure ??= error as Error;
    }
    ended += 1;
    await client.close();
  };
  for (let start = 0; start <= restarts; start++) {
    if (start > 0) {
      world.crash(first);
      world.start(first);
      world.clock.advance(SETTLE_MS);
    }
    const until = Math.round((clients * (start + 1)) / (restarts + 1));
    for (;;) {
      const more = Math.min(until - begun, CLIENTS_AT_ONCE - (begun - ended));
      for (let i = 0; i < more; i++) void incrementOnce();
      if (ended === until) break;
      world.clock.advance(1);
      await new Promise(setImmediate);
    }
  }
  if (failure !== undefined) throw failure;
  world.clock.advance(SETTLE_MS);
  const records = world.hosts.map(({ node }) => node!.recordOf(keyOfText(KEY))!);
  const bytes = Math.max(...records.map((record) => encodeRecord(record, 'with-values').length));
  return { clients, restarts, total, bytes };
};
