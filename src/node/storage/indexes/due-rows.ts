/** Reads the leaves that the index names as due, and corrects their due times (RULES A21). */
import type { Key, PartitionId } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import { excessFromIn } from '../../../core/record/record-bytes.ts';
import type { RecordOfKey } from '../../../core/record/record.ts';
import type { Due, DueIndex } from './due-index.ts';
import { rowsWithin } from '../rows/record-pages.ts';
import type { RowParts } from '../rows/row-cursor.ts';
import { leafRange, recordBytesIn, within } from '../rows/stored.ts';
import type { Place } from '../rows/stored.ts';

export type DueRowsDependencies = RowParts & {
  readonly index: DueIndex;
  readonly pruneAtLeast: number;
};

export type DueStep = {
  /** This time has certainly passed. */
  readonly passedMs: number;
  /** Returns whether the partition is still to be read. It is called before each page. */
  readonly wants: (partition: PartitionId) => boolean;
  /** Visits each undamaged record of a due leaf, even if the record itself is not due. */
  readonly visit: (key: Key, place: Place, record: RecordOfKey) => void;
};

/** A step reads small leaves together, until it has the weight of this many rows. */
const STEP_ROWS = knob('due.stepRows', 256, [1, 4]);
/** A page weighs `PAGE_WEIGHT` more than its rows, plus one for each `BYTES_PER_WEIGHT` bytes. */
const PAGE_WEIGHT = 2;
const BYTES_PER_WEIGHT = 8192;

export class DueRows {
  readonly #dependencies: DueRowsDependencies;
  readonly #dues: readonly Due[];
  readonly #partitions: PartitionId[];
  /** This leaf of the first partition is being read, or the search for a due one resumes at it. */
  #leaf = 0;
  /** If the leaf has more rows, its next page begins after this row name. */
  #after: Uint8Array | undefined;

  /**
   * Concurrent instances must differ in `dues[0]`. If that is `expiry`, `visit` must add the
   * records' expiry times to the index.
   */
  constructor(
    dependencies: DueRowsDependencies,
    dues: readonly Due[],
    partitions: Iterable<PartitionId>,
  ) {
    this.#dependencies = dependencies;
    this.#dues = dues;
    this.#partitions = [...partitions];
  }

  get isDone(): boolean {
    return this.#partitions.length === 0;
  }

  step(step: DueStep): void {
    const { steps } = this.#dependencies;
    steps.run('short', () => {
      for (let weight = 0; weight < STEP_ROWS.value && !this.isDone;) {
        weight += this.#readPage(step);
        if (steps.isOver) return;
      }
    });
  }

  /** Returns the weight of the page. */
  #readPage({ passedMs, wants, visit }: DueStep): number {
    const { index, pruneAtLeast, ring } = this.#dependencies;
    const [partition, due, after] = [this.#partitions[0]!, this.#dues[0]!, this.#after];
    const leaf = after ? this.#leaf : index.nextDue(this.#dues, partition, this.#leaf, passedMs);
    if (!wants(partition) || leaf === undefined) {
      this.#partitions.shift();
      [this.#leaf, this.#after] = [0, undefined];
      return 1;
    }
    if (after === undefined) index.beginReading(due, { partition, leaf });
    const bounds = within(leafRange(partition, leaf, ring.inForce.partitions), after);
    const { rows, last } = rowsWithin(this.#dependencies, partition, bounds, STEP_ROWS.value);
    let bytes = 0;
    for (const { key, place, held } of rows) {
      // A damaged row is left to the scrub.
      if (held === 'corrupt') continue;
      bytes += held.bytes.length;
      index.add('excess', place, excessFromIn(recordBytesIn(held.bytes), pruneAtLeast));
      visit(key, place, held.record);
    }
    if (last === undefined) index.endReading(due);
    [this.#leaf, this.#after] = [last === undefined ? leaf + 1 : leaf, last];
    return PAGE_WEIGHT + rows.length + bytes / BYTES_PER_WEIGHT;
  }
}
