/** These faults start a node from an earlier image of its disk (RULES A4, C7). */
import type { SimDisk } from '../runtime/disk.ts';
import type { Fault } from './faults.ts';
import type { Host, World } from './world.ts';

type Restore = ReturnType<SimDisk['snapshot']>;

export const rollBack = (
  world: World,
  host: Host,
  restore: Restore,
  how: 'copied' | 'in-place',
): void => {
  world.crash(host, 'power-loss');
  world.say(`${host.id} is restored from an old backup, ${how}`);
  restore(how);
  host.isRolledBack = how === 'in-place';
  // Strong keys are safe on such a volume only with `--restored`.
  host.isRestored = host.isRolledBack && world.hasStrongRows;
  world.lose(host, 'disk');
};

/**
 * A volume is cloned after a clean stop, and the node runs from the original and the clone in turn.
 * The first swap is a rollback to that stop. A later one brings back a disk that has gone its own way.
 */
export const CLONED_DISK: Fault = {
  perSecondMax: 0.1,
  strike: (world, { where, other, size, chance }) => {
    const host = world.hosts[Math.floor(where * world.hosts.length)]!;
    const runMs = 1500 + size * 3000;
    let isOver = false;
    world.during(60_000, () => (isOver = true));
    const run = (spare: Restore, swaps: number): void => {
      world.start(host);
      const { lives } = host;
      const swap = (): void => {
        const used = host.disk.snapshot();
        if (!isOver) {
          rollBack(world, host, spare, 'in-place');
          // The first peer that it meets would tell the node that its disk is behind.
          if (size > 0.3) world.during(0.7 * runMs, world.cutOff([host]));
        }
        run(used, swaps - 1);
      };
      world.clock.schedule(() => {
        if (isOver || swaps === 0 || host.lives !== lives || host.gone) return;
        if (chance < 0.3) swap();
        else world.stop(host, swap);
      }, runMs);
    };
    world.stop(host, () => run(host.disk.snapshot(), 1 + Math.floor(other * 3)));
  },
};
