/**
 * Checks that an LMDB file is complete before LMDB maps it. LMDB trusts the file, and where a page
 * is missing the system kills the process without a message (SIGBUS).
 *
 *     meta page ──▶ root ──▶ branch pages ──▶ leaves ──▶ large values
 *     └──────────── checked: all are in the file ─┘      not checked: their checksums tell
 */
import { closeSync, existsSync, openSync, readSync, statSync, truncateSync } from 'node:fs';
import { DataDirectoryError } from './data-lock.ts';

// Where things are in LMDB's format 2 (mdb.c: MDB_page_header, MDB_meta, MDB_db, MDB_node).
const META = {
  magic: 24,
  version: 28,
  pageBytes: 48,
  freePages: 48,
  tables: 96,
  lastPage: 144,
  transaction: 152,
  end: 160,
};
const PAGE = { nodesEnd: 20, nodes: 24 };
const TREE = { depth: 6, root: 40 };
const NODE = { flags: 4, keyBytes: 6, key: 8 };
const HOLDS_TREE = 2;
const MAGIC = 0xbeefc0de;
const VERSION = 2;
/** Stands for no page: the highest 64-bit number, rounded to a double. */
const EMPTY_TREE = 2 ** 64;

/** Throws DataDirectoryError if the file at `path` is damaged; it may be absent or empty. */
export const refuseDamagedFile = (path: string): void => {
  if (!existsSync(path) || statSync(path).size === 0) return;
  const found = damageOf(path);
  if (found !== undefined) throw new DataDirectoryError({ type: 'corrupt', path, found });
};

/** Turns an error from opening or reading a file into `corrupt` or `unusable`. */
export const problemOf = (path: string, error: unknown): DataDirectoryError => {
  if (error instanceof DataDirectoryError) return error;
  const said = String(error);
  return new DataDirectoryError(
    /MDB_(CORRUPTED|PAGE_NOTFOUND|PROBLEM|BAD_TXN)/.test(said)
      ? { type: 'corrupt', path, found: said }
      : { type: 'unusable', path, reason: said },
  );
};

/**
 * Extends the file to the length it should have: LMDB does not write free pages, so the last ones
 * may be missing. Call it only for an undamaged file that no other process has open.
 */
export const fillUp = (path: string, bytes: number): void => {
  if (statSync(path).size < bytes) truncateSync(path, bytes);
};

const damageOf = (path: string): string | undefined => {
  const { size } = statSync(path);
  const file = openSync(path, 'r');
  const read = (at: number, bytes: number): Buffer | undefined => {
    const found = Buffer.alloc(bytes);
    return readSync(file, found, 0, bytes, at) === bytes ? found : undefined;
  };
  try {
    const first = read(0, META.end);
    if (first === undefined) return `${size} bytes are too few for an LMDB file`;
    if (first.readUInt32LE(META.magic) !== MAGIC) return 'the LMDB magic number is missing';
    if (first.readUInt32LE(META.version) !== VERSION) return 'it has another LMDB format version';
    const pageBytes = first.readUInt32LE(META.pageBytes);
    if (pageBytes < 512 || pageBytes > 65536 || (pageBytes & (pageBytes - 1)) !== 0) {
      return `invalid page size ${pageBytes}`;
    }
    const second = read(pageBytes, META.end);
    if (second?.readUInt32LE(META.magic) !== MAGIC) return 'the second meta page is missing';
    const age = (meta: Buffer): bigint => meta.readBigUInt64LE(META.transaction);
    const newest = age(first) > age(second) ? first : second;
    const pages = Math.floor(size / pageBytes);
    if (numberAt(newest, META.lastPage) < pages) return undefined;
    const missing = missingPage(newest, {
      pages,
      page: (number) => read(number * pageBytes, pageBytes)!,
    });
    return missing === undefined
      ? undefined
      : `cut short at ${size} bytes, page ${missing} is missing`;
  } finally {
    closeSync(file);
  }
};

/** The pages that a truncated file still has. */
type Beginning = { readonly pages: number; readonly page: (number: number) => Buffer };
type Tree = { readonly root: number; readonly depth: number };

/** The first missing page in the tree of free pages, the list of tables, or a table. */
const missingPage = (meta: Buffer, file: Beginning): number | undefined => {
  const tables = treeAt(meta, META.tables);
  let missing = missingIn(treeAt(meta, META.freePages), file) ?? missingIn(tables, file);
  if (missing !== undefined || tables.root === EMPTY_TREE) return missing;
  // One page lists all of the few tables.
  const list = file.page(tables.root);
  for (const node of nodesOf(list)) {
    if ((list.readUInt16LE(node + NODE.flags) & HOLDS_TREE) === 0) continue;
    const table = treeAt(list, node + NODE.key + list.readUInt16LE(node + NODE.keyBytes));
    missing ??= missingIn(table, file);
  }
  return missing;
};

/** Reads only branch pages, about one in a hundred: of a leaf it is enough that it exists. */
const missingIn = ({ root, depth }: Tree, file: Beginning): number | undefined => {
  if (root === EMPTY_TREE) return undefined;
  if (root >= file.pages) return root;
  if (depth <= 1) return undefined;
  const page = file.page(root);
  let missing: number | undefined;
  for (const node of nodesOf(page)) {
    missing ??= missingIn({ root: page.readUIntLE(node, 6), depth: depth - 1 }, file);
  }
  return missing;
};

const treeAt = (page: Buffer, at: number): Tree => ({
  root: numberAt(page, at + TREE.root),
  depth: page.readUInt16LE(at + TREE.depth),
});

/** The offsets of a page's nodes. */
const nodesOf = (page: Buffer): readonly number[] =>
  Array.from(
    { length: page.readUInt16LE(PAGE.nodesEnd) / 2 },
    (_, index) => PAGE.nodes + page.readUInt16LE(PAGE.nodes + 2 * index),
  );

const numberAt = (page: Buffer, at: number): number => Number(page.readBigUInt64LE(at));
