/** CHANGES, the batches of a watch (protocol.md). */
import { byteString } from '../core/base/ids.ts';
import { CborWriter } from './cbor-writer.ts';
import { encodeCbor } from './cbor.ts';
import { OPS } from './client-messages.ts';
import type { ChangedRow, ChangesReply } from './client-messages.ts';
import { bytesOfContent } from './content-bytes.ts';
import { badArgument, bytesAt, bytesListAt, flagOf, nodeAt, optionsAt, stateAt } from './fields.ts';
import type { Fields } from './fields.ts';
import { contentIn } from './operation-codec.ts';

/** Shorter values cost less to copy than to send as parts of their own. */
const SHARED_BYTES_MIN = 1024;

/** The frame of a batch in parts. Those at odd indexes are its long values themselves. */
export const partsOfChanges = (id: number, reply: ChangesReply): readonly Uint8Array[] => {
  const writer = new CborWriter();
  const gaps: (readonly [offset: number, value: Uint8Array])[] = [];
  writeChanges(writer, id, reply, (value) => {
    if (value.length < SHARED_BYTES_MIN) writer.bytes(value);
    else gaps.push([writer.gap(value.length), value]);
  });
  const rest = writer.take();
  const parts = gaps.flatMap(([offset, value], at) => [
    rest.subarray(gaps[at - 1]?.[0], offset),
    value,
  ]);
  return [...parts, rest.subarray(gaps.at(-1)?.[0])];
};

export const writeChanges = (
  writer: CborWriter,
  id: number,
  reply: ChangesReply,
  writeValue = (value: Uint8Array): void => writer.bytes(value),
): void => {
  const { rows, node, caughtUp, degraded } = reply;
  writer.array(4);
  writer.uint(OPS.changes);
  writer.uint(id);
  writer.array(rows.length);
  for (const { sort, values, content, context, state } of rows) {
    writer.array(content === undefined ? 4 : 5);
    writer.byteString(sort);
    writer.array(values.length);
    for (const value of values) writeValue(value);
    writer.bytes(context);
    writer.ascii(state);
    if (content !== undefined) writer.item(bytesOfContent(content));
  }
  writer.item(encodeCbor({ node, ...(caughtUp && { caughtUp }), ...(degraded && { degraded }) }));
};

/** Throws CoterieError on a wrong shape. */
export const changesOf = (fields: Fields): ChangesReply => {
  const items = fields[2];
  if (!Array.isArray(items)) throw badArgument('the rows', 'an array', items);
  const rows = items.map((row: unknown): ChangedRow => {
    if (!Array.isArray(row)) throw badArgument('a row', 'an array', row);
    return {
      sort: byteString(bytesAt(row, 0, 'the sort key')),
      values: bytesListAt(row, 1, 'the values'),
      context: bytesAt(row, 2, 'the context'),
      state: stateAt(row, 3),
      ...contentIn(row[4]),
    };
  });
  const options = optionsAt(fields, 3);
  return {
    type: 'changes',
    rows,
    node: nodeAt([options['node']], 0),
    caughtUp: flagOf(options, 'caughtUp'),
    degraded: flagOf(options, 'degraded'),
  };
};
