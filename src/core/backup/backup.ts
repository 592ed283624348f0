/**
 * The form of a backup: a folder with a manifest and one file for each partition of the ring it was
 * taken from. Records are whole (vector, all siblings, tombstones, seen put ids) and merge into the
 * cluster they are restored to. The local field `me` is left out, so that no restored node can mint
 * an old dot again (RULES A4).
 *
 *   manifest.json      cluster, nodes, times, and for each file its records, bytes and SHA-256
 *   p00042.records     "coterie records 1\n" │ entries, ascending by position, then key
 *   entry              length of the rest (4) │ key length (2) │ key │ record │ CRC-32 of both (4)
 *
 * A key that is not plain is packed, and the top bit of its length is set (row-keys.ts).
 */
import { uint32At } from '../base/bytes.ts';
import { FEATURES, isFeatureName, unsupported } from '../ring/features.ts';
import { byteString, keyOfBytes, showKey } from '../base/ids.ts';
import type { Key } from '../base/ids.ts';
import { unescapeKey } from '../base/key-text.ts';
import { isPackedKey, packedKey, taggedLength, unpackedKey, untagged } from '../base/row-keys.ts';
import { parseJson } from '../input/json.ts';

/** Format 2 is format 1 plus whatever the cluster features in its manifest add (RULES B6). */
const BACKUP_FORMATS: readonly number[] = [1, 2];

/** The start of a manifest: a backup stays at format 1, which every release reads, if it can. */
export const formatWith = (
  features: readonly string[],
): Pick<BackupManifest, 'format' | 'features'> =>
  features.length === 0 ? { format: 1 } : { format: 2, features };

export const MANIFEST = 'manifest.json';
export const FILE_HEAD = new TextEncoder().encode('coterie records 1\n');

export type BackupRow = { readonly key: Key; readonly record: Uint8Array };

export type BackupFile = {
  readonly partition: number;
  readonly file: string;
  readonly records: number;
  /** Size of the file. */
  readonly bytes: number;
  readonly sha256: string;
  /** Nodes whose rows of this partition were read to the end. */
  readonly sources: readonly string[];
  /** Whether these owners together hold every acknowledged write (RULES C4). */
  readonly complete: boolean;
};

export type BackupOfStrong = {
  /** As escaped text. */
  readonly prefixes: readonly string[];
  /** The cluster's floor for new versions (RULES S8). */
  readonly versionFloor: number;
};

export type BackupManifest = {
  readonly format: number;
  /** The cluster features that its records may need; absent in format 1. */
  readonly features?: readonly string[];
  /** Absent unless its cluster had strong prefixes. */
  readonly strong?: BackupOfStrong;
  readonly cluster: string;
  readonly n: number;
  readonly partitions: number;
  /** ISO 8601. */
  readonly startedAt: string;
  readonly finishedAt: string;
  readonly nodes: readonly string[];
  /** The nodes that were not read whole. The manifests of early releases lack this. */
  readonly skipped?: readonly string[];
  readonly files: readonly BackupFile[];
};

export const fileNameOf = (partition: number): string =>
  `p${String(partition).padStart(5, '0')}.records`;

/** The entries of `rows`, one after another. Throws RangeError if one is too long to be read back. */
export const encodeEntries = (
  rows: readonly BackupRow[],
  crc32: (bytes: Uint8Array) => number,
): Uint8Array => {
  const bytesOf = ({ key, record }: BackupRow): number =>
    2 + untagged(taggedLength(key)).length + record.length + CHECKSUM_BYTES;
  const long = rows.find((row) => bytesOf(row) > ENTRY_BYTES_MAX);
  if (long) throw new RangeError(`${showKey(long.key)} takes over 2 GiB, which no backup can hold`);
  const entries = new Uint8Array(rows.reduce((sum, row) => sum + LENGTH_BYTES + bytesOf(row), 0));
  const numbers = new DataView(entries.buffer);
  let at = 0;
  for (const row of rows) {
    const name = packedKey(row.key);
    const from = at + LENGTH_BYTES;
    const end = from + 2 + name.length + row.record.length;
    numbers.setUint32(at, end + CHECKSUM_BYTES - from);
    numbers.setUint16(from, taggedLength(row.key));
    for (let i = 0; i < name.length; i++) entries[from + 2 + i] = name.charCodeAt(i);
    entries.set(row.record, from + 2 + name.length);
    numbers.setUint32(end, crc32(entries.subarray(from, end)));
    at = end + CHECKSUM_BYTES;
  }
  return entries;
};

/** Each entry begins with its length, in this many bytes. */
export const LENGTH_BYTES = 4;
const CHECKSUM_BYTES = 4;
/** Node.js reads and hashes less than 2 GiB at once, so no release has written a longer entry. */
export const ENTRY_BYTES_MAX: number = 2 ** 31 - 1 - LENGTH_BYTES;

/** Decodes what follows the length; if it is damaged, returns the reason in words. */
export const decodeEntry = (
  bytes: Uint8Array,
  crc32: (bytes: Uint8Array) => number,
): BackupRow | string => {
  const end = bytes.length - CHECKSUM_BYTES;
  if (end < 3) return 'an entry too short to hold a key';
  const body = bytes.subarray(0, end);
  if (crc32(body) !== uint32At(bytes, end)) return 'an entry with a wrong checksum';
  const { length, isPacked } = untagged((body[0]! << 8) | body[1]!);
  const keyEnd = 2 + length;
  if (keyEnd > end || keyEnd === 2) return 'an entry without a key';
  const name = body.slice(2, keyEnd);
  if (isPacked && !isPackedKey(name, 0)) return 'an entry without a group or database';
  return {
    key: isPacked ? unpackedKey(byteString(name)) : keyOfBytes(name),
    record: body.slice(keyEnd),
  };
};

export type DecodedEntries = {
  readonly rows: readonly BackupRow[];
  /** How many bytes those take. */
  readonly bytes: number;
  /** How many bytes must follow them before another entry can be decoded. */
  readonly nextBytes: number;
  /** What is wrong with the entry that follows them, in words. */
  readonly damage?: string;
};

/** Decodes entries until one is damaged or cut off. Of a Buffer the records are views. */
export const decodeEntries = (
  entries: Uint8Array,
  crc32: (bytes: Uint8Array) => number,
): DecodedEntries => {
  const rows: BackupRow[] = [];
  let bytes = 0;
  while (bytes + LENGTH_BYTES <= entries.length) {
    const length = uint32At(entries, bytes);
    const nextBytes = LENGTH_BYTES + length;
    if (length === 0 || length > ENTRY_BYTES_MAX) {
      return { rows, bytes, nextBytes, damage: `an entry of ${length} bytes` };
    }
    if (bytes + nextBytes > entries.length) return { rows, bytes, nextBytes };
    const row = decodeEntry(entries.subarray(bytes + LENGTH_BYTES, bytes + nextBytes), crc32);
    if (typeof row === 'string') return { rows, bytes, nextBytes, damage: row };
    rows.push(row);
    bytes += nextBytes;
  }
  return { rows, bytes, nextBytes: LENGTH_BYTES };
};

/** Parses a manifest. Throws RangeError that names what is wrong. */
export const parseManifest = (text: string): BackupManifest => {
  let found: unknown;
  try {
    found = parseJson(text);
  } catch (error) {
    throw new RangeError(`${MANIFEST} is not JSON: ${(error as Error).message}`);
  }
  const manifest = (found ?? {}) as BackupManifest;
  if (!BACKUP_FORMATS.includes(manifest.format)) {
    const what = JSON.stringify(manifest.format);
    throw new RangeError(
      `${MANIFEST}: expected format ${BACKUP_FORMATS.join(' or ')}, found ${what}`,
    );
  }
  const { features = [] } = manifest;
  if (!Array.isArray(features) || !features.every(isFeatureName)) {
    throw new RangeError(`${MANIFEST}: expected features to be a list of names`);
  }
  const unknown = unsupported(features, FEATURES);
  if (unknown.length > 0) {
    throw new RangeError(
      `the backup needs ${unknown.join(', ')}, which only a newer version reads. Upgrade coterie.`,
    );
  }
  if (manifest.strong !== undefined && !isBackupOfStrong(manifest.strong)) {
    throw new RangeError(`${MANIFEST}: expected strong to have prefixes and a versionFloor`);
  }
  const { files, partitions, skipped = [] } = manifest;
  if (!Array.isArray(skipped) || !skipped.every((node) => typeof node === 'string')) {
    throw new RangeError(`${MANIFEST}: expected skipped to be a list of nodes`);
  }
  if (!Number.isInteger(partitions) || !Array.isArray(files)) {
    throw new RangeError(`${MANIFEST}: expected partitions and files`);
  }
  for (const [index, file] of files.entries()) {
    const { partition, records, bytes, sha256, sources } = file ?? {};
    const sound =
      [partition, records, bytes].every((each) => Number.isInteger(each) && each >= 0) &&
      /^[0-9a-f]{64}$/.test(sha256) &&
      Array.isArray(sources) &&
      // No other name, so that a restore cannot be led outside the backup's folder.
      file.file === fileNameOf(partition);
    if (!sound)
      throw new RangeError(`${MANIFEST}: invalid entry for ${file?.file ?? `file ${index + 1}`}`);
  }
  return manifest;
};

const isBackupOfStrong = (strong: BackupOfStrong | null): boolean =>
  Array.isArray(strong?.prefixes) &&
  strong.prefixes.every((text) => typeof text === 'string' && unescapeKey(text)?.length) &&
  Number.isSafeInteger(strong.versionFloor) &&
  strong.versionFloor >= 0;

/** What a node is to a partition while a page of it is read. */
export type Standing = {
  /** The version of the partition's register, and the number of owners it names. */
  readonly register: number;
  readonly owners: number;
  /** Whether the node owns the partition and holds all of it. */
  readonly isComplete: boolean;
};

/** The answer to `backup.tree`. */
export type BackupTree = {
  readonly node: string;
  readonly standing: Standing;
  /** The leaves of the partition's Merkle tree; absent if it is empty. */
  readonly leaves?: Uint8Array;
};

/** The answer to `backup.page`. */
export type BackupPage = {
  readonly node: string;
  readonly standing: Standing;
  /** As in a file, except that large collections lack their segments. */
  readonly entries: Uint8Array;
  readonly records: number;
  readonly lacksSegments: boolean;
  /** The cluster features that the entries may need. */
  readonly features: readonly string[];
  /** The leaves that end in this page, and whose rows did not add up to their hashes. */
  readonly unaccounted: readonly number[];
  /** How far into the partition the page ends, 0 to 1. */
  readonly reach: number;
  /** How long to wait before asking for another page. */
  readonly restMs: number;
  /** The argument `after` of the next page; absent on the last. */
  readonly next?: Uint8Array;
};

/** How reading a partition from one node ended; `changed`: its standing differed at the end. */
export type Reading = Standing | 'silent' | 'changed';

/**
 * C4, for a reader: whether enough complete owners were read to meet every write of `w` acks. All
 * must be under one register, since a node that gave the partition away meanwhile answers with what
 * is left. Where there are fewer owners than `n`, those that went may have been among the W that
 * acknowledged.
 */
export const meetsEveryWrite = (
  readings: readonly Reading[],
  { n, w }: { readonly n: number; readonly w: number },
): boolean => {
  const whole = readings.filter(
    (each): each is Standing => typeof each !== 'string' && each.isComplete,
  );
  return whole.some(({ register, owners }) => {
    const alike = whole.filter((other) => other.register === register).length;
    return alike >= Math.min(owners, Math.max(owners, n) - Math.min(w, n) + 1);
  });
};
