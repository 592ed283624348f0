/**
 * The storage port on LMDB: one environment, a database for each table, binary keys, and no
 * `overlappingSync`, so that what is visible is durable. After the first failed or late commit all
 * others fail, and the node stops. A commit that finds the disk full may wait for space instead.
 */
import { mkdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { clearTimeout, setImmediate, setTimeout } from 'node:timers';
import type { Database, RootDatabase } from 'lmdb';
import { bytesText } from '../core/base/bytes-text.ts';
import { kept, plainView } from '../core/base/bytes.ts';
import {
  LOG_TABLE,
  STORAGE_KEY_BYTES_MAX,
  STORAGE_TABLES,
  checkStorageKey,
} from '../ports/storage.ts';
import type { Storage, StorageOp, StorageTable } from '../ports/storage.ts';
import { CommitQueue } from './commit-queue.ts';
import { diskSpace } from './disk-space.ts';
import { DATA_FILE_MODE, closeToOthers } from './file-modes.ts';
import { freeBytesAt, isFull } from './full-disk.ts';
import { holdFile } from './held-file.ts';
import { claimFile, draftOf, inUse, removeDrafts } from './lmdb-claim.ts';
import { ensureFile, ensureLockFile } from './lmdb-create.ts';
import { commitFailureOf } from './lmdb-failure.ts';
import { fillUp, isEmpty, problemOf, refuseDamagedFile } from './lmdb-file.ts';
import { takeGuard } from './lmdb-guard.ts';
import { openMapped } from './lmdb-map.ts';
import type { MapPurpose } from './lmdb-map.ts';
import { openRoot } from './lmdb-open.ts';
import { Prefetcher, majorFaults } from './lmdb-prefetch.ts';
import type { PrefetchedTable } from './lmdb-prefetch.ts';
import { preloadTable } from './lmdb-preload.ts';
import { once } from './once.ts';
import { pageCacheRoomBytes } from './process-memory.ts';
import { replaceFile } from './replace-file.ts';
import { openSyncer, syncFile, syncFolder } from './sync-to-disk.ts';

const FILE = 'coterie.mdb';
const TABLES = [...STORAGE_TABLES, LOG_TABLE] as const;
/** A commit that takes longer has failed: the disk hangs. Large ones get more (commit-queue.ts). */
const COMMIT_DEADLINE_MS = 10_000;
/** A row at a scattered place takes a few reads and writes. For the deadline it counts as this size. */
const SCATTERED_ROW_BYTES = 10_000;
/** A failed environment may never finish closing; the process is about to exit anyway. */
const CLOSE_TIMEOUT_MS = 2000;
/**
 * A commit also writes pages of the trees, which cannot be counted before. So the values of a commit
 * must stay one margin short of the end of the map, and the free space ends a second margin earlier.
 */
const MAP_MARGIN_BYTES = 16 * 2 ** 20;
/** Files that are read ahead may fill this share of the free memory, since the heap grows too. */
const READ_AHEAD_SHARE = 3 / 4;
/** How often a start opens the file again because another process has just replaced it. */
const REOPENS_MAX = 3;

const prefetcher = new Prefetcher();

type Table = Database<Uint8Array, Uint8Array>;

/** Without `readAhead`, a read that misses the page cache fetches only the pages that it needs. */
export type LmdbOptions = {
  readonly readAhead?: boolean;
  readonly purpose?: MapPurpose;
};

/**
 * Opens or creates the store in `dataDir`, which the caller has locked. Throws DataDirectoryError
 * if the file there is not an intact LMDB file, and leaves it untouched.
 */
export const openLmdbStorage = (
  dataDir: string,
  { readAhead = true, purpose = 'serve' }: LmdbOptions = {},
): Storage => {
  // Whole, since the program around us may change its working directory.
  const path = resolve(dataDir, FILE);
  const { environment, releaseGuard } = openIntact(path, readAhead, purpose);
  const { root, tables, bytesMax } = environment;
  if (purpose === 'serve') closeToOthers(path);
  const file = holdFile(path);
  let [isOpen, isClosing] = [true, false];
  const prefetched = new Map(
    TABLES.map((name): [StorageTable, PrefetchedTable] => [
      name,
      {
        prefetch: (keys, done) =>
          isClosing ? setImmediate(done) : tables[name].prefetch(keys, done),
      },
    ]),
  );
  const write = async (together: readonly Ops[]): Promise<void> => {
    if (!isOpen) throw new Error('the storage was closed');
    // A commit would damage a copy that was written over the file.
    file.checkContent();
    if (bytesMax < Infinity) refuseFullMap(path, bytesMax, together);
    const freeBytesBefore = freeBytesAt(path);
    const committed = root.batch(() => together.forEach((ops) => applyAll(tables, ops)));
    // LMDB would begin in the next turn of the event loop, after this turn's socket writes. A second
    // batch, though empty, makes it check `txnStartThreshold` and begin now.
    try {
      await Promise.all([committed, root.batch(() => undefined)]);
    } catch (error) {
      throw await commitFailureOf({ root, path, purpose, freeBytesBefore }, error);
    }
    file.checkName();
    file.checkContent();
  };
  // LMDB writes the page that completes a commit with O_DSYNC, which on macOS reaches only the
  // cache of the drive.
  const syncer = process.platform === 'darwin' ? openSyncer(path) : undefined;
  const commits = new CommitQueue(write, COMMIT_DEADLINE_MS, syncer?.sync);
  /** After an error LMDB fails all reads of that transaction, those of sound pages too. */
  const failedRead = (error: unknown): unknown => {
    if (isOpen) root.resetReadTxn();
    return error;
  };

  return {
    get: (name, key) => {
      checkStorageKey(key);
      try {
        // A view of a buffer that the next read overwrites.
        const value = tables[name].getBinaryFast(key);
        return value === undefined ? undefined : kept(plainView(value));
      } catch (error) {
        throw failedRead(error);
      }
    },
    range: (name, { from, to, limit, reverse = false }) => {
      if (to?.length === 0) return [];
      // LMDB ignores empty and overlong bounds.
      const [low, high] = [from?.length ? cut(from) : undefined, to && cut(to)];
      const [start, end] = reverse ? [high, low] : [low, high];
      const entries = tables[name].getRange({
        limit,
        ...(start && { start }),
        ...(end && { end }),
        ...(reverse && { reverse, exclusiveStart: true, inclusiveEnd: true }),
      });
      try {
        const found = [...entries].map(({ key, value }) => ({
          key: new Uint8Array(key),
          value,
        }));
        // A damaged branch page can lead to earlier keys, and a reader of pages would never end.
        const last = found.length === limit ? found.at(-1) : undefined;
        const order = start && last && Buffer.compare(last.key, start);
        if (order !== undefined && (reverse ? order >= 0 : order < 0)) {
          throw new Error('MDB_CORRUPTED: keys are out of order');
        }
        return found;
      } catch (error) {
        throw failedRead(error);
      }
    },
    diskReads: majorFaults,
    isCold: () => prefetcher.isCold(),
    prefetch: (name, keys, done) =>
      prefetcher.prefetch(prefetched.get(name)!, keys, () => isClosing || done()),
    commit: (ops, done) => {
      let bytes = 0;
      for (const op of ops) {
        checkStorageKey(op.key);
        if (op.type === 'put') bytes += op.value.length;
        if (op.table !== LOG_TABLE && op.isPlaced !== true) bytes += SCATTERED_ROW_BYTES;
      }
      commits.add(ops, bytes, done);
    },
    waitsForThread: () => commits.waitsForThread,
    retryOnFullDisk: () => commits.retryOnFullDisk(() => isFull(freeBytesAt(path))),
    waitsForSpace: () => commits.waitsForSpace,
    writing: () => commits.writing,
    birthmark: () => birthmarkOf(path),
    usage: () => {
      const { freeBytes, totalBytes } = diskSpace(path);
      const fileBytes = statSync(path).size;
      const mapRoomBytes = Math.max(0, bytesMax - 2 * MAP_MARGIN_BYTES - fileBytes);
      return mapRoomBytes < freeBytes
        ? { fileBytes, freeBytes: mapRoomBytes, totalBytes: bytesMax, limitedBy: 'address space' }
        : { fileBytes, freeBytes, totalBytes };
    },
    reusableBytes: () => {
      const { freePages, pageSize } = countPages(environment);
      return freePages * pageSize;
    },
    pages: () => {
      const { counted, freePages } = countPages(environment);
      return [...counted, { table: 'free', pages: freePages }];
    },
    close: (done) => {
      isClosing = true;
      commits.whenIdle(() => {
        const end = once(() => {
          clearTimeout(deadline);
          done();
        });
        const deadline = setTimeout(end, CLOSE_TIMEOUT_MS);
        isOpen = false;
        syncer?.close();
        file.close();
        root.close().finally(releaseGuard).then(end, end);
      });
    },
  };
};

/** LMDB's statistics of a database … */
type Stats = {
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
  readonly entryCount: number;
};
/** … and of the file. */
type FileStats = {
  readonly free: Stats;
  readonly root: Stats;
  readonly lastPageNumber: number;
  readonly pageSize: number;
};

const META_PAGES = 2;

const countPages = ({ root, tables }: Environment) => {
  const { free, root: names, lastPageNumber, pageSize } = root.getStats() as FileStats;
  const counted = Object.entries(tables).map(([table, database]) => {
    const stats = database.getStats() as Stats;
    return { table, ...pagesOf(stats), largeBytes: stats.overflowPages * pageSize };
  });
  const named = pagesOf(names).pages + pagesOf(free).pages + META_PAGES;
  const used = counted.reduce((sum, { pages }) => sum + pages, named);
  return { counted, freePages: Math.max(0, lastPageNumber + 1 - used), pageSize };
};

const pagesOf = (stats: Stats): { readonly pages: number; readonly entries: number } => ({
  pages: stats.treeBranchPageCount + stats.treeLeafPageCount + stats.overflowPages,
  entries: stats.entryCount,
});

/**
 * Whether the page cache has room for so many `copies` of the file. Its pages do not lie in key
 * order, so otherwise those that were read ahead are dropped before their turn, again and again.
 */
export const fitsInMemory = (dataDir: string, copies = 1): boolean =>
  copies * statSync(join(dataDir, FILE)).size <= READ_AHEAD_SHARE * pageCacheRoomBytes();

/**
 * Lets `fill` copy the store of `dataDir` into an empty one in the folder `draft`, and replaces the
 * original with that. If anything fails before, the original stays.
 */
export const compactLmdbFile = async (
  dataDir: string,
  draft: string,
  fill: (original: Storage, copy: Storage) => Promise<void>,
): Promise<{ readonly bytesBefore: number; readonly bytesAfter: number }> => {
  const path = join(dataDir, FILE);
  const copy = draftOf(path);
  const bytesBefore = statSync(path).size;
  const readAhead = fitsInMemory(dataDir, 2);
  mkdirSync(draft);
  try {
    await withStorage(dataDir, { purpose: 'read', readAhead }, async (original) => {
      // The copy is written in key order, so reading ahead in it pays at any size.
      await withStorage(draft, { purpose: 'fill' }, (empty) => fill(original, empty));
      renameSync(join(draft, FILE), copy);
    });
    const bytesAfter = statSync(copy).size;
    replaceFile(copy, path);
    return { bytesBefore, bytesAfter };
  } catch (error) {
    // A node in another container has opened the original since we closed it, and deleted the copy.
    const failed = error as NodeJS.ErrnoException;
    throw failed.code === 'ENOENT' && failed.path === copy ? inUse(path) : error;
  } finally {
    rmSync(copy, { force: true });
  }
};

const withStorage = async (
  dataDir: string,
  options: LmdbOptions,
  task: (storage: Storage) => Promise<void>,
): Promise<void> => {
  const storage = openLmdbStorage(dataDir, options);
  try {
    await task(storage);
  } finally {
    await new Promise<void>((resolve) => storage.close(resolve));
  }
};

/** File systems that do not store the time of birth report 0, or the time of the last change. */
const birthmarkOf = (path: string): string | undefined => {
  // A deleted file fails the next commit. An error here would be thrown into the program around us.
  const { birthtimeNs = 0n, ctimeNs } =
    statSync(path, { bigint: true, throwIfNoEntry: false }) ?? {};
  return birthtimeNs === 0n || birthtimeNs === ctimeNs ? undefined : String(birthtimeNs);
};

type Environment = {
  readonly root: RootDatabase;
  readonly tables: Readonly<Record<StorageTable, Table>>;
  readonly bytesMax: number;
};

/** More than the files of an empty store need. */
const FIRST_FILES_BYTES = 1024 ** 2;

type Guarded = { readonly environment: Environment; readonly releaseGuard: () => void };

const openIntact = (path: string, readAhead: boolean, purpose: MapPurpose): Guarded => {
  let releaseGuard: (() => void) | undefined;
  try {
    refuseDamagedFile(path);
    ensureFile(path, {
      isNeeded: isEmpty,
      neededBytes: FIRST_FILES_BYTES,
      // With no write under way, LMDB closes within the call.
      write: (draft) => void openEnvironment(draft, true, purpose).root.close(),
    });
    ensureLockFile(path);
    releaseGuard = takeGuard(path);
    // A start replays the whole log.
    if (!readAhead) preloadTable(path, LOG_TABLE);
    const environment = openEnvironment(path, readAhead, purpose);
    // A process killed between write and sync of a commit leaves it readable in the page cache.
    // Without this sync we could show it to others before a power cut loses it.
    syncFile(path);
    syncFolder(dirname(path));
    return { environment, releaseGuard };
  } catch (error) {
    releaseGuard?.();
    throw problemOf(path, error);
  }
};

/** LMDB would abort the process in a commit that outgrows the map. */
const refuseFullMap = (path: string, bytesMax: number, together: readonly Ops[]): void => {
  let bytes = statSync(path).size + MAP_MARGIN_BYTES;
  for (const op of together.flat()) if (op.type === 'put') bytes += op.value.length;
  if (bytes <= bytesMax) return;
  throw new Error(
    `the data file has filled its ${bytesText(bytesMax)} of address space (see ulimit -v)`,
  );
};

/** Copies each value of a range out of LMDB's own buffer. LMDB's copy would get an array buffer each. */
const COPYING = {
  encoder: {
    encode: (value: Uint8Array): Uint8Array => value,
    decode: (value: Uint8Array): Uint8Array => kept(plainView(value)),
  },
};

const openEnvironment = (path: string, readAhead: boolean, purpose: MapPurpose): Environment => {
  const binary = { keyEncoding: 'binary', encoding: 'binary' } as const;
  // LMDB's types lack these options.
  const undeclared = {
    txnStartThreshold: 1,
    noReadAhead: !readAhead,
    permissionsMode: DATA_FILE_MODE,
    // Each commit merges the free-list entries that stay in memory, by default up to 75,000.
    // Lowering `maxFreeSpaceToLoad` too would hide free pages from large values, and grow the file.
    maxFreeSpaceToRetain: 5000,
  };
  const options = {
    path,
    noSubdir: true,
    maxDbs: TABLES.length + 1,
    overlappingSync: false,
    // Batches by turn have promises that nobody can catch: one that fails would end the process.
    eventTurnBatching: false,
    ...undeclared,
    ...binary,
  };
  const openTables = (root: RootDatabase): Environment['tables'] => {
    const { lastPageNumber, pageSize } = root.getStats() as FileStats;
    fillUp(path, (lastPageNumber + 1) * pageSize);
    return Object.fromEntries(
      TABLES.map((name) => [name, root.openDB({ name, ...binary, ...COPYING })]),
    ) as Record<StorageTable, Table>;
  };
  for (let reopens = 0; reopens <= REOPENS_MAX; reopens++) {
    const inode = inodeOf(path);
    const { opened: root, bytesMax } = openMapped(path, purpose, (map) =>
      openRoot({ ...options, ...map }),
    );
    if (root === undefined) throw inUse(path);
    let tables: Environment['tables'] | undefined;
    try {
      tables = claimFile(root, path, () => {
        removeDrafts(path);
        const wasReplaced = inode !== undefined && inode !== inodeOf(path);
        return wasReplaced ? undefined : openTables(root);
      });
    } finally {
      if (tables === undefined) void root.close().catch(() => undefined);
    }
    if (tables !== undefined) return { root, tables, bytesMax };
  }
  throw inUse(path);
};

const inodeOf = (path: string): bigint | undefined =>
  statSync(path, { bigint: true, throwIfNoEntry: false })?.ino;

type Ops = readonly StorageOp[];

const applyAll = (tables: Readonly<Record<StorageTable, Table>>, ops: Ops) => {
  for (const op of ops) {
    // LMDB copies the key at once, but reads the value later, in another thread.
    if (op.type === 'put') void tables[op.table].put(op.key, op.value);
    else void tables[op.table].remove(op.key);
  }
};

/** A bound longer than every key sorts like its first STORAGE_KEY_BYTES_MAX + 1 bytes. */
const cut = (bound: Uint8Array): Uint8Array =>
  bound.length > STORAGE_KEY_BYTES_MAX ? bound.subarray(0, STORAGE_KEY_BYTES_MAX + 1) : bound;
