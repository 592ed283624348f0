import type { Clock } from '../../ports/clock.ts';

/**
 * Resolves after `pauseMs`, or as soon as `signal` is aborted. It can also be ended by calling what
 * it adds to `ends`.
 */
export const pause = (
  clock: Clock,
  pauseMs: number,
  signal?: AbortSignal,
  ends?: Set<() => void>,
): Promise<void> =>
  new Promise((resolve) => {
    const end = (): void => {
      clock.clearTimeout(timer);
      ends?.delete(end);
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = clock.setTimeout(end, pauseMs);
    ends?.add(end);
    signal?.addEventListener('abort', end);
    if (signal?.aborted === true) end();
  });
