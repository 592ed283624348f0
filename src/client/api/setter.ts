/**
 * Overwrites keys by the typed SET. The client chooses the stamp of the string, so it can repeat the
 * request at any node (RULES T7).
 */
import type { Key } from '../../core/base/ids.ts';
import type { Executor } from './executor.ts';
import { expiring } from './handles.ts';
import { checkedCommands, sendCommands, succeeded } from './operate.ts';
import { checkSetOptions } from './option-checks.ts';
import type { SetOptions } from './options.ts';
import { isConflict } from './requests.ts';

/** `isReplaced` tells whether this client's next set of the key was applied. */
type OpenSet = { isReplaced?: Promise<boolean> };

export class Setter {
  readonly #executor: Executor;
  /** The last set of each key, while it is under way. */
  readonly #open = new Map<Key, OpenSet>();

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  set(key: Key, value: Uint8Array, options: SetOptions): Promise<void> {
    checkSetOptions(options);
    const { ttlMs = Infinity } = options;
    const expiry = options.ttlMs === undefined ? [] : expiring(ttlMs, true);
    const commands = checkedCommands(
      ttlMs === Infinity ? [['set', value], ...expiry] : [['set', value, 'px', ttlMs]],
    );
    const operation = { key, commands, stopsAtError: true };
    const executor = this.#executor;
    const open: OpenSet = {};
    const done = executor.whole(options, async (timed) => {
      try {
        succeeded((await sendCommands(executor, operation, timed, 'stamped')).results[0]!);
      } catch (error) {
        if (!isConflict(error)) throw error;
        // The node dates this sending after all that it finds, so it would undo the next set.
        if (await open.isReplaced) return;
        succeeded((await sendCommands(executor, operation, timed, 'write')).results[0]!);
      }
    });
    const before = this.#open.get(key);
    if (before) {
      before.isReplaced = done.then(
        () => true,
        () => open.isReplaced ?? false,
      );
    }
    this.#open.set(key, open);
    return done.finally(() => this.#open.get(key) === open && this.#open.delete(key));
  }
}
