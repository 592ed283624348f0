/**
 * Changes the expiry of a key of any type. A plain value gets its expiry from the put that writes
 * it.
 */
import { CoterieError } from '../../core/base/errors.ts';
import type { Key } from '../../core/base/ids.ts';
import { checkedCommands, expiring, succeeded } from '../calls/commands.ts';
import { checkExpireOptions } from '../calls/option-checks.ts';
import type { ExpireOptions, GetOptions } from '../calls/options.ts';
import type { Values } from '../calls/values.ts';
import type { Internals } from './internals.ts';
import { sendCommands } from './operate.ts';

/** Returns what `get` reads of a key, or undefined for a counter or a collection. */
export const plainValuesOf = async (
  get: (options: Pick<GetOptions, 'typed'>) => Promise<Values>,
): Promise<Values | undefined> => {
  try {
    // An untyped get refuses a collection without fetching it, but shows a counter as text.
    await get({});
    const read = await get({ typed: true });
    return read.content === undefined ? read : undefined;
  } catch (error) {
    if ((error as CoterieError).code === 'WRONG_TYPE') return undefined;
    throw error;
  }
};

/**
 * Resolves to whether the key existed. PEXPIRE would drop all siblings but the newest, even if one
 * was written after the read here. So a plain value is put again instead, which replaces only what
 * was read.
 */
export const expire = (
  { executor, reader, writer }: Internals,
  key: Key,
  ttlMs: number,
  options: ExpireOptions,
): Promise<boolean> => {
  checkExpireOptions(options);
  const commands = checkedCommands(expiring(ttlMs, true));
  return executor.whole(options, async (timed) => {
    const read = await plainValuesOf((how) =>
      reader.readFirst(key, { ...timed, ...how }, 'one-owner'),
    );
    if (read === undefined) {
      const operation = { key, commands, stopsAtError: true };
      const { results } = await sendCommands(executor, operation, timed, 'write');
      return succeeded(results[0]!) === 1n;
    }
    const { state, values, context } = read;
    if (state !== 'found') return false;
    if (values.length > 1) {
      const message =
        `this key has ${values.length} values, and expire would drop all but one: ` +
        'get them, and set the one to keep with a lifetime';
      throw new CoterieError('TOO_MANY_SIBLINGS', message, { siblings: values.length });
    }
    await writer.write(key, values[0]!, { ...timed, context, ifContext: true, ttlMs });
    return true;
  });
};
