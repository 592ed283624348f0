/** Tracks what one subject, or all subjects of an issuer, use of this node. */
import type { Limits } from '../../../core/access/issuers.ts';
import type { Budget } from '../../../core/base/deadline.ts';
import { Rate } from '../../../core/load/rate.ts';

const LIMIT_OF = {
  frames: 'framesPerSecond',
  bytesIn: 'bytesPerSecond',
  'requests.bytesOut': 'bytesPerSecond',
  'requests.steps': 'stepsPerSecond',
  'pushes.bytesOut': 'bytesPerSecond',
  'pushes.steps': 'stepsPerSecond',
} as const;

export type Traffic = keyof typeof LIMIT_OF;

export class Usage {
  /** A reload of the tokens file changes the limits. */
  limits: Limits;
  connections = 0;
  watches = 0;
  /** A request counts while the node works on it, even after a cancel or a disconnect. */
  requests = 0;
  readonly #rates: Partial<Record<Traffic, Rate>> = {};

  constructor(limits: Limits) {
    this.limits = limits;
  }

  /** Counts `amount`, and returns the debt as `Rate.spend` does. `nowMs` is monotonic time. */
  spend(traffic: Traffic, amount: number, nowMs: number): number {
    const perSecond = this.limits[LIMIT_OF[traffic]];
    return (this.#rates[traffic] ??= new Rate(perSecond, nowMs)).spend(perSecond, nowMs, amount);
  }

  /** Returns the time until `budget` is within its limits, ignoring the last `bytesIn` received. */
  debtMs(budget: Budget, nowMs: number, bytesIn = 0): number {
    const debtOf = (traffic: Traffic): number => this.spend(traffic, 0, nowMs);
    const servedMs = Math.max(debtOf(`${budget}.bytesOut`), debtOf(`${budget}.steps`));
    if (budget === 'pushes') return servedMs;
    const leftOutMs = (1000 * bytesIn) / this.limits.bytesPerSecond;
    return Math.max(debtOf('frames'), debtOf('bytesIn') - leftOutMs, servedMs);
  }
}
