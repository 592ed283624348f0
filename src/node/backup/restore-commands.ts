/**
 * How records come back from a backup (`coterie restore`). The node keeps no state of it, but of a
 * record that comes in pieces. Taking a page in twice is the same as once, since records merge.
 */
import { ENTRY_BYTES_MAX } from '../../core/backup/backup.ts';
import { decodeBundle } from '../../core/backup/bundle.ts';
import { CoterieError } from '../../core/base/errors.ts';
import { showKey } from '../../core/base/ids.ts';
import type { NodeId } from '../../core/base/ids.ts';
import { isDead } from '../../core/record/reap.ts';
import { decodeRecord } from '../../core/record/record-bytes.ts';
import { unsupported } from '../../core/ring/features.ts';
import { versionIn } from '../../core/strong/register.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Digest } from '../../ports/digest.ts';
import { badArgument, keyOfItem } from '../../wire/fields.ts';
import type { FailedReply, KeyedRecord } from '../../wire/peer-messages.ts';
import type { AdminArguments, AdminCommands } from '../capability/admin-commands.ts';
import type { NodeEvents } from '../capability/capability.ts';
import type { Config } from '../config/config.ts';
import { stateRefusal } from '../coordinator/refusals.ts';
import type { ClusterFeatures } from '../membership/cluster-features.ts';
import type { ReapRounds } from '../replica/reap-rounds.ts';
import type { Replica } from '../replica/replica.ts';
import type { RingView } from '../ring/ring-view.ts';
import type { StrongKeys } from '../ring/strong-keys.ts';
import type { RecordStore } from '../storage/record-store.ts';
import type { NodeState } from '../telemetry/status.ts';
import { RecordUploads } from './record-uploads.ts';
import { featuresUsedBy } from './row-features.ts';

export type RestoreParts = {
  readonly self: NodeId;
  readonly features: Pick<ClusterFeatures, 'enabled'>;
  readonly ring: RingView;
  readonly store: RecordStore;
  readonly replica: Replica;
  readonly rounds: ReapRounds;
  readonly config: Config;
  readonly clock: Clock;
  readonly digest: Digest;
  readonly state: () => NodeState;
  readonly strongKeys: StrongKeys;
  readonly events: Pick<NodeEvents, 'strongKeyRestored'>;
};

export const restoreCommands = (parts: RestoreParts): AdminCommands => {
  const { self } = parts;
  const uploads = new RecordUploads(parts.clock, ENTRY_BYTES_MAX);
  return {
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

/** Merges the plain rows, and writes those of strong keys by consensus where they are absent. */
const restoreAll = (
  parts: RestoreParts,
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
  { strongKeys }: RestoreParts,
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
const mergeAll = (parts: RestoreParts, rows: readonly KeyedRecord[]): CoterieError | undefined => {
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

/** Checked whole before anything is merged. */
const rowsOf = (parts: RestoreParts, { rows }: AdminArguments): readonly KeyedRecord[] => {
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
  { config, digest, store }: RestoreParts,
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
