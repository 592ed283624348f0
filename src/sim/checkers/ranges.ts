/**
 * Judges pages of ranges against a model: for each group, a sorted map from sort keys to what
 * clients wrote there. Within the bounds that a page covers, every row must account for each write
 * that a get would have to show, and a row that is left out must have been deleted.
 */
import { DEAD_ROWS_MAX, RANGE_PAGE_BYTES } from '../../../actors/range.ts';
import type { SortRange } from '../../core/base/sort-range.ts';
import type { RowsReply } from '../../wire/client-messages.ts';
import { demand } from '../runtime/invariants.ts';
import { nameIn, shownIn } from '../world/history.ts';
import type { History, WriteFate } from '../world/history.ts';

export type PageFate = {
  readonly group: string;
  readonly range: SortRange;
  readonly limit: number;
  readonly reply: RowsReply;
  /** Whether the page had to account for this write. */
  readonly isDue: (write: WriteFate) => boolean;
};

/** A row's key in the history. */
export const rowText = (group: string, sort: string): string => `${group}/${sort}`;

/** A page also ends with its range, at its size in bytes, and after too many deleted rows. */
const mayBeShort = ({ next, rows, deadRows = 0 }: RowsReply): boolean => {
  const bytes = rows.flatMap(({ values }) => values).reduce((sum, { length }) => sum + length, 0);
  return next === undefined || bytes >= RANGE_PAGE_BYTES.value || deadRows >= DEAD_ROWS_MAX.value;
};

export class RangeModel {
  readonly #history: History;
  /** For each group, the sort keys that were ever written, ascending. */
  readonly #sorts = new Map<string, readonly string[]>();

  constructor(history: History) {
    this.#history = history;
  }

  add(group: string, sort: string, write: WriteFate): void {
    this.#history.add(write);
    this.#sorts.set(group, [...new Set([...(this.#sorts.get(group) ?? []), sort])].sort());
  }

  /** The writes that a context shows. */
  namesIn(context: Uint8Array): readonly string[] {
    return shownIn(context).map((put) => this.#history.ofPut(put)?.name ?? `stranger ${put}`);
  }

  /** Throws InvariantBroken. */
  check(page: PageFate): void {
    const { group, limit, reply } = page;
    const covered = this.#covered(page);
    const listed = reply.rows.map(({ sort }) => sort);
    demand(
      listed.join() === covered.filter((sort) => listed.includes(sort)).join(),
      'ranges are in order',
      group,
      () => `a page lists ${listed.join()}, and covers ${covered.join() || 'nothing'}`,
    );
    demand(
      listed.length === limit || (listed.length < limit && mayBeShort(reply)),
      'pages are full',
      group,
      () => `a page of ${limit} has ${listed.length} rows, and more may follow`,
    );
    for (const sort of covered) this.#checkRow(page, sort);
  }

  /** The model's sort keys from the start of the page to its end, in its direction. */
  #covered({ group, range: { from, to, reverse }, reply: { next } }: PageFate): readonly string[] {
    const [low, high] = reverse ? [next ?? from, to] : [from, next ?? to];
    const sorts = (this.#sorts.get(group) ?? []).filter(
      (sort) => sort >= low && sort >= from && (high === undefined || sort < high),
    );
    return reverse ? sorts.toReversed() : sorts;
  }

  #checkRow({ group, reply, isDue }: PageFate, sort: string): void {
    const key = rowText(group, sort);
    const writes = this.#history.ofKey(key).filter(({ outcome }) => outcome !== 'refused');
    const row = reply.rows.find((each) => each.sort === sort);
    const values = row?.values.map(nameIn) ?? [];
    const stranger = values.find((value) => !writes.some(({ name }) => name === value));
    demand(stranger === undefined, 'no invention', key, () => `${stranger} was never put there`);
    // A row that is left out shows no context, so any delete may be the reason.
    const deletes = writes.filter(({ kind }) => kind === 'delete').map(({ name }) => name);
    const there = row === undefined ? deletes : this.namesIn(row.context);
    const missed = writes.find(
      (write) => isDue(write) && !this.#history.isAccountedFor(write, there),
    );
    demand(
      missed === undefined,
      'ranges are complete',
      key,
      () => `a page shows ${values.join() || 'nothing'} of ${key}, and not ${missed!.name}`,
    );
  }
}
