/** The requests by which one node gets a batch of a restore, whichever release it runs. */
import { itemOfKey } from '../../client/calls/inputs.ts';
import type { Client } from '../../client/index.ts';
import type { BackupRow } from '../../core/backup/backup.ts';
import { PAGE_FORM, cautiousView } from '../../core/backup/restore-quorum.ts';
import type { Quorum } from '../../core/backup/restore-quorum.ts';
import type { RingShown } from '../../node/clients/admin/operator-commands.ts';
import type { PageTaken } from '../../node/clients/backup/restore-pages.ts';
import { encodePage } from '../../node/repair/streaming/page.ts';
import { ask } from '../admin/operator.ts';
import { ownersOf } from '../admin/ring.ts';
import { BATCH_BYTES } from './restore-batches.ts';
import type { Batch } from './restore-batches.ts';
import type { RestoreNode } from './restore-nodes.ts';

/** A released node does not count the rows that met newer writes. */
type Written = { readonly newer?: number };

const NO_ROWS = new Uint8Array(0);

/** The bytes of `restore.page`; undefined unless the batch is a page. */
export const pageOf = ({ kind, rows }: Batch): Uint8Array | undefined =>
  kind === 'page' ? encodePage(rows.map(({ stored }) => stored!)) : undefined;

/** Resolves once the plain rows of `batch` are on the node's disk. */
export const sendBatch = async (
  node: RestoreNode,
  { partition, rows }: Batch,
  page: Uint8Array | undefined,
  quorum: Quorum,
): Promise<PageTaken> => {
  if (node.takesPages && page !== undefined) return sendPage(node, partition, page);
  const { newer = 0 } = await sendRecords(node.client, rows);
  return { ...(await receiptOf(node, partition, quorum)), newer };
};

/** How a node that has a batch sees its partition now. */
export const receiptOf = async (
  node: RestoreNode,
  partition: number,
  quorum: Quorum,
): Promise<PageTaken> => {
  if (node.takesPages) return sendPage(node, partition, NO_ROWS);
  const [{ owners }, { nodes }] = await Promise.all([
    ownersOf(node.client, undefined, partition),
    ask<RingShown>(node.client, 'ring.show'),
  ]);
  const members = nodes.filter(({ target }) => target > 0).length;
  return { node: node.id, ...cautiousView(owners[0]!, members, quorum), newer: 0 };
};

export const sendRecords = (client: Client, rows: readonly BackupRow[]): Promise<Written> => {
  if (rows[0]!.record.length > BATCH_BYTES) return sendInParts(client, rows[0]!);
  const items = rows.map(({ key, record }) => [itemOfKey(key), record]);
  return ask<Written>(client, 'restore.write', { rows: items });
};

/** Has a node report `holders` as behind. A released node reports nobody. */
export const reportMissed = async (
  node: RestoreNode,
  holders: readonly string[],
): Promise<void> => {
  if (node.takesPages) await ask(node.client, 'restore.missed', { holders });
};

const sendPage = (node: RestoreNode, partition: number, rows: Uint8Array): Promise<PageTaken> =>
  ask<PageTaken>(node.client, 'restore.page', { form: PAGE_FORM, partition, rows });

/** Sends a record that is too large for one frame. */
const sendInParts = async (client: Client, { key, record }: BackupRow): Promise<Written> => {
  for (let at = 0; ;) {
    const bytes = record.subarray(at, at + BATCH_BYTES);
    const args = { key: itemOfKey(key), of: record.length, at, bytes };
    const answer = await ask<Written & { readonly have: number }>(client, 'restore.part', args);
    if (answer.have >= record.length) return answer;
    // The node says where to go on: it may have forgotten a piece, or received one twice.
    at = answer.have;
  }
};
