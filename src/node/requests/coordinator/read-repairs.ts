/**
 * Limits and counts read repairs (paper § 5), the writes that bring an owner up to date after a
 * read found it behind. Above the rate they are left to anti-entropy or the next read: a burst of
 * reads must not become a storm of writes.
 */
import { Rate } from '../../../core/load/rate.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Config } from '../../runtime/config/config.ts';
import type { ReadRepairReport } from '../../runtime/telemetry/status.ts';

export class ReadRepairs {
  readonly #clock: Clock;
  readonly #config: Pick<Config, 'readRepairsPerSecondMax'>;
  readonly #rate: Rate;
  #sent = 0;
  #skipped = 0;

  constructor(clock: Clock, config: Pick<Config, 'readRepairsPerSecondMax'>) {
    this.#clock = clock;
    this.#config = config;
    this.#rate = new Rate(config.readRepairsPerSecondMax, clock.monotonicMs());
  }

  /** Whether one more repair may be sent now; if so, counts it. */
  take(): boolean {
    const waitMs = this.#rate.take(this.#config.readRepairsPerSecondMax, this.#clock.monotonicMs());
    if (waitMs === 0) this.#sent += 1;
    else this.#skipped += 1;
    return waitMs === 0;
  }

  report(): ReadRepairReport {
    return { sent: this.#sent, skipped: this.#skipped };
  }
}
