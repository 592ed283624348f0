/** What the benchmark does with the data files of nodes. */
import { execFile } from 'node:child_process';
import { mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { open } from 'lmdb';
import { openLmdbStorage } from '../../src/adapters/lmdb-storage.ts';
import type { PartitionId } from '../../src/core/base/ids.ts';
import { Forest } from '../../src/node/storage/indexes/forest.ts';
import { META } from '../../src/node/storage/meta/meta-rows.ts';
import type { Storage, StorageRange, StorageTable } from '../../src/ports/storage.ts';

const fileIn = (dir: string): string => join(dir, 'coterie.mdb');

const dd = (...operands: readonly string[]): Promise<unknown> =>
  promisify(execFile)('dd', [...operands, 'status=none']);

export const fileBytesIn = (dir: string): number =>
  statSync(fileIn(dir), { throwIfNoEntry: false })?.size ?? 0;

export const dropFromPageCache = (dir: string): Promise<unknown> =>
  dd(`if=${fileIn(dir)}`, 'iflag=nocache', 'count=0');

/**
 * Copies a data directory so that its node takes the copy for the original (RULES C7). The original
 * leaves the page cache, which may not have room for both.
 */
export const cloneDirectory = async (from: string, to: string): Promise<void> => {
  mkdirSync(to, { recursive: true });
  await dd(`if=${fileIn(from)}`, `of=${fileIn(to)}`, 'bs=4M', 'iflag=nocache', 'conv=fsync');
  const storage = openLmdbStorage(to);
  await new Promise((done) =>
    storage.commit(
      [{ type: 'put', table: 'meta', key: META.birthmark, value: new Uint8Array(0) }],
      done,
    ),
  );
  await new Promise<void>((done) => storage.close(done));
};

/** The Merkle roots that a node has committed, which may be running. It costs the node nothing. */
export const rootsIn = async (dir: string): Promise<ReadonlyMap<PartitionId, bigint>> => {
  const binary = { keyEncoding: 'binary', encoding: 'binary' } as const;
  const root = open({ path: fileIn(dir), noSubdir: true, readOnly: true, ...binary });
  try {
    const merkle = root.openDB<Uint8Array, Uint8Array>({ name: 'merkle', ...binary });
    const range = (_: StorageTable, { from, to, limit }: StorageRange): unknown => [
      ...merkle.getRange({ ...(from && { start: from }), ...(to && { end: to }), limit }),
    ];
    const forest = new Forest({ range } as Storage);
    return new Map(forest.partitions().map((each) => [each, forest.tree(each).root]));
  } finally {
    await root.close();
  }
};
