/** The open key. A value is watched; a collection is polled, since a watch would list all of it. */
import type { KeyInput } from '../../client/api/client.ts';
import type { Values } from '../../client/calls/values.ts';
import { showSortKey } from '../../client/datatypes/sort-key-text.ts';
import { utf8 } from '../../core/base/bytes.ts';
import { isCollection } from '../../core/datatypes/collections.ts';
import type { CollectionType } from '../../core/datatypes/content.ts';
import { VALUE_BYTES_MAX } from '../data/data-messages.ts';
import type { EntryPage, KeyFacts, KeyResult } from '../data/data-messages.ts';
import { keyNamed } from '../data/key-name.ts';
import { base64Of } from '../data/value-text.ts';
import { entryPageOf, findEntry, pageStartOf, readEntries } from './collection-entries.ts';
import type { PageStart } from './collection-entries.ts';
import { meaningOf, outlineOf, strongVersionOf, ttlMsOf } from './key-facts.ts';
import { TIMEOUT_MS, decoded } from './query.ts';
import type { Query, QueryRun } from './query.ts';

export type Opened = { readonly key: KeyInput; readonly seen: Values };

const POLL_MS = 2000;
/** The siblings of a key share it. */
const RESULT_BYTES_MAX = 4 * VALUE_BYTES_MAX;

/** `opened` is told the siblings behind each result. */
export const followKey = async (
  query: Query<'key'>,
  run: QueryRun<KeyResult>,
  opened: (state: Opened | undefined) => void,
): Promise<void> => {
  const { client, signal, values, changed, untilWrite } = run;
  const [key, start] = [keyNamed(query), pageStartOf(query.start)];
  const label = Array.isArray(key) ? showSortKey(key[1]) : undefined;
  const pageOf = (type: CollectionType): Promise<EntryPage> =>
    query.sought === undefined || type === 'list'
      ? readEntries(client, key, type, start)
      : findEntry(client, key, type, decoded(query.sought, 'the sought entry'));
  while (!signal.aborted) {
    const outline = await outlineOf(key, run);
    const { collection, ttlMs, degraded } = outline;
    if (collection !== undefined) {
      const page = values === 'shown' ? await pageOf(collection) : undefined;
      const about = { label, summary: summaryOf(outline), collection, page, ttlMs, degraded };
      opened(undefined);
      changed(() => ({ ...about, state: 'found', context: '', sizes: [] }));
      await untilWrite(POLL_MS);
      continue;
    }
    let hasResult = false;
    for await (const seen of client.watch(key, { signal })) {
      if (seen.content !== undefined && isCollection(seen.content.type)) break;
      hasResult = true;
      opened({ key, seen });
      changed(async () => {
        // A watch does not tell the expiry.
        const options = { typed: true, signal, timeoutMs: TIMEOUT_MS };
        const now = await client.get(key, options).catch(() => undefined);
        return { label, ttlMs: now && ttlMsOf(now, client), ...resultOf(seen, start, values) };
      });
    }
    // TYPE and the watch disagree, as they may while replicas differ.
    if (!hasResult) await untilWrite(POLL_MS);
  }
};

const summaryOf = ({ type, size }: KeyFacts): string =>
  size === undefined ? type : `${type}, ${size}`;

const resultOf = (seen: Values, start: PageStart, values: 'shown' | 'hidden'): KeyResult => {
  const [meaning, strongVersion] = [meaningOf(seen), strongVersionOf(seen)];
  const about = {
    state: seen.state,
    context: base64Of(seen.context),
    degraded: seen.degraded,
    summary: meaning && summaryOf(meaning),
    sizes: seen.values.map(({ length }) => length),
    ...(strongVersion > 0 && { strongVersion }),
  };
  if (values === 'hidden') return about;
  const share = Math.min(VALUE_BYTES_MAX, Math.floor(RESULT_BYTES_MAX / seen.values.length));
  const items = meaning?.items
    ?.slice(start.skip)
    .map(([name, item]) => [utf8.encode(String(name)), utf8.encode(JSON.stringify(item ?? null))]);
  return {
    ...about,
    values: seen.values.map((each) => base64Of(each.subarray(0, share))),
    page: items && entryPageOf(items, start),
  };
};
