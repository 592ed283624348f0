/** Rate limits for log lines that may come without end. */
import { Rate } from '../../../core/load/rate.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Trace, TraceFacts } from '../../../ports/trace.ts';

/**
 * A function that calls `say` at most `perSecond` times a second, and tells it how many calls were left
 * out since: `unsaid`. A caller whose line stands for earlier ones that it left out passes their number.
 */
export const rateLimited = (
  perSecond: number,
  clock: Pick<Clock, 'monotonicMs'>,
): ((say: (unsaid: TraceFacts) => void, earlier?: number) => void) => {
  const rate = new Rate(perSecond, clock.monotonicMs());
  let unsaid = 0;
  return (say, earlier = 0) => {
    unsaid += earlier;
    if (rate.take(perSecond, clock.monotonicMs()) > 0) {
      unsaid += 1;
      return;
    }
    say(unsaid === 0 ? {} : { unsaid });
    unsaid = 0;
  };
};

/** Of each event: enough for the start of a large cluster, too few to fill a disk. */
const LINES_PER_MINUTE = 100;

/**
 * `inner` with a limit for each event, since others can write to the log at will, by dialling in a loop,
 * say. Lines at level debug are never left out.
 */
export const rateLimitedTrace = (inner: Trace, clock: Pick<Clock, 'monotonicMs'>): Trace => {
  const minutes = { monotonicMs: () => clock.monotonicMs() / 60 };
  const events = new Map<string, ReturnType<typeof rateLimited>>();
  return {
    log: (level, event, facts) => {
      if (level === 'debug') return inner.log(level, event, facts);
      const limited = events.get(event) ?? rateLimited(LINES_PER_MINUTE, minutes);
      events.set(event, limited);
      limited(
        (unsaid) => inner.log(level, event, { ...facts, ...unsaid }),
        Number(facts?.['unsaid'] ?? 0),
      );
    },
  };
};
