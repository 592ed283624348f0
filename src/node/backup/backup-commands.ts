/**
 * How records leave a node for a backup and come back from one (`coterie backup`, `restore`), page by
 * page: the node writes no file and keeps no state of it, but of a record that comes in pieces. Taking a
 * page in twice is the same as once, since records merge.
 */
import { ENTRY_BYTES_MAX } from '../../core/backup/backup.ts';
import { decodeBundle } from '../../core/backup/bundle.ts';
import { CoterieError } from '../../core/base/errors.ts';
import { byteString, partitionId, showKey } from '../../core/base/ids.ts';
import type { Key, NodeId } from '../../core/base/ids.ts';
import { NOTHING_CARRIED } from '../../core/load/admission.ts';
import {
  decodeRecord,
  encodeRecord,
  fullSizeOf,
  isSegmentedForm,
  isTypedForm,
} from '../../core/record/record-bytes.ts';
import {
  COLLECTIONS,
  DATABASES,
  DATATYPES,
  GROUPS,
  featureOfKey,
  neededForRecords,
  unsupported,
} from '../../core/ring/features.ts';
import { isDead } from '../../core/record/reap.ts';
import { SEGMENT_ID_BYTES } from '../../core/record/segment-list.ts';
import type { SegmentId } from '../../core/record/segment-list.ts';
import { versionIn } from '../../core/strong/register.ts';
import type { Admission } from '../background/admission-desk.ts';
import type { NodeEvents } from '../capability/capability.ts';
import type { StrongKeys } from '../ring/strong-keys.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Digest } from '../../ports/digest.ts';
import { badArgument, itemOfKey, keyOfItem } from '../../wire/fields.ts';
import type { FailedReply, KeyedRecord } from '../../wire/peer-messages.ts';
import type { KeyItem } from '../../wire/fields.ts';
import { uintArgument } from '../capability/admin-commands.ts';
import type { AdminArguments, AdminCommands } from '../capability/admin-commands.ts';
import type { Config } from '../config/config.ts';
import type { ClusterFeatures } from '../membership/cluster-features.ts';
import type { ClusterMap } from '../membership/cluster-map.ts';
import type { Completeness } from '../replica/completeness.ts';
import type { ReapRounds } from '../replica/reap-rounds.ts';
import type { Replica } from '../replica/replica.ts';
import type { RingView } from '../ring/ring-view.ts';
import type { RecordStore } from '../storage/record-store.ts';
import { stateRefusal } from '../coordinator/refusals.ts';
import { RecordUploads } from './record-uploads.ts';
import type { NodeState } from '../telemetry/status.ts';
import { keyOfRingKey } from '../storage/stored.ts';

export type BackupParts = {
  readonly self: NodeId;
  readonly map: Pick<ClusterMap, 'cluster'>;
  readonly features: Pick<ClusterFeatures, 'enabled'>;
  readonly ring: RingView;
  readonly store: RecordStore;
  readonly replica: Replica;
  readonly completeness: Completeness;
  readonly rounds: ReapRounds;
  readonly config: Config;
  readonly clock: Clock;
  readonly digest: Digest;
  readonly admission: Admission;
  readonly state: () => NodeState;
  readonly strongKeys: StrongKeys;
  readonly events: Pick<NodeEvents, 'strongKeyRestored'>;
};

/** What a page holds at most; a larger record travels alone. */
const PAGE_ROWS = 500;
const PAGE_BYTES = 1024 * 1024;
/** Rows that are read beyond the end of a page are read in vain. */
const READ_ROWS_MAX = 32;

export const backupCommands = (parts: BackupParts): AdminCommands => {
  const { self, ring, store, completeness, config, admission, clock } = parts;
  const uploads = new RecordUploads(parts.clock, ENTRY_BYTES_MAX);
  // The command asks the owners in turn, and each of them rests while it waits for the others.
  let answeredAtMs = 0;
  return {
    /** What this node holds, and of what it may lack nothing. */
    'backup.plan': (_, answer) => {
      const { n, partitions, table } = ring.inForce;
      if (table.length === 0) throw new CoterieError('NOT_READY', `${self} knows no ring yet`);
      const owned = ring.owned();
      answer({
        node: self,
        cluster: parts.map.cluster,
        n,
        w: config.defaultW,
        partitions,
        owned,
        held: [...store.partitionsHeld()].sort((a, b) => a - b),
        complete: owned.filter((partition) => completeness.isComplete(partition)),
      });
    },
    /**
     * Records of a partition behind `after`, ascending by ring key; `next`: where to go on, if anywhere.
     * With each page how the node stands to the partition: it may give it away between two of them.
     */
    'backup.read': (args, answer) => {
      const partition = uintArgument(args, 'partition', ring.inForce.partitions);
      if (partition === undefined) throw badArgument('the argument partition', 'a partition', null);
      const after = args['after'] == null ? undefined : placeArgument(args['after']);
      const id = partitionId(partition);
      const begunAtMs = clock.monotonicMs();
      const page = pageOf(parts, partition, after);
      // After the page: a damaged row in it is left out, and the partition complete no more.
      const standing = {
        register: ring.versionOf(id),
        owners: ring.ownersIn(id).length,
        isComplete: ring.isOwner(id) && completeness.isComplete(id),
      };
      const features = featuresOf(parts, page.rows);
      checkReader(args, features);
      const bytes = page.rows.reduce((sum, [, record]) => sum + record.length, 0);
      const carried = { ...NOTHING_CARRIED, bytes, heldMs: clock.monotonicMs() - begunAtMs };
      const reply: typeof answer = (result) => {
        answeredAtMs = clock.monotonicMs();
        answer(result);
      };
      const rested = admission.paced('backup', () => carried, reply, answeredAtMs);
      rested({ node: self, standing, features, ...page });
    },
    /** The next page of those segments of a large collection that this node still has. */
    'backup.segments': (args, answer) => {
      const key = keyOfItem(args['key'], 'the argument key');
      answer({ node: self, segments: store.segments.read(key, idsOf(args), PAGE_BYTES) });
    },
    /** A piece of a record that no frame of a client can hold. */
    'restore.part': (args, answer) => {
      const uploaded = uploads.take(args);
      if (uploaded.type === 'partly') return answer({ node: self, have: uploaded.have });
      restoreAll(parts, [checkedRow(parts, uploaded)], (refused) =>
        answer(refused ?? { node: self, have: uploaded.record.length }),
      );
    },
    'restore.write': (args, answer) => {
      const rows = rowsOf(parts, args);
      restoreAll(parts, rows, (refused) => answer(refused ?? { node: self, taken: rows.length }));
    },
  };
};

/** The features that a row needs, which is often less than the cluster has enabled. */
const featuresUsedBy = (key: Key, record: Uint8Array): readonly string[] => [
  ...(isTypedForm(record) ? [DATATYPES] : []),
  ...(isSegmentedForm(record) ? [COLLECTIONS] : []),
  ...[featureOfKey(key)].filter((feature) => feature !== undefined),
];

/** Those that `featuresUsedBy` looks for. */
const OF_KNOWN_USE: readonly string[] = [COLLECTIONS, DATABASES, DATATYPES, GROUPS];

/** What a reader of these rows has to support. A feature of unknown use counts as used. */
const featuresOf = ({ features }: BackupParts, rows: readonly PageRow[]): readonly string[] => {
  const used = rows.flatMap(([key, record]) => featuresUsedBy(keyOfItem(key), record));
  return neededForRecords(features.enabled).filter(
    (feature) => used.includes(feature) || !OF_KNOWN_USE.includes(feature),
  );
};

/** An older command names no features, and would write such rows under wrong keys. */
const checkReader = ({ features }: AdminArguments, needed: readonly string[]): void => {
  const [lacking] = unsupported(needed, Array.isArray(features) ? features : []);
  if (lacking === undefined) return;
  const message = `these records use the feature ${lacking}: back them up with a newer release`;
  throw new CoterieError('UNSUPPORTED_VERSION', message);
};

type PageRow = readonly [key: KeyItem, record: Uint8Array];

const pageOf = (
  { admission, store, replica }: BackupParts,
  partition: number,
  after: Uint8Array | undefined,
) => {
  const rows: PageRow[] = [];
  let bytes = 0;
  let from = after;
  const stepBytes = Math.min(PAGE_BYTES, admission.stepBytes);
  // A few at first: values may be large.
  for (let many = 8; rows.length < PAGE_ROWS; many = Math.min(2 * many, READ_ROWS_MAX)) {
    const { entries, next } = store.recordsFrom(partitionId(partition), from, many);
    for (const { ringKey, record: held } of entries) {
      const key = keyOfRingKey(ringKey);
      // The replica gives a damaged row up, to be fetched anew: it is never handed out.
      const record = held === 'corrupt' ? replica.readDamaged(key) : held;
      from = ringKey;
      if (record === undefined) continue;
      const encoded = encodeRecord(record, 'with-values');
      bytes += fullSizeOf(encoded);
      rows.push([itemOfKey(key), encoded]);
      if (bytes >= stepBytes) return { rows, next: ringKey };
    }
    if (next === undefined) return { rows };
    from = next;
  }
  return { rows, next: from };
};

/** Merges the plain rows, and writes those of strong keys by consensus where they are absent. */
const restoreAll = (
  parts: BackupParts,
  rows: readonly KeyedRecord[],
  done: (refusal?: CoterieError) => void,
): void => {
  const { store, events, strongKeys } = parts;
  const plain = rows.filter(({ key }) => strongKeys.shardOf(key) === undefined);
  const refused = plainRefusal(parts, plain) ?? mergeAll(parts, plain);
  if (refused !== undefined) return done(refused);
  let [left, failure]: [number, FailedReply | undefined] = [
    rows.length - plain.length + 1,
    undefined,
  ];
  const ended = (failed?: FailedReply): void => {
    failure ??= failed;
    if (--left === 0)
      done(failure && new CoterieError(failure.code, failure.message, failure.details));
  };
  for (const { key, record } of rows) {
    const shard = strongKeys.shardOf(key);
    if (shard !== undefined) events.strongKeyRestored(key, decodeRecord(record), ended);
  }
  store.whenAllDurable(() => ended());
};

/** A key that was strong must not come back as a plain one. */
const plainRefusal = (
  { strongKeys }: BackupParts,
  rows: readonly KeyedRecord[],
): CoterieError | undefined => {
  for (const { key, record } of rows) {
    const objection = strongKeys.objectionTo(key);
    if (objection !== undefined) return new CoterieError('NOT_READY', objection);
    const decoded = decodeRecord(record);
    if (versionIn(decoded) === 0 || isDead(decoded, 0)) continue;
    const message = `${showKey(key)} was strong: run \`coterie strong add\` for its prefix first`;
    return new CoterieError('BAD_ARGUMENT', message);
  }
  return undefined;
};

/**
 * Merges the rows here and has the other owners told; what forbids it, with nothing promised. Of what
 * this node owns those that are down are told by anti-entropy: hints for them would only pile up.
 */
const mergeAll = (parts: BackupParts, rows: readonly KeyedRecord[]): CoterieError | undefined => {
  const { self, ring, store, replica, rounds, state } = parts;
  // One that has left answers operators, but nobody would take the rows from it.
  const absence = stateRefusal(state());
  if (absence !== undefined) return new CoterieError(absence.code, absence.message);
  const used = rows.flatMap(({ key, record }) => featuresUsedBy(key, record));
  const [lacking] = unsupported(used, parts.features.enabled);
  if (lacking !== undefined) {
    return new CoterieError('NOT_READY', `${self} has not enabled the cluster feature ${lacking}`);
  }
  for (const { key, record } of rows) {
    const refusal = store.refusalOf('put');
    if (refusal !== undefined) return new CoterieError(refusal.code, `${self}: ${refusal.message}`);
    const owners = ring.ownersOf(key);
    const told = owners.includes(self)
      ? owners.filter((owner) => owner !== self && ring.healthOf(owner) !== 'down')
      : owners;
    if (
      !store.hints.hasRoomFor(told, key) ||
      !replica.takeAll({ entries: [{ key, record }], round: rounds.current })
    ) {
      const message = `the hint store of ${self} is full: wait until the other owners have caught up`;
      return new CoterieError('OVERLOADED', message, { retryAfterMs: RETRY_MS });
    }
    for (const owner of told) replica.keepHint(key, owner);
  }
  return undefined;
};

const RETRY_MS = 1000;

const placeArgument = (item: unknown): Uint8Array => {
  if (item instanceof Uint8Array) return item;
  throw badArgument('the argument after', 'a byte string', item);
};

const isSegmentId = (id: unknown): id is Uint8Array =>
  id instanceof Uint8Array && id.length === SEGMENT_ID_BYTES;

const idsOf = ({ ids }: AdminArguments): readonly SegmentId[] => {
  if (Array.isArray(ids) && ids.every(isSegmentId)) return ids.map((id) => byteString(id));
  throw badArgument('the argument ids', `byte strings of ${SEGMENT_ID_BYTES} bytes`, ids);
};

/** Checked whole before anything is merged. */
const rowsOf = (parts: BackupParts, { rows }: AdminArguments): readonly KeyedRecord[] => {
  if (!Array.isArray(rows)) throw badArgument('the argument rows', 'an array', rows);
  return rows.map((row: unknown): KeyedRecord => {
    const [name, record] = Array.isArray(row) ? (row as unknown[]) : [];
    if (name === undefined || !(record instanceof Uint8Array)) {
      throw badArgument('a row', 'a key and a record', row);
    }
    return checkedRow(parts, { key: keyOfItem(name), record });
  });
};

/** Takes the record out of its bundle, and keeps its segments in memory for this turn. */
const checkedRow = (
  { config, digest, store }: BackupParts,
  { key, record: bundle }: KeyedRecord,
): KeyedRecord => {
  // A record has to fit a frame between nodes, with what surrounds it there.
  const bytesMax = config.links.peerFrameBytesMax - 64 * 1024 - key.length;
  try {
    const { record, segments } = decodeBundle(bundle, digest.md5);
    if (record.length > bytesMax) throw new RangeError(`it has over ${bytesMax} bytes`);
    for (const [id, segment] of segments) store.segments.keep(key, segment, id);
    return { key, record };
  } catch (error) {
    throw new CoterieError('BAD_ARGUMENT', `a record: ${(error as Error).message}`);
  }
};
