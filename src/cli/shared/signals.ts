/** How commands end on Ctrl-C and SIGTERM. */
import { constants } from 'node:os';
import { CoterieError } from '../../core/base/errors.ts';
import { note } from './terminal.ts';

const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const;
/** Under `npm run`, one Ctrl-C arrives twice: from the terminal, and passed on by npm. */
const SAME_SIGNAL_MS = 500;

type Handler = (name: NodeJS.Signals) => void;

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
 * Calls `first` at the first SIGINT or SIGTERM, and `again` at each later one, which by default ends
 * the process. Signals within half a second count as one. Returns what removes the handlers.
 */
export const onStopSignals = (first: Handler, again?: Handler): (() => void) => {
  let next: Handler | undefined = first;
  const release = (): void => {
    for (const name of STOP_SIGNALS) process.off(name, hear);
  };
  const raise: Handler = (name) => {
    release();
    process.kill(process.pid, name);
  };
  const hear: Handler = (name) => {
    const handler = next;
    if (handler === undefined) return;
    next = undefined;
    // A busy process runs the timer before it reads a duplicate, and the immediate after that.
    setTimeout(() => setImmediate(() => (next = again ?? raise)), SAME_SIGNAL_MS).unref();
    handler(name);
  };
  for (const name of STOP_SIGNALS) process.on(name, hear);
  return release;
};

/**
 * Runs a task that must not leave a key half written. The first signal aborts `stop` with a
 * CoterieError, with which this rejects once the task has ended. The second ends the process.
 */
export const finishingKeys = async <T>(task: (stop: AbortSignal) => Promise<T>): Promise<T> => {
  const stopper = new AbortController();
  const release = onStopSignals((name) => {
    note('finishing the keys in flight; a second signal quits at once');
    stopper.abort(new CoterieError('CANCELLED', `stopped by ${name}`, { outcome: 'unknown' }));
  });
  // After a signal the handlers stay, since its duplicate may still come.
  const result = await task(stopper.signal).finally(() => stopper.signal.aborted || release());
  stopper.signal.throwIfAborted();
  return result;
};
