/** Declares all that a handle needs of a client. */
import type { Key } from '../../core/base/ids.ts';
import type { CommandInput, Operated } from '../calls/commands.ts';
import type { OperateOptions, SiteReadOptions } from '../calls/options.ts';
import type { Values } from '../calls/values.ts';
import type { Traced } from '../transport/tracing.ts';

export type KeyAccess = {
  readonly traced: Traced;
  /** Applies the commands as one operation. `isRead` says that they change nothing. */
  operate(
    key: Key,
    commands: readonly CommandInput[],
    options: OperateOptions,
    isRead: boolean,
  ): Promise<Operated>;
  /** Yields what `show` makes of the key's present state, and then of newer ones. */
  watch<Shown>(
    key: Key,
    options: SiteReadOptions,
    show: (state: Values) => Shown,
  ): AsyncGenerator<Shown, void, void>;
};
