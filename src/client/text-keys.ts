/** Lists the keys of an adapter, which are all text. */
import { textIn } from '../core/base/bytes.ts';
import type { Client } from './api/client.ts';

/** An adapter reads or deletes this many keys at once. */
const BATCH = 128;

/** Scans the whole cluster for keys with `prefix`, and skips those that are not UTF-8. */
export async function* textKeyBatches(
  client: Client,
  prefix: string,
): AsyncGenerator<string[], void, void> {
  let batch: string[] = [];
  for await (const bytes of client.scan({ prefix })) {
    const key = textIn(bytes, 0, bytes.length);
    if (key !== undefined) batch.push(key);
    if (batch.length < BATCH) continue;
    yield batch;
    batch = [];
  }
  if (batch.length > 0) yield batch;
}
