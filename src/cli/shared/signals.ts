/** How commands end on Ctrl-C and SIGTERM. */
import { constants } from 'node:os';
import { CoterieError } from '../../core/base/errors.ts';
import { note } from './terminal.ts';

const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/**
 * The kernel ends process 1 of a container by no such signal, so it exits by itself, with the code
 * that a shell would show. Call this before any command adds a handler, which then takes its place.
 */
export const exitOnSignalsAsProcess1 = (): void => {
  if (process.pid !== 1) return;
  for (const name of STOP_SIGNALS) {
    process.on(name, () => {
      if (process.listenerCount(name) === 1) process.exit(128 + constants.signals[name]);
    });
  }
};

/**
 * Runs a task that must not leave a key half written. The first signal aborts `stop` with a
 * CoterieError, with which this rejects once the task has ended. The second ends the process.
 */
export const finishingKeys = async <T>(task: (stop: AbortSignal) => Promise<T>): Promise<T> => {
  const stopper = new AbortController();
  const release = (): void => {
    for (const name of STOP_SIGNALS) process.off(name, stop);
  };
  const stop = (name: NodeJS.Signals): void => {
    release();
    note('finishing the keys that are begun; a second signal quits at once');
    stopper.abort(new CoterieError('CANCELLED', `stopped by ${name}`, { outcome: 'unknown' }));
  };
  for (const name of STOP_SIGNALS) process.on(name, stop);
  const result = await task(stopper.signal).finally(release);
  stopper.signal.throwIfAborted();
  return result;
};
