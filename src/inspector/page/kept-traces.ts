/** Completes the records that the page saves with the traces that the live page could still show. */
import type { InspectionRecord, StorySummary } from '../data/records.ts';
import { isWhole, traceOf } from '../data/story-rows.ts';
import { ask, isSilent, recording, stories } from './store.ts';

/** The feed closes the connection of a page that asks over 200 questions in a second. */
const PAUSE_MS = 10;

export const withKeptTraces = async (
  told: readonly InspectionRecord[],
  summaries: readonly StorySummary[],
): Promise<readonly InspectionRecord[]> => {
  const records = new Set(told);
  // A node drops its sampled requests oldest first, and likewise its other ones.
  const exhausted = new Set<string>();
  for (const summary of summaries.toReversed()) {
    const { node, cause, why } = summary;
    const queue = `${node} ${why === 'sampled'}`;
    const recorded = traceOf(stories, cause);
    let replayed: readonly InspectionRecord[] = [];
    const mayAsk = recording.value === undefined && !isSilent(node) && !exhausted.has(queue);
    if (mayAsk && !isWhole(summary, recorded)) {
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
      replayed = await ask<typeof replayed>(node, { type: 'story', cause }).catch(() => {
        exhausted.add(queue);
        return [];
      });
    }
    if (replayed.length > 0)
      for (const record of recorded) if (record.cause === cause) records.delete(record);
    for (const record of replayed.length > 0 ? replayed : recorded) records.add(record);
  }
  return [...records].toSorted((a, b) => a.atMs - b.atMs);
};
