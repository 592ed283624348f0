/** The waits of a soak, which all end early when the run does. */
import { setTimeout as sleep } from 'node:timers/promises';
import { exponential } from '../support/random.ts';
import type { Chance } from '../support/random.ts';

export const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  sleep(Math.max(0, ms), undefined, { signal }).catch(() => undefined);

/** Starts `task` at random times until `signal` aborts, and then waits for the running ones. */
export const atRate = async (
  perSecond: number,
  { chance, signal }: { readonly chance: Chance; readonly signal: AbortSignal },
  task: (index: number) => Promise<unknown>,
): Promise<void> => {
  const running = new Set<Promise<unknown>>();
  let dueMs = performance.now();
  for (let index = 0; !signal.aborted; index++) {
    const started = task(index);
    running.add(started);
    // A task that has thrown stays in the set, so that its error reaches the caller.
    started.then(
      () => running.delete(started),
      () => undefined,
    );
    dueMs += (1000 * exponential(chance)) / perSecond;
    if (dueMs > performance.now()) await pause(dueMs - performance.now(), signal);
  }
  await Promise.all(running);
};
