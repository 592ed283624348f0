/**
 * Overwrites keys by the typed SET. The client chooses the stamp of the string, so it can repeat the
 * request at any node (RULES T7).
 */
import type { Key } from '../../core/base/ids.ts';
import { setting, succeeded } from '../calls/commands.ts';
import { checkSetOptions } from '../calls/option-checks.ts';
import type { SetOptions } from '../calls/options.ts';
import type { Executor } from './executor.ts';
import { sendCommands } from './operate.ts';
import { isConflict } from './requests.ts';

/** If a later set of the key by this client was applied, `replacedWith` gives the quorums of that one. */
type OpenSet = { replacedWith?: Promise<string | undefined> };
type Send = (kind: 'stamped' | 'write') => Promise<void>;
type Waiting = (() => void)[];

export class Setter {
  readonly #executor: Executor;
  /** The last set of each key, while it is under way. */
  readonly #open = new Map<Key, OpenSet>();
  /**
   * New sets of a key wait for one whose stamp was refused. Otherwise each of a steady stream would
   * leave the write to the next, and none would be written.
   */
  readonly #waiting = new Map<Key, Waiting>();

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  set(key: Key, value: Uint8Array, options: SetOptions): Promise<void> {
    checkSetOptions(options);
    const { ttlMs, w, dw, scope } = options;
    const operation = { key, commands: setting(value, ttlMs), stopsAtError: true };
    return this.#executor.whole(
      options,
      (timed) =>
        new Promise((resolve) => {
          const send: Send = async (kind) =>
            void succeeded(
              (await sendCommands(this.#executor, operation, timed, kind)).results[0]!,
            );
          const begin = (): void => resolve(this.#begin(key, [w, dw, scope].join(), send));
          const waiting = this.#waiting.get(key);
          if (waiting) waiting.push(begin);
          else begin();
        }),
    );
  }

  #begin(key: Key, quorums: string, send: Send): Promise<void> {
    const open: OpenSet = {};
    const done = send('stamped').catch(async (error: unknown) => {
      if (!isConflict(error)) throw error;
      const waiting: Waiting | undefined = this.#waiting.has(key) ? undefined : [];
      if (waiting) this.#waiting.set(key, waiting);
      try {
        // The node dates this sending after all that it finds, so it would undo the next set.
        const reached = await open.replacedWith;
        if (reached === undefined) await send('write');
        else if (reached !== quorums) throw error;
      } finally {
        if (waiting) this.#waiting.delete(key);
        waiting?.forEach((begin) => begin());
      }
    });
    const before = this.#open.get(key);
    if (before) {
      before.replacedWith = done.then(
        () => quorums,
        () => open.replacedWith,
      );
    }
    this.#open.set(key, open);
    return done.finally(() => this.#open.get(key) === open && this.#open.delete(key));
  }
}
