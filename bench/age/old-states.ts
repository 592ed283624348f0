/** Builds the states that many writers leave, each of which has incremented every counter. */
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { recordFilesIn } from '../../src/cli/backup/records-writer.ts';
import type { Entries } from '../../src/cli/backup/records-writer.ts';
import { MANIFEST, encodeEntries, fileNameOf, formatWith } from '../../src/core/backup/backup.ts';
import type { BackupManifest } from '../../src/core/backup/backup.ts';
import { encodeBundle } from '../../src/core/backup/bundle.ts';
import { actorId, keyOfText, putId, startId } from '../../src/core/base/ids.ts';
import { whole } from '../../src/core/base/slices.ts';
import { FIELDS } from '../../src/core/datatypes/entry-bytes.ts';
import { SegmentedMap } from '../../src/core/datatypes/segments/segmented-map.ts';
import { EMPTY_STATE, compareDotted } from '../../src/core/datatypes/state.ts';
import type { Field, State } from '../../src/core/datatypes/state.ts';
import { typedValueOf } from '../../src/core/datatypes/typed-writes.ts';
import { encodeRecord } from '../../src/core/record/record-bytes.ts';
import { EMPTY_RECORD, contextOf, merge, write } from '../../src/core/record/record.ts';
import { segmentIdOf } from '../../src/core/record/segment-list.ts';
import type { SegmentId } from '../../src/core/record/segment-list.ts';
import { COLLECTIONS, DATATYPES } from '../../src/core/ring/features.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';

/** Each writer has made so many writes, and has added SUM to each counter. */
const WRITES = 5000;
export const SUM = 50;

/** The id of the `nth` writer. Like a real one, it does not tell its age. */
export const writerAt = (nth: number): string =>
  createHash('md5').update(String(nth)).digest('hex').slice(0, 16);

/** A SET has removed the runs of the first `reset` writers. The last writer is number `last`. */
export const oldCounter = (writers: number, reset = 0, last = writers - 1): State => {
  const ids = Array.from({ length: writers }, (_, nth) => writerAt(nth < writers - 1 ? nth : last));
  const runs = ids.map((writer) => ({ writer, seq: WRITES, since: 1, sum: BigInt(SUM) }));
  const markOf = (id: string): string => actorId(startId(id), 0) + WRITES.toString(16);
  return {
    ...EMPTY_STATE,
    writers: new Map(ids.map((id) => [id, { seq: WRITES, mark: markOf(id) }])),
    counter: {
      runs: runs.slice(reset).toSorted(compareDotted),
      removed: runs.slice(0, reset).toSorted(compareDotted),
    },
  };
};

export const fieldNames = (count: number): string[] =>
  Array.from({ length: count }, (_, at) => `f${at}`);

export const oldHash = (writerCount: number, fieldCount: number, last = writerCount - 1): State => {
  const { writers, counter } = oldCounter(writerCount, 0, last);
  // The counter is read back from a segment, so that it is encoded only once.
  const one = SegmentedMap.of(FIELDS, [['', { values: [], counter }]]);
  const field: Field = one.copy().get('')!;
  const all = SegmentedMap.of(
    FIELDS,
    fieldNames(fieldCount).map((name) => [name, field]),
  );
  const dot = { writer: writerAt(last), seq: WRITES };
  const fields = whole(all.sealed(dot, DEFAULT_CONFIG.collections.inlineBytesMax));
  return { ...EMPTY_STATE, writers, fields };
};

/** The two sides of a cut, on each of which one more writer has incremented every field. */
export const oldSiblings = (writerCount: number, fieldCount: number): readonly State[] =>
  [0, 1].map((side) => oldHash(writerCount + 1, fieldCount, writerCount + side));

/** A record of one state or of concurrent ones, with its segments, as a backup holds it. */
export const bundleOf = (states: State | readonly State[], nowMs: number): Uint8Array => {
  const segments = new Map<SegmentId, Uint8Array>();
  const records = [states].flat().map((state, at) => {
    const value = typedValueOf(state, (segment) => {
      const id = segmentIdOf(nodeDigest.md5, segment);
      segments.set(id, segment);
      return id;
    });
    const ids = { actor: actorId(startId(writerAt(at)), 0), putId: putId(writerAt(at)) };
    const mint = { ...ids, ...value, writtenAt: nowMs, nowMs, mode: 'causal' } as const;
    const written = write(EMPTY_RECORD, contextOf(EMPTY_RECORD), mint);
    if (written.type !== 'minted') throw new Error(`the first write was ${written.type}`);
    return written.record;
  });
  const record = records.reduce((a, b) => merge(a, b));
  return encodeBundle({ record: encodeRecord(record, 'with-values'), segments });
};

/** Writes a backup of one key into `dir`, for `coterie restore`. */
export const writeBackup = async (dir: string, key: string, bundle: Uint8Array): Promise<void> => {
  async function* pages(): AsyncGenerator<Entries> {
    const rows = [{ key: keyOfText(key), record: bundle }];
    yield { entries: encodeEntries(rows, nodeDigest.crc32), records: 1 };
  }
  mkdirSync(dir, { recursive: true });
  const [file, now] = [fileNameOf(0), new Date().toISOString()];
  const written = await recordFilesIn(dir).write(file, pages(), () => true);
  const manifest: BackupManifest = {
    ...formatWith([DATATYPES, COLLECTIONS]),
    cluster: 'built',
    n: 1,
    partitions: 1,
    startedAt: now,
    finishedAt: now,
    nodes: ['n1'],
    files: [{ partition: 0, file, ...written, sources: ['n1'], complete: true }],
  };
  writeFileSync(join(dir, MANIFEST), JSON.stringify(manifest));
};
