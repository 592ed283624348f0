/** CHANGES, the batches of a watch (protocol.md). */
import { byteString } from '../core/base/ids.ts';
import type { CborWriter } from './cbor-writer.ts';
import { encodeCbor } from './cbor.ts';
import { OPS } from './client-messages.ts';
import type { ChangedRow, ChangesReply } from './client-messages.ts';
import { bytesOfContent } from './content-bytes.ts';
import { badArgument, bytesAt, bytesListAt, flagOf, nodeAt, optionsAt, stateAt } from './fields.ts';
import type { Fields } from './fields.ts';
import { contentIn } from './operation-codec.ts';

export const writeChanges = (writer: CborWriter, id: number, reply: ChangesReply): void => {
  const { rows, node, caughtUp, degraded } = reply;
  writer.array(4);
  writer.uint(OPS.changes);
  writer.uint(id);
  writer.array(rows.length);
  for (const { sort, values, content, context, state } of rows) {
    writer.array(content === undefined ? 4 : 5);
    writer.byteString(sort);
    writer.array(values.length);
    for (const value of values) writer.bytes(value);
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
