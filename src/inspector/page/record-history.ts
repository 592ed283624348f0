/** The records and requests that a page holds, of the live cluster or of a recording. */
import { withoutPastIdleTicks } from '../data/idle-ticks.ts';
import { isLogEvent } from '../data/records.ts';
import type { InspectionRecord, Tell } from '../data/records.ts';
import { isNews, takeRecord, takeStory } from '../data/story-rows.ts';
import type { StoryRow } from '../data/story-rows.ts';

const RECORDS_MAX = 20_000;
/** So many log events are kept beyond that, since a few busy seconds would push them all out. */
const OLD_LOG_EVENTS_MAX = 1000;
/** The page shows so many records of one long-lived actor. */
export const ACTOR_RECORDS_SHOWN = 100;

type Dropped = { readonly dropped: number; readonly node: string; readonly atMs: number };

export type LogRow = InspectionRecord | Dropped;

export class RecordHistory {
  /** In the order of time after `sort`. */
  readonly records: LogRow[] = [];
  /** By `node actor`. They are kept apart from `records`, where requests would push them out. */
  readonly actorRecords = new Map<string, InspectionRecord[]>();
  readonly stories = new Map<string, StoryRow>();
  /** For each node, the time since which none of its records is missing. */
  readonly completeSinceMs = new Map<string, number>();
  /** The latest record of each node. */
  readonly #lastTold = new Map<string, InspectionRecord>();

  /** Takes a batch of a live node, and forgets the oldest records. */
  hear(node: string, { records, stories, dropped }: Extract<Tell, { type: 'records' }>): void {
    for (const record of records) {
      const isNext = record.seq - 1 === this.#lastTold.get(node)?.seq;
      if (!isNews(this.#lastTold, record)) continue;
      if (!isNext) this.completeSinceMs.delete(node);
      this.take(record);
    }
    for (const story of stories) takeStory(this.stories, story);
    if (dropped > 0) {
      this.records.push({ dropped, node, atMs: this.#lastTold.get(node)?.atMs ?? Date.now() });
    }
    if (this.records.length <= RECORDS_MAX + OLD_LOG_EVENTS_MAX) return;
    const oldest = this.records.splice(0, this.records.length - RECORDS_MAX);
    const logEvents = oldest.filter((row) => 'seq' in row && isLogEvent(row));
    this.records.unshift(...logEvents.slice(-OLD_LOG_EVENTS_MAX));
  }

  take(record: InspectionRecord): void {
    const { node, actor, atMs, cause } = record;
    this.records.push(record);
    takeRecord(this.stories, record);
    // Log events are kept for longer than the records around them.
    if (!isLogEvent(record) && !this.completeSinceMs.has(node))
      this.completeSinceMs.set(node, atMs);
    if (cause !== undefined) return;
    const name = `${node} ${actor}`;
    const kept = this.actorRecords.get(name) ?? [];
    kept.push(record);
    const isFull = kept.length > 3 * ACTOR_RECORDS_SHOWN;
    this.actorRecords.set(name, isFull ? withoutPastIdleTicks(kept, ACTOR_RECORDS_SHOWN) : kept);
  }

  /** Batches overlap in time, since each node sends its last tenth of a second at once. */
  sort(): void {
    this.records.sort((a, b) => a.atMs - b.atMs);
  }
}
