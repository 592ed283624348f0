/** One page of the tree of names. The scan is kept while folders are opened and pages are turned. */
import { byteString, showBytes } from '../../core/base/ids.ts';
import type { Slices } from '../../core/base/slices.ts';
import { Glob } from '../../core/datatypes/commands/glob.ts';
import { badArgument } from '../../wire/fields.ts';
import { PAGE_ROWS } from '../data/data-messages.ts';
import type { SearchResult, TreeRow } from '../data/data-messages.ts';
import { bytesNamed, keyNamed } from '../data/key-name.ts';
import { treeOf } from '../data/key-tree.ts';
import { factsOf } from './key-facts.ts';
import { KeyScan } from './key-scan.ts';
import type { Query, QueryRun } from './query.ts';

export class KeySearch {
  #last: { readonly id: string; readonly scan: KeyScan } | undefined;

  async follow(query: Query<'search'>, run: QueryRun<SearchResult>): Promise<void> {
    const { client, turns, signal, changed, untilWrite } = run;
    const { database = 0, turn, batches = 1, open = [], page = 0 } = query;
    const [prefix, pattern] = soughtBy(query.prefix);
    if (!Array.isArray(open)) throw badArgument('the open folders', 'a list', open);
    if (!Number.isInteger(page) || page < 0) throw badArgument('the page', 'a count', page);
    const id = JSON.stringify([query.prefix, database, turn]);
    if (this.#last?.id !== id)
      this.#last = { id, scan: new KeyScan(client, { prefix, pattern, database }) };
    const { scan } = this.#last;
    const names = (): Promise<SearchResult> =>
      turns.promised(pageOf(scan, showBytes(prefix), new Set(open), page));
    while (!signal.aborted && !scan.hasEnded && scan.batches < batches) {
      await scan.step();
      if (scan.failure !== undefined) break;
      changed(names);
    }
    const withFacts = async (row: TreeRow): Promise<TreeRow> =>
      row.kind === 'key'
        ? { ...row, ...(await factsOf(keyNamed({ key: row.name, database }), run)) }
        : row;
    while (!signal.aborted) {
      changed(async () => {
        const result = await names();
        const rows = await Promise.all(result.rows.map(withFacts));
        const hasEnded = scan.hasEnded || scan.failure !== undefined;
        return { ...result, rows, state: hasEnded ? 'ended' : 'paused' };
      });
      await untilWrite();
    }
  }
}

/** What names must begin with, and the pattern that they must match if `typed` has a `*`. */
const soughtBy = (typed: string): readonly [prefix: Uint8Array, pattern: Glob | undefined] => {
  if (typeof typed !== 'string') throw badArgument('the prefix', 'text', typed);
  const parts = typed.split('*').map((part) => bytesNamed(part, 'the prefix'));
  const literals = parts.map((part) => byteString(part).replace(/[*?[\\]/g, '\\$&'));
  return [parts[0]!, parts.length === 1 ? undefined : new Glob(literals.join('*'))];
};

function* pageOf(
  scan: KeyScan,
  prefix: string,
  open: ReadonlySet<string>,
  wanted: number,
): Slices<SearchResult> {
  const { found, dropped, progress, failure } = scan;
  const tree = yield* treeOf(found, prefix, open);
  const pages = Math.max(1, Math.ceil(tree.length / PAGE_ROWS));
  const page = Math.min(wanted, pages - 1);
  const rows = tree.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS);
  return { rows, page, pages, found: found.length, dropped, progress, failure, state: 'scanning' };
}
