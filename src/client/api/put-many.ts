/** The result of `putMany`, which a program may iterate over or await. */
import { CoterieError } from '../../core/base/errors.ts';
import type { Applied } from '../calls/options.ts';
import { withCallerStack } from './executor.ts';
import type { Executor, Timed } from './executor.ts';
import { runMany } from './many.ts';
import type { ManyPlan, PutOne } from './many.ts';

type Stored = { readonly index: number; readonly applied: Applied };
type Failure = { readonly index: number; readonly error: CoterieError };

/** Has the code of the first failure. Every entry that is not listed was stored. */
export type PutManyError = CoterieError & { readonly failures: readonly Failure[] };

/** Awaited, it resolves to the results in the order of the entries, or rejects with a `PutManyError`. */
export type PutManyResults = AsyncIterableIterator<PutOne> &
  Pick<Promise<Stored[]>, 'then' | 'catch' | 'finally'>;

const storedOrThrow = (all: readonly PutOne[]): Stored[] => {
  const failures = all.filter((one) => one.error !== undefined);
  if (failures.length === 0) return all as Stored[];
  const { code, message, cause } = failures[0]!.error;
  const isRefused = all.every(({ error }) => error?.outcome === 'refused');
  const error = new CoterieError(
    code,
    `${failures.length} of ${all.length} puts failed. The first error: ${message}`,
    { outcome: isRefused ? 'refused' : 'unknown' },
    cause,
  );
  throw Object.assign(withCallerStack(error), { failures });
};

/** `unseen` is called with the number of failures if nobody has iterated or awaited by the end. */
export const putMany = (
  plan: ManyPlan<PutOne>,
  executor: Executor,
  timed: Timed,
  unseen: (failures: number) => void,
): PutManyResults => {
  const { promise: ended, resolve } = Promise.withResolvers<readonly PutOne[]>();
  let isAwaited = false;
  const results = runMany(plan, executor, timed, (all, isRead) => {
    const failures = all.filter(({ error }) => error).length;
    if (failures > 0 && !isRead && !isAwaited) unseen(failures);
    resolve(all);
  });
  // A program that only iterates must not get an unhandled rejection.
  const awaited = (): Promise<Stored[]> => {
    isAwaited = true;
    return ended.then(storedOrThrow);
  };
  const methods: Omit<PutManyResults, keyof AsyncIterableIterator<PutOne>> = {
    // oxlint-disable-next-line unicorn/no-thenable
    then: (stored, failed) => awaited().then(stored, failed),
    catch: (failed) => awaited().catch(failed),
    finally: (task) => awaited().finally(task),
  };
  return Object.assign(results, methods);
};
