/** Runs `coterie node remove --gone` after the faults, and restarts the gone nodes (RULES C8). */
import type { Removal } from '../../core/ring/members.ts';
import { servingHosts } from '../checkers/checks.ts';
import type { Paths } from '../checkers/paths.ts';
import { bringBack, declareGone } from '../world/moves.ts';
import type { Host, World } from '../world/world.ts';
import type { Stepper } from './stepper.ts';

/** Declares the removed nodes gone in most seeds. In the rest, the cluster waits for them. */
export const giveUpRemoved = (stepper: Stepper): void => {
  const { world } = stepper;
  if (world.random('gives up in calm').fraction() < 0.25) return;
  const interrupts = removedIn(world, 'may-return').map((host) =>
    declareGone(world, host, () => undefined),
  );
  stepper.advanceUntil('removed nodes are gone', () => removedIn(world, 'may-return').length === 0);
  for (const interrupt of interrupts) interrupt();
};

/** Restarts each gone node, which must stop itself. Later checks show that no data came back. */
export const bringBackGone = (stepper: Stepper, paths: Paths): void => {
  const { world } = stepper;
  for (const host of removedIn(world, 'gone')) {
    paths.add('gone node returned');
    bringBack(world, host);
    stepper.advanceUntil('a node that is gone stops', () => host.node === undefined);
    host.gone = true;
  }
};

const removedIn = (world: World, wanted: Removal): readonly Host[] => {
  const removed = servingHosts(world).flatMap(({ node }) => node!.ringView.inForce.removed);
  return world.hosts.filter((host) =>
    removed.some(({ id, how }) => id === host.id && how === wanted),
  );
};
