/** Writes a value from the page. An edit keeps the key's expiry, and a kept sibling its own. */
import type { Client, KeyInput } from '../../client/api/client.ts';
import { keyOf } from '../../client/calls/inputs.ts';
import { INTERNALS } from '../../client/api/internals.ts';
import { keepingExpiryOf } from '../../client/api/requests.ts';
import { sameBytes } from '../../core/base/bytes.ts';
import { isBytes } from '../../core/base/realms.ts';
import { lastExpiryOf, liveSiblings } from '../../core/record/record.ts';
import type { Node } from '../../node/node.ts';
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

/** A client learns only when the last sibling expires, so this reads the record itself. */
export const keepSibling = async (
  client: Client,
  node: Pick<Node, 'readRecord'>,
  key: KeyInput,
  { value, context }: Replacement,
): Promise<unknown> => {
  const { executor, writer } = client[INTERNALS];
  const name = keyOf(key);
  const read = await node.readRecord(name, TIMEOUT_MS);
  if (read.type === 'failed') throw new Error(read.message);
  const live = liveSiblings(read.record);
  const equal = live.filter((each) => isBytes(each.value) && sameBytes(each.value, value));
  // The string that a command wrote lies within the typed siblings.
  const kept = equal.length > 0 ? equal : live.filter(({ isTyped }) => isTyped);
  if (kept.length === 0) throw new Error('that sibling has expired or was replaced');
  const keptExpiry = lastExpiryOf(kept) ?? 'never';
  return executor.whole({ timeoutMs: TIMEOUT_MS }, (timed) =>
    writer.write(name, value, { ...timed, keptExpiry, context }),
  );
};
