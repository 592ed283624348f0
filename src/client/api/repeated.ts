import type { CoterieError } from '../../core/base/errors.ts';
import { endedBy } from '../transport/events.ts';
import type { Executor } from './executor.ts';
import { pause } from './pause.ts';

/** What `ask` returns, with pauses of `everyMs`, until the client is closed or `signal` aborts. */
export const repeated = <T>(
  ask: (signal: AbortSignal) => Promise<T>,
  { clock, events }: Pick<Executor, 'clock' | 'events'>,
  everyMs: number,
  signal: AbortSignal | undefined,
): AsyncGenerator<T, void, void> => {
  const over = new AbortController();
  const end = (): void => over.abort();
  const statuses = (async function* () {
    const off = events.on(({ type }) => type === 'closed' && end());
    signal?.addEventListener('abort', end, { once: true });
    if (signal?.aborted === true) end();
    try {
      while (!over.signal.aborted) {
        yield await ask(over.signal);
        await pause(clock, everyMs, over.signal);
      }
    } catch (error) {
      // It ended while a node was being asked.
      if ((error as Partial<CoterieError>).code !== 'CANCELLED') throw error;
    } finally {
      off();
      signal?.removeEventListener('abort', end);
    }
  })();
  return endedBy(statuses, end);
};
