/** Tells which requests and messages belong to the cluster features `groups` and `datatypes` (RULES B6). */
import type { Key } from '../../core/base/ids.ts';
import { isRowKey } from '../../core/base/row-keys.ts';
import { isTypedForm } from '../../core/record/record-bytes.ts';
import { DATATYPES, GROUPS } from '../../core/ring/features.ts';
import type { HandledRequest } from '../../wire/client-messages.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';

const isOfRow = ({ key }: { readonly key: Key }): boolean => isRowKey(key);

/** Whether a request of any type names a row or a group. */
export const requestNeedsGroups = (request: HandledRequest): boolean => {
  if ('key' in request) return isOfRow(request);
  if ('group' in request) return true;
  return 'requests' in request && request.requests.some(isOfRow);
};

/**
 * A feature that `message` belongs to and that is not among `enabled`. Pages of streams are left
 * out: they pass only between nodes with the same history (C10).
 */
export const featureAwaitedBy = (
  message: PeerMessage,
  enabled: readonly string[],
): string | undefined => {
  if (!enabled.includes(GROUPS) && needsGroups(message)) return GROUPS;
  return !enabled.includes(DATATYPES) && needsDatatypes(message) ? DATATYPES : undefined;
};

const hasTypedRecord = (holder: object): boolean =>
  'record' in holder && holder.record instanceof Uint8Array && isTypedForm(holder.record);

const needsDatatypes = (message: PeerMessage): boolean => {
  if (message.type === 'operate' || hasTypedRecord(message)) return true;
  if (message.type === 'rows') return message.rows.some(hasTypedRecord);
  if (message.type === 'site.answer') return hasTypedRecord(message.quorum ?? {});
  return 'entries' in message && message.entries.some(hasTypedRecord);
};

const needsGroups = (message: PeerMessage): boolean => {
  if ('key' in message) return isOfRow(message);
  if (message.type === 'rows.ask') return true;
  if ('put' in message) return isOfRow(message.put);
  return 'entries' in message && message.entries.some(isOfRow);
};
