/**
 * Brings one table of an LMDB file into the page cache. Without read-ahead, LMDB would wait for the
 * disk at each page. This reads the tree level by level, and nearby pages together.
 */
import { closeSync, openSync, readSync } from 'node:fs';
import {
  EMPTY_TREE,
  META,
  childrenOf,
  largeValuesOf,
  newerMeta,
  tablesIn,
  treeAt,
} from './lmdb-pages.ts';

/** One read covers at most `pagesMax` pages, and joins pages that are up to `gapMax` apart. */
const RUN = { pagesMax: 256, gapMax: 8 } as const;

export const preloadTable = (path: string, name: string): void => {
  let file: number | undefined;
  try {
    file = openSync(path, 'r');
    readTable(file, name);
  } catch {
    // If the file is damaged, LMDB reports that when it reads the table.
  } finally {
    if (file !== undefined) closeSync(file);
  }
};

const readTable = (file: number, name: string): void => {
  const read = (at: number, bytes: number, into: Buffer = Buffer.alloc(bytes)): Buffer =>
    into.subarray(0, readSync(file, into, 0, bytes, at));
  const first = read(0, META.end);
  const pageBytes = first.readUInt32LE(META.pageBytes);
  const list = treeAt(newerMeta(first, read(pageBytes, META.end)), META.tables).root;
  if (list === EMPTY_TREE) return;
  const table = tablesIn(read(list * pageBytes, pageBytes)).find((each) => each.name === name);
  if (table === undefined || table.root === EMPTY_TREE) return;

  const buffer = Buffer.alloc(RUN.pagesMax * pageBytes);
  // The pages of a damaged tree may form a cycle.
  const seen = new Set<number>();
  let level = [table.root];
  for (let depth = table.depth; depth >= 0; depth--) {
    const below = depth > 1 ? childrenOf : largeValuesOf;
    level = runsOf(level.filter((page) => !seen.has(page) && seen.add(page))).flatMap((run) => {
      const start = run[0]!;
      const bytes = read(start * pageBytes, (run.at(-1)! - start + 1) * pageBytes, buffer);
      if (depth === 0) return [];
      return run.flatMap((page) => below(bytes.subarray((page - start) * pageBytes)));
    });
  }
};

const runsOf = (pages: readonly number[]): readonly (readonly number[])[] => {
  const runs: number[][] = [];
  for (const page of pages.toSorted((a, b) => a - b)) {
    const run = runs.at(-1);
    if (run && page - run.at(-1)! <= RUN.gapMax && page - run[0]! < RUN.pagesMax) run.push(page);
    else runs.push([page]);
  }
  return runs;
};
