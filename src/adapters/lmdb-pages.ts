/** Decodes pages of LMDB's format 2 (mdb.c: MDB_page_header, MDB_meta, MDB_db, MDB_node). */

export const META = {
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
const HOLDS_LARGE_VALUE = 1;
const HOLDS_TREE = 2;
export const MAGIC = 0xbeefc0de;
export const VERSION = 2;
/** An empty tree has this root: the highest 64-bit number, rounded to a double. */
export const EMPTY_TREE = 2 ** 64;

export type Tree = { readonly root: number; readonly depth: number };

export const newerMeta = (first: Buffer, second: Buffer): Buffer =>
  numberAt(first, META.transaction) > numberAt(second, META.transaction) ? first : second;

/** Returns the tables of a file, which are so few that the one page `list` names them all. */
export const tablesIn = (list: Buffer): readonly (Tree & { readonly name: string })[] =>
  nodesWith(HOLDS_TREE, list).map((node) => ({
    name: list.toString('utf8', node + NODE.key, valueOf(list, node)).replace(/\0$/, ''),
    ...treeAt(list, valueOf(list, node)),
  }));

export const childrenOf = (branch: Buffer): readonly number[] =>
  nodesOf(branch).map((node) => branch.readUIntLE(node, 6));

/** Returns the first page of each value that is too large for its leaf. */
export const largeValuesOf = (leaf: Buffer): readonly number[] =>
  nodesWith(HOLDS_LARGE_VALUE, leaf).map((node) => numberAt(leaf, valueOf(leaf, node)));

const nodesWith = (flag: number, leaf: Buffer): readonly number[] =>
  nodesOf(leaf).filter((node) => (leaf.readUInt16LE(node + NODE.flags) & flag) !== 0);

const valueOf = (leaf: Buffer, node: number): number =>
  node + NODE.key + leaf.readUInt16LE(node + NODE.keyBytes);

export const treeAt = (page: Buffer, at: number): Tree => ({
  root: numberAt(page, at + TREE.root),
  depth: page.readUInt16LE(at + TREE.depth),
});

/** Returns the offsets of a page's nodes. */
const nodesOf = (page: Buffer): readonly number[] =>
  Array.from(
    { length: page.readUInt16LE(PAGE.nodesEnd) / 2 },
    (_, index) => PAGE.nodes + page.readUInt16LE(PAGE.nodes + 2 * index),
  );

export const numberAt = (page: Buffer, at: number): number => Number(page.readBigUInt64LE(at));
