/** Completes the records that the page saves with the traces that the live page could still show. */
import type { InspectionRecord, StorySummary } from '../data/records.ts';
import { isWhole, traceOf } from '../data/story-rows.ts';
import { ask, isSilent, recording, stories } from './store.ts';

/** The feed closes the connection of a page that asks over 200 questions in a second. */
const PAUSE_MS = 7;

/**
 * Replays the requests of one node, newest first. The node drops the oldest first, so the first that
 * is gone ends the search.
 */
const replaysOf = async (
  summaries: readonly StorySummary[],
  pace: () => Promise<void>,
): Promise<readonly InspectionRecord[]> => {
  const records: InspectionRecord[] = [];
  for (const { node, cause } of summaries.toReversed()) {
    await pace();
    const question = { type: 'story', cause } as const;
    const replayed = await ask<typeof records>(node, question).catch(() => undefined);
    if (replayed === undefined) break;
    records.push(...replayed);
  }
  return records;
};

export const withKeptTraces = async (
  told: readonly InspectionRecord[],
  summaries: readonly StorySummary[],
): Promise<readonly InspectionRecord[]> => {
  const held = new Set([...told, ...summaries.flatMap(({ cause }) => traceOf(stories, cause))]);
  const needsReplay = (summary: StorySummary): boolean =>
    recording.value === undefined &&
    !isSilent(summary.node) &&
    !isWhole(summary, traceOf(stories, summary.cause));
  // A node drops its sampled requests apart from its other ones.
  const queues = Map.groupBy(
    summaries.filter(needsReplay),
    ({ node, why }) => `${node} ${why === 'sampled'}`,
  );
  let turn = Promise.resolve();
  const pace = (): Promise<void> =>
    (turn = turn.then(() => new Promise((resolve) => setTimeout(resolve, PAUSE_MS))));
  const replayed = (await Promise.all(queues.values().map((it) => replaysOf(it, pace)))).flat();
  const replaced = new Set(replayed.map(({ cause }) => cause));
  const rest = held.values().filter(({ cause }) => !replaced.has(cause));
  return [...rest, ...replayed].toSorted((a, b) => a.atMs - b.atMs);
};
