/** Clients of another kind of key, who work beside those of plain keys in some of the seeds. */
import type { Digest } from '../../ports/digest.ts';
import type { OnlineJudge } from '../checkers/judge.ts';
import type { History } from '../world/history.ts';
import type { Scenario } from '../world/scenario.ts';
import type { World } from '../world/world.ts';
import type { Stepper } from './stepper.ts';

export type SideDependencies = {
  readonly world: World;
  readonly scenario: Scenario;
  readonly history: History;
  readonly judge: OnlineJudge;
  readonly digest: Digest;
  readonly count: (path: string) => void;
};

export type SideWorkload = {
  /** The faults begin. */
  start(): void;
  /** Lets the requests under way end, and begins no others. Throws InvariantBroken. */
  end(stepper: Stepper): void;
  /** The partitions are where they belong, and may still change. Throws InvariantBroken. */
  settle?(stepper: Stepper, otherStrongKeys: readonly string[]): void;
  /** The cluster has converged. Throws InvariantBroken. */
  checkFinal(stepper: Stepper): void;
};

/** Plain clients leave such keys out of what they scan, since their history has no word of them. */
export const SIDE_PREFIX = 'side_';
export const STRONG_PREFIX = `${SIDE_PREFIX}strong`;
