/** `coterie backup`: copies whole records out of a running cluster. */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { open, rename, writeFile } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import type { Command } from 'commander';
import { CoterieError } from '../../client/index.ts';
import type { Client } from '../../client/index.ts';
import {
  FILE_HEAD,
  MANIFEST,
  encodeEntry,
  fileNameOf,
  formatWith,
  meetsEveryWrite,
} from '../../core/backup/backup.ts';
import type {
  BackupFile,
  BackupManifest,
  BackupRow,
  Reading,
  Standing,
} from '../../core/backup/backup.ts';
import { compareBytes } from '../../core/quorum/key-page.ts';
import { partitionId } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { decodeRecord, encodeRecord } from '../../core/record/record-bytes.ts';
import { merge } from '../../core/record/record.ts';
import { nodeDigest } from '../../adapters/node-digest.ts';
import { syncFolder } from '../../adapters/sync-to-disk.ts';
import { recordKey } from '../../node/storage/stored.ts';
import { partitionsIn, refuseUnfinished } from './backup-files.ts';
import { print, withClient, withConnection } from '../data/data.ts';
import type { ConnectionFlags } from '../data/data.ts';
import { CommandFailure, EXIT, usage } from '../shared/exit.ts';
import { reachNode } from '../admin/node-clients.ts';
import { ask, statusOf } from '../admin/operator.ts';
import { filledSiteOf, nodesOfSite } from './asked-site.ts';
import { backupOfStrong } from './strong-keys.ts';
import { bytesText } from '../../core/base/bytes-text.ts';
import { Progress } from '../shared/progress.ts';
import { positionOf } from '../../core/ring/position.ts';
import { FEATURES, STRONG } from '../../core/ring/features.ts';
import { keyOfItem } from '../../client/calls/inputs.ts';
import type { KeyItem } from '../../client/calls/inputs.ts';
import { decodeBundle, encodeBundle } from '../../core/backup/bundle.ts';
import type { SegmentId } from '../../core/record/segment-list.ts';
import { readSegments } from './page-segments.ts';

type BackupFlags = ConnectionFlags & { readonly partition?: string; readonly partial?: boolean };

type Plan = {
  readonly node: string;
  readonly cluster: string;
  readonly n: number;
  readonly w: number;
  readonly partitions: number;
  readonly owned: readonly number[];
  readonly held: readonly number[];
  readonly complete: readonly number[];
};

type Page = {
  readonly node: string;
  readonly standing: Standing;
  readonly rows: readonly (readonly [KeyItem, Uint8Array])[];
  readonly next?: Uint8Array;
  /** The cluster features that the rows may need. An earlier release does not say. */
  readonly features?: readonly string[];
};

type Source = { readonly plan: Plan; readonly client: Client };

/** How often to reread a partition that moves: its owners may change again meanwhile. */
const AGAIN_MAX = 16;

/** By node. */
type Readings = Map<string, Reading>;

export const addBackupCommand = (program: Command): void => {
  withConnection(
    program.command('backup').argument('<dir>'),
    'backup /backups/monday --url ws://127.0.0.1:7400',
  )
    .description('copy every record of a running cluster into an empty folder')
    .option('--partition <list>', 'only these partitions, separated by commas')
    .option('--partial', 'finish even if so few replicas answer that some writes may be missing')
    .action((dir: string, flags: BackupFlags) =>
      withClient(flags, (client) => backUp(client, dir, flags)),
    );
};

const backUp = async (client: Client, dir: string, flags: BackupFlags): Promise<void> => {
  await refuseUnfinished(dir);
  if (existsSync(dir) && readdirSync(dir).length > 0) throw usage(`${dir} is not empty`);
  const site = await filledSiteOf(client);
  const strong = await backupOfStrong(client);
  const startedAt = new Date().toISOString();
  let sources = await sourcesOf(client, flags);
  try {
    const { partitions, cluster, n } = sources[0]!.plan;
    const wanted = partitionsIn(flags.partition, partitions);
    mkdirSync(dir, { recursive: true });
    const progress = new Progress('partitions', wanted.length, flags.json !== true);
    const files: BackupFile[] = [];
    const features = new Set<string>();
    let dropped: readonly Source[] = [];
    for (const partition of wanted) {
      let read = await backUpPartition(dir, partition, sources, progress);
      // It has moved, perhaps to nodes that joined since, or that were silent for a while.
      for (let again = 0; again < AGAIN_MAX && !read.file.complete; again++) {
        if (!read.hasMoved && dropped.length === 0) break;
        await closeAll(sources);
        sources = await sourcesOf(client, flags);
        dropped = [];
        read = await backUpPartition(dir, partition, sources, progress);
      }
      // If the others suffice, do not wait for silent nodes at every further partition.
      if (read.file.complete && read.silent.length > 0) {
        dropped = read.silent;
        await closeAll(dropped);
        sources = sources.filter((each) => !dropped.includes(each));
      }
      if (!read.file.complete && flags.partial !== true) {
        throw new CommandFailure(
          `too few owners of partition ${partition} answered, so writes may be missing and the backup was not finished; --partial accepts an incomplete backup`,
          EXIT.refused,
        );
      }
      files.push(read.file);
      for (const feature of read.features) features.add(feature);
      progress.step();
    }
    progress.end();
    const lacking = files.filter(({ complete }) => !complete).map(({ partition }) => partition);
    // An earlier release must not restore strong keys as plain ones.
    if (strong !== undefined) features.add(STRONG);
    const manifest: BackupManifest = {
      ...formatWith([...features].sort()),
      ...(strong && { strong }),
      cluster,
      n,
      partitions,
      startedAt,
      finishedAt: new Date().toISOString(),
      nodes: [...new Set(files.flatMap((file) => file.sources))],
      files,
    };
    // Last and atomically: a folder without a manifest is no backup.
    const path = join(dir, MANIFEST);
    await writeFile(`${path}.part`, `${JSON.stringify(manifest, null, 1)}\n`, { flush: true });
    await rename(`${path}.part`, path);
    syncFolder(dir);
    const records = files.reduce((sum, file) => sum + file.records, 0);
    const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
    if (flags.json === true) print({ dir, site, records, bytes, incomplete: lacking });
    else {
      process.stdout.write(`${records} records, ${bytesText(bytes)} in ${dir}\n`);
      if (site !== undefined) {
        process.stdout.write(
          `read from the site ${site}: writes that had not reached it yet are missing\n`,
        );
      }
      if (lacking.length > 0) {
        process.stdout.write(`${lacking.length} partitions may lack writes\n`);
      }
    }
  } finally {
    await closeAll(sources);
  }
};

const closeAll = async (sources: readonly Source[]): Promise<void> => {
  await Promise.all(sources.map(({ client }) => client.close('now')));
};

/** A client of each node of the site that answers, with what it holds. */
const sourcesOf = async (client: Client, flags: BackupFlags): Promise<readonly Source[]> => {
  const status = await statusOf(client);
  const asked = await Promise.all(
    nodesOfSite(status).map(async (node): Promise<Source | string> => {
      const { id } = node;
      const reached = await reachNode(client, flags, status.cluster, node);
      if ('unreachable' in reached) return `${id}: ${reached.unreachable}`;
      const own = reached.client;
      try {
        return { plan: await ask<Plan>(own, 'backup.plan'), client: own };
      } catch (error) {
        await own.close('now');
        if (!(error instanceof CoterieError)) throw error;
        return `${id}: ${error.message}`;
      }
    }),
  );
  for (const silent of asked) {
    if (typeof silent === 'string') process.stderr.write(`coterie: skipped a node: ${silent}\n`);
  }
  const sources = asked.filter((each) => typeof each === 'object');
  if (sources.length === 0) throw new CommandFailure('no node answered', EXIT.refused);
  return sources;
};

type PartitionRead = {
  readonly file: BackupFile;
  readonly hasMoved: boolean;
  /** The cluster features that any of its pages may need. */
  readonly features: ReadonlySet<string>;
  /** Nodes that did not answer to the end. */
  readonly silent: readonly Source[];
};

const backUpPartition = async (
  dir: string,
  partition: number,
  sources: readonly Source[],
  progress: Progress,
): Promise<PartitionRead> => {
  const holders = sources.filter(
    ({ plan }) => plan.held.includes(partition) || plan.owned.includes(partition),
  );
  const readings: Readings = new Map();
  const features = new Set<string>();
  const streams = holders.map((source) => rowsOf(source, partition, readings, features));
  const file = fileNameOf(partition);
  const path = join(dir, file);
  const handle = await open(`${path}.part`, 'wx');
  const written = new RecordsWriter(handle);
  try {
    for await (const row of merged(streams, partition)) {
      const bytes = await written.add(row);
      progress.moved(bytes);
    }
    await written.end();
  } finally {
    await handle.close();
  }
  await rename(`${path}.part`, path);
  const standingOf = ({ plan }: Source) => readings.get(plan.node);
  const silent = holders.filter((each) => standingOf(each) === 'silent');
  return {
    silent,
    features,
    file: {
      partition,
      file,
      ...written.summary(),
      sources: holders.filter((each) => !silent.includes(each)).map(nodeOf),
      complete: meetsEveryWrite([...readings.values()], sources[0]!.plan),
    },
    hasMoved: holders.some((each) => {
      const standing = standingOf(each)!;
      if (typeof standing === 'string') return true;
      return standing.isComplete !== each.plan.complete.includes(partition);
    }),
  };
};

const nodeOf = ({ plan }: Source): string => plan.node;

/** What one node holds of a partition, page by page; ends early if the node falls silent. */
async function* rowsOf(
  { plan, client }: Source,
  partition: number,
  readings: Readings,
  features: Set<string>,
): AsyncGenerator<BackupRow> {
  let after: Uint8Array | undefined;
  for (;;) {
    let page: Page;
    const segments = new Map<SegmentId, Uint8Array>();
    try {
      const args = { partition, features: FEATURES, ...(after === undefined ? {} : { after }) };
      // A large collection may change while it is read. The next try needs only what has changed.
      for (let again = 0; ; again++) {
        page = await ask<Page>(client, 'backup.read', args);
        if (await readSegments(client, page.rows, segments)) break;
        if (again === AGAIN_MAX) return void readings.set(plan.node, 'silent');
      }
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      readings.set(plan.node, 'silent');
      return;
    }
    // An address that several nodes share may lead to another one after a reconnect.
    if (page.node !== plan.node) return void readings.set(plan.node, 'silent');
    const before = readings.get(plan.node) ?? page.standing;
    const isSame = JSON.stringify(before) === JSON.stringify(page.standing);
    readings.set(plan.node, isSame ? page.standing : 'changed');
    for (const feature of page.features ?? []) features.add(feature);
    for (const [name, record] of page.rows) {
      yield { key: keyOfItem(name), record: encodeBundle({ record, segments }) };
    }
    after = page.next;
    if (after === undefined) return;
  }
}

type Head = { row: BackupRow; name: Uint8Array; readonly stream: AsyncGenerator<BackupRow> };

/** Merges streams of one order into one; what several nodes hold of a key becomes one record. */
async function* merged(
  streams: readonly AsyncGenerator<BackupRow>[],
  partition: number,
): AsyncGenerator<BackupRow> {
  const nameOf = (key: Key) =>
    recordKey(partitionId(partition), positionOf(nodeDigest.md5, key), key);
  const next = async (stream: AsyncGenerator<BackupRow>): Promise<Head | undefined> => {
    const { value, done } = await stream.next();
    return done === true ? undefined : { row: value, name: nameOf(value.key), stream };
  };
  let heads = (await Promise.all(streams.map(next))).filter((head) => head !== undefined);
  while (heads.length > 0) {
    const first = heads.reduce((a, b) => (compareBytes(b.name, a.name) < 0 ? b : a));
    const same = heads.filter(({ name }) => compareBytes(name, first.name) === 0);
    yield { key: first.row.key, record: mergedRecord(same.map(({ row }) => row.record)) };
    const others = heads.filter((head) => !same.includes(head));
    const advanced = await Promise.all(same.map(({ stream }) => next(stream)));
    heads = [...others, ...advanced.filter((head) => head !== undefined)];
  }
}

const mergedRecord = (records: readonly Uint8Array[]): Uint8Array => {
  const [first, ...others] = records;
  if (others.every((other) => compareBytes(other, first!) === 0)) return first!;
  const bundles = records.map((each) => decodeBundle(each, nodeDigest.md5));
  const all = bundles.map(({ record }) => decodeRecord(record)).reduce((a, b) => merge(a, b));
  const segments = new Map(bundles.flatMap((bundle) => [...bundle.segments]));
  return encodeBundle({ record: encodeRecord(all, 'with-values'), segments });
};

/** Writes the entries of one file, and sums up what the manifest says of them. */
class RecordsWriter {
  readonly #handle: FileHandle;
  readonly #sha256 = createHash('sha256');
  #pending: Uint8Array[] = [];
  #pendingBytes = 0;
  #records = 0;
  #bytes = 0;

  constructor(handle: FileHandle) {
    this.#handle = handle;
    this.#take(FILE_HEAD);
  }

  async add(row: BackupRow): Promise<number> {
    const entry = encodeEntry(row, nodeDigest.crc32);
    this.#take(entry);
    this.#records += 1;
    if (this.#pendingBytes > 1024 * 1024) await this.#write();
    return entry.length;
  }

  async end(): Promise<void> {
    await this.#write();
    await this.#handle.sync();
  }

  summary(): Pick<BackupFile, 'records' | 'bytes' | 'sha256'> {
    return { records: this.#records, bytes: this.#bytes, sha256: this.#sha256.digest('hex') };
  }

  #take(bytes: Uint8Array): void {
    this.#sha256.update(bytes);
    this.#pending.push(bytes);
    this.#pendingBytes += bytes.length;
    this.#bytes += bytes.length;
  }

  async #write(): Promise<void> {
    const { bytesWritten } = await this.#handle.writev(this.#pending);
    if (bytesWritten < this.#pendingBytes)
      throw new CommandFailure('the disk is full', EXIT.refused);
    this.#pending = [];
    this.#pendingBytes = 0;
  }
}
