/** Keeps a bug in code that only observes a node from failing its requests, or ending it. */
import type { Trace } from '../../../ports/trace.ts';

/** Returns the result of `observe`, or undefined if it throws. */
export type ObserverGuard = <T>(observe: () => T) => T | undefined;

/** Logs only the first exception of `observer`, since it may throw for every request. */
export const observerGuard = (trace: Trace, observer: string): ObserverGuard => {
  let hasFailed = false;
  return (observe) => {
    try {
      return observe();
    } catch (error) {
      if (hasFailed) return undefined;
      hasFailed = true;
      const facts = { observer, error: String(error), stack: (error as Error | undefined)?.stack };
      trace.log('error', 'observer.failed', facts);
      return undefined;
    }
  };
};

/** Lets exceptions through, so that a simulated run fails by them. */
export const unguarded: ObserverGuard = (observe) => observe();

/**
 * Lets `observe` run `work` within its own code. The work runs once even if the observer throws
 * before it, and an exception of the work itself reaches the caller.
 */
export const runObserved = <T>(
  guard: ObserverGuard,
  observe: (work: () => void) => void,
  work: () => T,
): T => {
  let outcome: { readonly result: T } | { readonly error: unknown } | undefined;
  guard(() =>
    observe(() => {
      try {
        outcome = { result: work() };
      } catch (error) {
        outcome = { error };
      }
    }),
  );
  if (outcome === undefined) return work();
  if ('error' in outcome) throw outcome.error;
  return outcome.result;
};
