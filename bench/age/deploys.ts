/** Restarts three simulated nodes one after another, again and again, while a counter is in use. */
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { incrementsOf } from '../../src/core/datatypes/counter.ts';
import { stateOf } from '../../src/core/datatypes/record-state.ts';
import { encodeState } from '../../src/core/datatypes/state-bytes.ts';
import { World } from '../../src/sim/world/world.ts';
import type { Host } from '../../src/sim/world/world.ts';

export type Deployed = {
  readonly deploys: number;
  readonly writers: number;
  readonly bytes: number;
  readonly count: number;
};

const KEY = keyOfText('visits');
const INCR = {
  type: 'operate',
  key: KEY,
  commands: [{ name: 'incr', args: [] }],
  stopsAtError: true,
  timeoutMs: 5000,
} as const;
/** A node that has started gets this long to meet its peers and take its keys back. */
const SETTLE_MS = 5000;
const [STEP_MS, WAIT_MS_MAX] = [50, 60_000];

/** Yields the counter after each deploy. Throws if an increment fails, or the count is wrong. */
export function* deployed(deploysMax: number, ending: 'stop' | 'kill'): Generator<Deployed> {
  const world = new World({ seed: 1, nodes: 3, digest: nodeDigest });
  const { clock, hosts } = world;
  const awaited = <T>(what: string, begin: (done: (result: T) => void) => void): T => {
    const results: T[] = [];
    begin((result) => results.push(result));
    for (let ms = 0; results.length === 0; ms += STEP_MS) {
      if (ms > WAIT_MS_MAX) throw new Error(`${what} did not end`);
      clock.advance(STEP_MS);
    }
    return results[0]!;
  };
  let count = 0;
  const increment = (at: Host): void => {
    const reply = awaited<{ type: string }>('an increment', (done) => world.ask(at, INCR, done));
    if (reply.type !== 'operated') throw new Error(`an increment: ${JSON.stringify(reply)}`);
    count += 1;
    clock.advance(STEP_MS);
  };
  for (const host of hosts) world.start(host);
  clock.advance(2 * SETTLE_MS);
  increment(hosts[0]!);
  for (let deploys = 1; deploys <= deploysMax; deploys++) {
    for (const host of hosts) {
      if (ending === 'kill') world.crash(host);
      else awaited<void>('a stop', (done) => world.stop(host, done));
      clock.advance(SETTLE_MS);
      increment(hosts.find((other) => other !== host)!);
      world.start(host);
      clock.advance(SETTLE_MS);
      increment(host);
    }
    const state = stateOf(hosts[0]!.node!.recordOf(KEY)!, 0);
    const found = Number(incrementsOf(state.counter));
    if (found !== count) throw new Error(`the counter is ${found} after ${count} increments`);
    yield { deploys, writers: state.writers.size, bytes: encodeState(state).length, count };
  }
}
