/**
 * Keeps a change that has many watchers from stalling the node. Within one turn of the event loop
 * they share the decoding of a typed key, and once the turn has shown enough, the rest wait.
 */
import type { Key } from '../../core/base/ids.ts';
import { countIn } from '../../core/datatypes/collections.ts';
import { shownOf } from '../../core/datatypes/record-state.ts';
import type { Shown } from '../../core/datatypes/record-state.ts';
import { expired, hasTyped, sameRecord } from '../../core/record/record.ts';
import type { Mint, RecordOfKey } from '../../core/record/record.ts';
import { segmentBytesIn } from '../../core/record/segment-list.ts';
import type { Clock } from '../../ports/clock.ts';
import type { SegmentStore } from '../storage/segment-store.ts';

const TURN_BYTES_MAX = 8 << 20;
/** Handling a row, or a member or field, takes about as long as sending so many bytes. */
const [ROW_BYTES, MEMBER_BYTES] = [1024, 64];

type Decoded = { readonly record: RecordOfKey; readonly shown: Shown };

export class FanOut {
  readonly #clock: Clock;
  readonly #segments: SegmentStore;
  readonly #decoded = new Map<string, Decoded>();
  /** How each watcher that waits for a later turn goes on; oldest first. */
  readonly #waiting = new Set<() => void>();
  #bytes = 0;

  constructor(clock: Clock, segments: SegmentStore) {
    this.#segments = segments;
    this.#clock = clock;
  }

  /** What a reader is shown of `record`. It counts against this turn. May throw MissingSegment. */
  show(key: Key, record: RecordOfKey, mode: Mint['mode'], nowMs: number): Shown {
    if (this.#bytes === 0) this.#clock.endOfTurn(() => this.#nextTurn());
    this.#bytes += ROW_BYTES;
    for (const { value } of record.siblings) this.#bytes += value.length;
    if (!hasTyped(record)) return shownOf(record, mode, nowMs);
    // A sibling may expire within the turn, and no timer would tell the later watchers of that.
    const name = `${mode} ${record.siblings.filter((it) => expired(it, nowMs)).length} ${key}`;
    let decoded = this.#decoded.get(name);
    if (decoded === undefined || !sameRecord(decoded.record, record)) {
      const shown = shownOf(record, mode, nowMs, this.#segments.sourceOf(key));
      this.#decoded.set(name, (decoded = { record, shown }));
    }
    this.#bytes += segmentBytesIn(record) + MEMBER_BYTES * membersIn(decoded.shown);
    return decoded.shown;
  }

  /** Returns whether this turn is used up. If so, a later turn calls `resume`. */
  holdBack(resume: () => void): boolean {
    if (this.#bytes < TURN_BYTES_MAX) return false;
    this.#waiting.add(resume);
    return true;
  }

  #nextTurn(): void {
    this.#bytes = 0;
    this.#decoded.clear();
    for (const resume of this.#waiting) {
      if (this.#bytes >= TURN_BYTES_MAX) return;
      this.#waiting.delete(resume);
      resume();
    }
  }
}

const membersIn = ({ content }: Shown): number =>
  content === undefined || content.type === 'counter' ? 0 : countIn(content);
