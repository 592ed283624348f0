/** Writes a value from the page, and keeps the expiry that its key has now. */
import type { Client, KeyInput } from '../../client/api/client.ts';
import { keyOf } from '../../client/calls/inputs.ts';
import { INTERNALS } from '../../client/api/internals.ts';
import { keepingExpiryOf } from '../../client/api/requests.ts';
import { TIMEOUT_MS } from './query.ts';

type Replacement = {
  readonly value: Uint8Array;
  /** The context covers what the page has read. Siblings that were written since then stay. */
  readonly context: Uint8Array;
  /** This says whether the key had an expiry when the edit began. */
  readonly hadExpiry?: boolean | undefined;
};

export const replaceValue = (
  client: Client,
  key: KeyInput,
  { value, context, hadExpiry }: Replacement,
): Promise<unknown> => {
  const { executor, reader, writer } = client[INTERNALS];
  const name = keyOf(key);
  return executor.whole({ timeoutMs: TIMEOUT_MS }, async (timed) => {
    const read = await reader.readFirst(name, timed, 'no-owner');
    // The put would bring the key back without an expiry.
    if (hadExpiry === true && read.state !== 'found') {
      throw new Error('the key has expired or was deleted; to create it again, add a new value');
    }
    return writer.write(name, value, { ...timed, ...keepingExpiryOf(read), context });
  });
};
