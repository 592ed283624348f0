/**
 * A lock on a strong key. The key holds a random name for the holder, and expires by the nodes'
 * clocks. The fencing token is the key's version at acquisition. A renewal changes that version, so
 * it appends the token to the name, where the inspector can show it.
 *
 *   waiting ──the key is absent, and our write wins──▶ held ──release()──▶ released
 *                                            renewing ◀─┘ └─ another value, or no renewal in time ─▶ lost
 *
 * The holder trusts a write for three quarters of `ttlMs` from before it was sent. The last
 * quarter is the margin for the error of the nodes' clocks.
 */
/// <reference lib="esnext.disposable" preserve="true" />
import { CoterieError } from '../../core/base/errors.ts';
import { byteString, bytesOfString, hexOf } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import { SIGNED_TIMEOUT_MS_MAX } from '../../wire/client-messages.ts';
import { checkLeaseOptions } from '../calls/option-checks.ts';
import type { LeaseOptions, OperationOptions } from '../calls/options.ts';
import { jitteredMs } from '../transport/operation.ts';
import { markedAs } from './call-gate.ts';
import type { Internals } from './internals.ts';
import { LeaseQueue, WAIT_BACKOFF } from './lease-queue.ts';
import { pause } from './pause.ts';
import { isConflict } from './requests.ts';
import { mayPass } from './watch-loop.ts';
import { inMs } from '../datatypes/temporal.ts';

export type Lease = {
  /** A fencing token: it is greater than that of every earlier holder of this key. */
  readonly token: number;
  /** Aborts when the lease may be lost or is released. Its reason is a CoterieError. */
  readonly signal: AbortSignal;
  /** Frees the lock. Never rejects: false means that it was lost already, or is left to expire. */
  release(): Promise<boolean>;
  [Symbol.asyncDispose](): Promise<void>;
};

/** The fractions of `ttlMs` after which a write is renewed, and after which it is not trusted. */
const RENEWED_AFTER = 1 / 4;
const TRUSTED_FOR = 3 / 4;
/** A waiter gives up after this many grants that came too late, or it would block all others. */
const LATE_GRANTS_MAX = 3;
/** Timers stop while a machine sleeps, so a holder looks at its clocks this often. */
const CHECK_EVERY_MS = 250;

/** An applied write of the holder, and how long ago it was sent. */
type Written = { readonly version: number; ageMs(): number };

/**
 * Starts a stopwatch that reads whichever clock has advanced more. The monotonic clock stops while
 * a machine sleeps, and the wall clock may be set back.
 */
const startStopwatch = (clock: Clock): (() => number) => {
  const [monotonicMs, wallMs] = [clock.monotonicMs(), clock.wallMs()];
  return () => Math.max(clock.monotonicMs() - monotonicMs, clock.wallMs() - wallMs);
};

/** Writes nothing, and resolves to undefined, if this holder has no right to write the key. */
type Write = (
  step: 'acquire' | 'renew' | 'release',
  options: OperationOptions,
) => Promise<Written | undefined>;

/** Waits for the lock. Rejects with CoterieError. */
export const acquireLease = async (
  internals: Internals,
  key: Key,
  options: LeaseOptions,
): Promise<Lease> => {
  const ttlMs = inMs(options?.ttlMs);
  // A missing `ttlMs` is passed as null, since the check skips undefined options.
  checkLeaseOptions({ ...options, ttlMs: ttlMs ?? null });
  const { timeoutMs = Infinity, signal, traceparent } = options;
  const { executor, leaseQueues } = internals;
  const { clock, random } = executor;
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  const write = writeOfNewHolder(internals, key, ttlMs);
  // `timed` also lets any number of waiters listen to one signal.
  const waiter = { ...executor.timed({ signal }), deadlineMs };
  const queue = leaseQueues.get(key) ?? new LeaseQueue(executor, key);
  leaseQueues.set(key, queue);
  queue.join(waiter);
  let lateGrants = 0;
  try {
    if (queue.size > 1 && timeoutMs > 0) await queue.untilTurn(waiter);
    for (let attempt = 1; ; attempt++) {
      try {
        const written = await write('acquire', markedAs('background', { signal, traceparent }));
        const nowMs = clock.monotonicMs();
        if (written !== undefined) {
          if (written.ageMs() < ttlMs * TRUSTED_FOR) return hold(internals, write, written, ttlMs);
          lateGrants += 1;
          throw new CoterieError(
            'TIMEOUT',
            'acquiring the lease used up its ttlMs. Try a longer ttlMs.',
          );
        }
        if (nowMs >= deadlineMs) {
          throw new CoterieError('TIMEOUT', 'the lease has another holder', {
            outcome: 'refused',
            held: true,
          });
        }
        await queue.untilTurn(waiter);
      } catch (error) {
        if (!(error instanceof CoterieError)) throw error;
        if (error.details['strong'] || !(mayTryAgain(error) || signal?.aborted))
          queue.wakeBehind(waiter);
        const leftMs = deadlineMs - clock.monotonicMs();
        const isOver = leftMs <= 0 || lateGrants >= LATE_GRANTS_MAX;
        if (isOver || !mayTryAgain(error)) throw error;
        // A lost majority may never return, so only a wait with a deadline keeps retrying.
        if (error.details['strong'] && timeoutMs === Infinity) throw error;
        executor.events.emit({ type: 'retrying', attempt, code: error.code });
        await pause(clock, Math.min(jitteredMs(random, attempt), leftMs), signal);
      }
    }
  } finally {
    queue.leave(waiter);
    if (queue.size === 0) leaseQueues.delete(key);
  }
};

/** Each attempt reads first, so it also resolves a write that was too old to be retried. */
const mayTryAgain = (error: CoterieError): boolean =>
  error.code === 'RETRY_TOO_OLD' || (error.code !== 'CANCELLED' && mayPass(error));

/** Each write reads first, since an earlier one of unknown outcome may have changed the version. */
const writeOfNewHolder = (
  { executor, reader, writer, leaseQueues }: Internals,
  key: Key,
  ttlMs: number,
): Write => {
  const name = `lease ${hexOf(executor.random.bytes(16))}`;
  let renewal = name;
  return (step, options) =>
    executor.whole({ ...options, scope: 'site' as const }, async (timed) => {
      for (;;) {
        const { version, values, context } = await reader.readFirst(key, timed);
        if (version === undefined) {
          throw new CoterieError(
            'BAD_ARGUMENT',
            'a lease needs a strong key: see `coterie strong add`',
          );
        }
        if (values[0] ? !byteString(values[0]).startsWith(name) : step !== 'acquire')
          return undefined;
        const ageMs = startStopwatch(executor.clock);
        const value =
          step === 'release' ? 'tombstone' : bytesOfString(step === 'renew' ? renewal : name);
        try {
          // The signal is not passed, since a cancelled write could leave the lock taken with no
          // holder.
          const applied = await writer.write(key, value, {
            ...timed,
            signal: undefined,
            context,
            ttlMs,
          });
          if (step === 'acquire') renewal = `${name} ${applied.version}`;
          // The queue's watch may lag.
          if (step === 'release') leaseQueues.get(key)?.freed();
          return { version: applied.version!, ageMs };
        } catch (error) {
          if (!isConflict(error)) throw error;
        }
      }
    });
};

/** Renews the lease until it is released or may be lost. */
const hold = ({ executor }: Internals, write: Write, first: Written, ttlMs: number): Lease => {
  const { clock, random } = executor;
  const controller = new AbortController();
  const { signal } = controller;
  let last = first;
  let released: Promise<boolean> | undefined;
  const end = (code: CoterieError['code'], message: string, details = {}): void => {
    clock.clearTimeout(timer);
    stopListening();
    controller.abort(new CoterieError(code, message, details));
  };
  const closed = (): void => end('CANCELLED', 'the client was closed');
  const stopListening = executor.onClose(closed);
  /** The time until the last write is `share` of `ttlMs` old. */
  const msUntil = (share: number): number => Math.floor(ttlMs * share - last.ageMs());
  const endIfLate = (): void => {
    const lateMs = -msUntil(TRUSTED_FOR);
    if (lateMs < 0 || signal.aborted) return;
    end('TIMEOUT', 'the lease was not renewed in time', { lateMs });
  };
  const keepChecking = (): void => {
    endIfLate();
    if (signal.aborted) return;
    timer = clock.setTimeout(keepChecking, Math.min(msUntil(TRUSTED_FOR), CHECK_EVERY_MS));
  };
  const renew = async (): Promise<void> => {
    // This timeout leaves time to skip a silent node and try another.
    const timeoutMs = Math.min(Math.ceil(ttlMs / 2), SIGNED_TIMEOUT_MS_MAX);
    while (!signal.aborted) {
      const dueMs = msUntil(RENEWED_AFTER);
      if (dueMs > 0) {
        await pause(clock, Math.min(dueMs, CHECK_EVERY_MS), signal);
        continue;
      }
      try {
        const written = await write('renew', markedAs('background', { timeoutMs, signal }));
        if (written === undefined) end('CONDITION_NOT_MET', 'the lease was lost');
        else last = written;
      } catch {
        await pause(clock, jitteredMs(random, WAIT_BACKOFF), signal);
      }
    }
  };
  const release = (): Promise<boolean> => {
    end('CANCELLED', 'the lease was released');
    return (released ??= write('release', {}).then(Boolean, () => false));
  };
  let timer = clock.setTimeout(keepChecking, 0);
  void renew();
  if (!executor.isOpen) closed();
  return {
    token: first.version,
    // After a sleep, the holder's code may run before the next check.
    get signal() {
      endIfLate();
      return signal;
    },
    release,
    [Symbol.asyncDispose]: async () => void (await release()),
  };
};
