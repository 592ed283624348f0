/** What goes wrong at one node. Each fault lasts for the rest of the run. */
import type { Host, World } from '../../../src/sim/world/world.ts';

type Fault = (world: World, host: Host) => void;

const repeat = (world: World, everyMs: number, strike: () => void): void => {
  strike();
  world.clock.schedule(() => repeat(world, everyMs, strike), everyMs);
};

export const FAULTS = {
  'no fault': () => undefined,

  pauses: (world, { clock }) => repeat(world, 2000, () => clock.pause(150)),

  // Only a freeze's first seconds delay requests, so a long run needs several to show them.
  frozen: (world, { clock }) => repeat(world, 20_000, () => clock.pause(10_000)),

  // The node runs for 20 ms in 100.
  'a CPU quota': (world, { clock }) => repeat(world, 100, () => clock.pause(80)),

  'slow syncs': (world, host) => {
    const { faults } = host.disk;
    const usualMs = faults.commitMs;
    let isDue = false;
    repeat(world, 2000, () => (isDue = true));
    world.observe((event) => {
      if (event.type !== 'committing' || event.host !== host) return;
      faults.commitMs = isDue ? [200, 200] : usualMs;
      isDue = false;
    });
  },
} as const satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;
