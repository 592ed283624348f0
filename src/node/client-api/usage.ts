/** What one subject, or all subjects of an issuer, use of this node. */
import type { Limits } from '../../core/access/issuers.ts';
import { Rate } from '../../core/load/rate.ts';

export type Traffic = 'frames' | 'bytesIn' | 'bytesOut';

const LIMIT_OF = {
  frames: 'framesPerSecond',
  bytesIn: 'bytesPerSecond',
  bytesOut: 'bytesPerSecond',
} as const;

export class Usage {
  /** A reload of the tokens file changes them. */
  limits: Limits;
  connections = 0;
  watches = 0;
  /** Those that the node works on, even if they were cancelled or their connection has closed. */
  requests = 0;
  readonly #rates: Readonly<Record<Traffic, Rate>>;

  /** `nowMs` is monotonic, here and below. */
  constructor(limits: Limits, nowMs: number) {
    this.limits = limits;
    this.#rates = {
      frames: new Rate(limits.framesPerSecond, nowMs),
      bytesIn: new Rate(limits.bytesPerSecond, nowMs),
      bytesOut: new Rate(limits.bytesPerSecond, nowMs),
    };
  }

  /** Counts `amount`, and returns the debt as `Rate.spend` does. */
  spend(traffic: Traffic, amount: number, nowMs: number): number {
    return this.#rates[traffic].spend(this.limits[LIMIT_OF[traffic]], nowMs, amount);
  }

  /** The ms until all traffic is within its limit again, but for the last `bytesIn`. */
  debtMs(nowMs: number, bytesIn = 0): number {
    const debtOf = (traffic: Traffic): number => this.spend(traffic, 0, nowMs);
    const leftOutMs = (1000 * bytesIn) / this.limits.bytesPerSecond;
    return Math.max(debtOf('frames'), debtOf('bytesIn') - leftOutMs, debtOf('bytesOut'));
  }
}
