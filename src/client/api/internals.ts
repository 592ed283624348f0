/** The parts of a client on which leases and the stores of Keyv and express-session are built. */
import type { Key } from '../../core/base/ids.ts';
import type { Executor } from './executor.ts';
import type { LeaseQueue } from './lease-queue.ts';
import type { Reader } from './reader.ts';
import type { Setter } from './setter.ts';
import type { Updater } from './updater.ts';
import type { Writer } from './writer.ts';

/** The property of a client that holds them. It is no part of the public API. */
export const INTERNALS: unique symbol = Symbol.for('coterie.internals');

export type Internals = {
  readonly executor: Executor;
  readonly reader: Reader;
  readonly writer: Writer;
  readonly setter: Setter;
  readonly updater: Updater;
  readonly leaseQueues: Map<Key, LeaseQueue>;
  /** Near caches are bypassed if this client's reads promise more than a watch does. */
  readonly caching: { readonly isBypassed: boolean; readonly keysMax: number | undefined };
};
