/** Merges what several nodes hold of one partition, a few pages at a time. */
import { nodeDigest } from '../../adapters/node-digest.ts';
import type { BackupRow } from '../../core/backup/backup.ts';
import { decodeBundle, encodeBundle } from '../../core/backup/bundle.ts';
import { byteString } from '../../core/base/ids.ts';
import { packedKey } from '../../core/base/row-keys.ts';
import { decodeRecord, encodeRecord } from '../../core/record/record-bytes.ts';
import { merge } from '../../core/record/record.ts';
import { positionOf } from '../../core/ring/position.ts';

/** Batches of rows in the order of a backup's file. */
export type RowBatches = AsyncGenerator<readonly BackupRow[]>;

/** A byte string that sorts as the row does. */
export const sortNameOf = ({ key }: BackupRow): string =>
  byteString(positionOf(nodeDigest.md5, key)) + packedKey(key);

type Named = { readonly name: string; readonly row: BackupRow };

type Input = { readonly batches: RowBatches; rows: Named[] };

/** The rows of all `inputs` in order; those of one key become one record. */
export async function* mergedRows(inputs: readonly RowBatches[]): RowBatches {
  let open = inputs.map((batches): Input => ({ batches, rows: [] }));
  try {
    for (;;) {
      await Promise.all(open.map(refill));
      open = open.filter(({ rows }) => rows.length > 0);
      if (open.length === 0) return;
      // Up to this name, every input has given all its rows.
      const end = open.map(({ rows }) => rows.at(-1)!.name).reduce((a, b) => (a < b ? a : b));
      const taken = open.flatMap(({ rows }) =>
        rows.splice(0, rows.findLastIndex(({ name }) => name <= end) + 1),
      );
      yield combined(taken.toSorted((a, b) => (a.name < b.name ? -1 : Number(a.name > b.name))));
    }
  } finally {
    await Promise.all(inputs.map((batches) => batches.return(undefined)));
  }
}

/** Leaves the input without rows only at its end. */
const refill = async (input: Input): Promise<void> => {
  while (input.rows.length === 0) {
    const next = await input.batches.next();
    if (next.done === true) return;
    input.rows = next.value.map((row) => ({ name: sortNameOf(row), row }));
  }
};

const combined = (sorted: readonly Named[]): BackupRow[] => {
  const rows: BackupRow[] = [];
  for (const { row } of sorted) {
    const before = rows.at(-1);
    if (before?.key !== row.key) rows.push(row);
    else rows[rows.length - 1] = { key: row.key, record: mergedRecord(before.record, row.record) };
  }
  return rows;
};

const mergedRecord = (ours: Uint8Array, theirs: Uint8Array): Uint8Array => {
  if (Buffer.compare(ours, theirs) === 0) return ours;
  const [a, b] = [decodeBundle(ours, nodeDigest.md5), decodeBundle(theirs, nodeDigest.md5)];
  const record = encodeRecord(merge(decodeRecord(a.record), decodeRecord(b.record)), 'with-values');
  return encodeBundle({ record, segments: new Map([...a.segments, ...b.segments]) });
};
