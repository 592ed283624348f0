/**
 * Restores the records that are not sent in pages: strong keys and large collections. The node
 * keeps state only for a record that arrives in pieces. Restoring a record twice is harmless, since
 * records merge.
 */
import { ENTRY_BYTES_MAX } from '../../../core/backup/backup.ts';
import { decodeBundle } from '../../../core/backup/bundle.ts';
import { CoterieError } from '../../../core/base/errors.ts';
import { showKey } from '../../../core/base/ids.ts';
import { isBytes } from '../../../core/base/realms.ts';
import { decodeRecord } from '../../../core/record/record-bytes.ts';
import type { Clock } from '../../../ports/clock.ts';
import { badArgument, keyOfItem } from '../../../wire/fields.ts';
import type { FailedReply, KeyedRecord } from '../../../wire/peer-messages.ts';
import type { AdminArguments, AdminCommands } from '../../runtime/capability/admin-commands.ts';
import type { NodeEvents } from '../../runtime/capability/capability.ts';
import type { ReapRounds } from '../../requests/replica/reap-rounds.ts';
import type { Replica } from '../../requests/replica/replica.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import { RecordUploads } from './record-uploads.ts';
import { checkSize, newerAmong, refusalOf } from './restored-rows.ts';
import type { RowParts } from './restored-rows.ts';

export type RestoreParts = RowParts & {
  readonly ring: RingView;
  readonly replica: Replica;
  readonly rounds: ReapRounds;
  readonly clock: Clock;
  readonly events: Pick<NodeEvents, 'strongKeyRestored'>;
};

export const restoreCommands = (parts: RestoreParts): AdminCommands => {
  const { self } = parts;
  const uploads = new RecordUploads(parts.clock, ENTRY_BYTES_MAX);
  return {
    /** Receives one piece of a record that is too large for a client frame. */
    'restore.part': (args, answer) => {
      const uploaded = uploads.take(args);
      if (uploaded.type === 'partly') return answer({ node: self, have: uploaded.have });
      restoreAll(parts, [checkedRow(parts, uploaded)], (refused, newer) =>
        answer(refused ?? { node: self, have: uploaded.record.length, newer }),
      );
    },
    'restore.write': (args, answer) => {
      const rows = rowsOf(parts, args);
      restoreAll(parts, rows, (refused, newer) =>
        answer(refused ?? { node: self, taken: rows.length, newer }),
      );
    },
  };
};

/** Merges the plain rows, and writes each absent strong key by consensus. */
const restoreAll = (
  parts: RestoreParts,
  rows: readonly KeyedRecord[],
  done: (refusal: CoterieError | undefined, newer: number) => void,
): void => {
  const { store, events, strongKeys } = parts;
  const plain = rows.filter(({ key }) => strongKeys.shardOf(key) === undefined);
  const refused = refusalOf(parts, plain) ?? mergeAll(parts, plain);
  if (refused !== undefined) return done(refused, 0);
  const newer = newerAmong(parts, plain);
  let [left, failure]: [number, FailedReply | undefined] = [
    rows.length - plain.length + 1,
    undefined,
  ];
  const ended = (failed?: FailedReply): void => {
    failure ??= failed;
    if (--left === 0)
      done(failure && new CoterieError(failure.code, failure.message, failure.details), newer);
  };
  for (const { key, record } of rows) {
    const shard = strongKeys.shardOf(key);
    if (shard !== undefined) events.strongKeyRestored(key, decodeRecord(record), ended);
  }
  store.whenAllDurable(() => ended());
};

/**
 * Merges the rows here, and stores hints for the other owners. Returns an error if it cannot, in
 * which case some rows may have been merged. For keys that this node owns, owners that are down are
 * left to anti-entropy, since their hints would only pile up.
 */
const mergeAll = (parts: RestoreParts, rows: readonly KeyedRecord[]): CoterieError | undefined => {
  const { self, ring, store, replica, rounds } = parts;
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
      const message = `the hint store of ${self} is full (replica.hintsMax), or ${self} cannot store more now. Wait until the other owners have caught up, then retry`;
      return new CoterieError('OVERLOADED', message, { retryAfterMs: RETRY_MS });
    }
    for (const owner of told) replica.keepHint(key, owner);
  }
  return undefined;
};

const RETRY_MS = 1000;

/** Validates all rows before any is merged. */
const rowsOf = (parts: RestoreParts, { rows }: AdminArguments): readonly KeyedRecord[] => {
  if (!Array.isArray(rows)) throw badArgument('the argument rows', 'an array', rows);
  return rows.map((row: unknown): KeyedRecord => {
    const [name, record] = Array.isArray(row) ? (row as unknown[]) : [];
    if (name === undefined || !isBytes(record)) {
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
  try {
    const { record, segments } = decodeBundle(bundle, digest.md5);
    checkSize(config, key, record);
    for (const [id, segment] of segments) store.segments.keep(key, segment, id);
    return { key, record };
  } catch (error) {
    const message = `cannot restore ${showKey(key)}: ${(error as Error).message}`;
    throw new CoterieError('BAD_ARGUMENT', message);
  }
};
