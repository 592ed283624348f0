/** Tells which requests and messages belong to the cluster feature `groups` (RULES B6). */
import type { Key } from '../../core/base/ids.ts';
import { isRowKey } from '../../core/base/row-keys.ts';
import type { HandledRequest } from '../../wire/client-messages.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';

const isOfRow = ({ key }: { readonly key: Key }): boolean => isRowKey(key);

export const requestNeedsGroups = (request: HandledRequest): boolean => {
  if ('key' in request) return isOfRow(request);
  if (request.type === 'scan') return request.groups === true;
  if (request.type === 'range' || request.type === 'watch-group') return true;
  return 'requests' in request && request.requests.some(isOfRow);
};

/** Pages of streams are left out: they pass only between nodes with the same history (C10). */
export const messageNeedsGroups = (message: PeerMessage): boolean => {
  if ('key' in message) return isOfRow(message);
  if (message.type === 'rows.ask') return true;
  if ('put' in message) return isOfRow(message.put);
  return 'entries' in message && message.entries.some(isOfRow);
};
