/**
 * Measures the time that a new node has had to reach its peers (RULES P2). The clock stops while the
 * node lacks membership changes, and so cannot know all its peers.
 */
import { knob } from '../../../core/base/knobs.ts';
import type { ClusterMap } from '../../cluster/membership/cluster-map.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';

export type SettlingClockDependencies = Pick<NodeBasics, 'clock' | 'config'> & {
  readonly map: Pick<ClusterMap, 'isBehind'>;
};

/** The changes may never take effect: the only peer that had them is dead, or the disk is full. */
const BEHIND_MS_MAX = knob('settlingClock.behindMs', 10_000, [500]);

export class SettlingClock {
  readonly #dependencies: SettlingClockDependencies;
  #readAtMs: number;
  #nowMs = 0;
  #behindMs = 0;

  constructor(dependencies: SettlingClockDependencies) {
    this.#dependencies = dependencies;
    this.#readAtMs = dependencies.clock.monotonicMs();
  }

  /** Call at least once in `detectorTickMs`. A longer gap is a pause, and counts as one tick. */
  nowMs(): number {
    const { clock, config, map } = this.#dependencies;
    const readAtMs = clock.monotonicMs();
    const stepMs = Math.min(readAtMs - this.#readAtMs, config.detectorTickMs);
    this.#readAtMs = readAtMs;
    this.#behindMs = map.isBehind ? this.#behindMs + stepMs : 0;
    if (!map.isBehind || this.#behindMs > BEHIND_MS_MAX.value) this.#nowMs += stepMs;
    return this.#nowMs;
  }
}
