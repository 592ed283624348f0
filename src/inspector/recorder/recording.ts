/**
 * Records a simulated run for the page to replay: every request, every long-lived actor and every
 * fault, all on the simulator's one clock.
 */
import type { NodeId } from '../../core/base/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import type { InspectionRecord, Recording, StorySummary } from '../data/records.ts';
import { Recorder } from './recorder.ts';
import type { Watch } from '../../ports/watch.ts';

/** A run of a minute makes about 20,000. */
const RECORDS_MAX = 200_000;
/** A line of a transcript: its time, its text, and the node that the text begins with, if any. */
const LINE = /^(\d+\.\d+) ((n\d+)?.*)$/;
/** Lines of nodes and clients, which are recorded where they happen; the others are the world's. */
const NOT_OF_THE_WORLD = /^(?:n\d+ (?:debug|info|warn|error) |client |final )/;

export type RunToTell = {
  readonly seed: number;
  readonly virtualMs: number;
  readonly transcript: readonly string[];
  readonly broken?: { readonly key: string; readonly message: string };
};

export class RunRecorder {
  readonly #records: InspectionRecord[] = [];
  readonly #stories: StorySummary[] = [];
  readonly #nodes = new Set<NodeId>();
  #dropped = 0;

  /** Makes the watch of one life of `node`; `nowMs` is virtual time. */
  readonly watch = (node: NodeId, nowMs: () => number): Watch => {
    this.#nodes.add(node);
    const recorder = new Recorder({
      self: node,
      clock: worldTime(nowMs),
      limits: { recordsMax: 1, actorRecordsPerSecond: Infinity },
    });
    recorder.sample(1);
    recorder.subscribe({
      record: (record) => {
        if (this.#records.length < RECORDS_MAX) this.#keep(record);
        else this.#dropped += 1;
      },
      story: (story) => this.#stories.push(story),
    });
    return recorder;
  };

  recording({ seed, virtualMs, transcript, broken }: RunToTell): Recording {
    for (const line of transcript) {
      const [, at, what, node] = LINE.exec(line) ?? [];
      if (what === undefined || NOT_OF_THE_WORLD.test(what)) continue;
      const world = { atMs: Number(at), node: node ?? '', actor: 'world', type: 'log' } as const;
      this.#keep({ ...world, what, state: 'warn', seq: 0 });
    }
    const records = [...this.#records].sort((a, b) => a.atMs - b.atMs || a.seq - b.seq);
    const title = this.#dropped === 0 ? '' : `, ${this.#dropped} records beyond the limit left out`;
    return {
      format: 'coterie recording 1',
      title: `simulated run of seed ${seed}${title}`,
      nodes: [...this.#nodes].sort(),
      records,
      stories: this.#stories,
      ...(broken === undefined
        ? {}
        : { broken: { atMs: virtualMs, key: broken.key, message: broken.message } }),
    };
  }

  /** Renumbers records, since each life counts from 0. */
  #keep(record: InspectionRecord): void {
    this.#records.push({ ...record, seq: this.#records.length });
  }
}

/** A recorder only reads the time. */
const worldTime = (nowMs: () => number): Clock => {
  const never = (): never => {
    throw new Error('a recorder sets no timers');
  };
  return {
    wallMs: nowMs,
    monotonicMs: nowMs,
    setTimeout: never,
    clearTimeout: never,
    endOfTurn: never,
  };
};
