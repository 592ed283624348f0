/** What the record of a client's request says of the request and of its replies. */
import type { Key } from '../../core/base/ids.ts';
import { isGuard } from '../../core/datatypes/commands/key-version.ts';
import type { HandledReply, HandledRequest } from '../../wire/client-messages.ts';
import { refusalIn } from './translate.ts';

export type Asked = {
  /** The type of the request, or `redis`. */
  readonly kind: string;
  /** Such as `delete` or `incrby`. */
  readonly title: () => string;
  /** The first of so many keys. */
  readonly key: Key | undefined;
  readonly keys: number;
};

export type Outcome = {
  readonly outcome: string;
  readonly message?: string;
  readonly why?: 'failed' | 'siblings';
};

const NAMES_MAX = 8;

const titleOf = (request: HandledRequest): string => {
  if (request.type === 'put') return request.value === 'tombstone' ? 'delete' : 'put';
  if (request.type !== 'operate') return request.type;
  // The client adds guards to the commands that the program has asked for.
  const own = request.commands.filter((it) => it.name !== 'noplain' && !isGuard(it));
  const names = (own.length > 0 ? own : request.commands).map(({ name }) => name);
  return [...names.slice(0, NAMES_MAX), ...(names.length > NAMES_MAX ? ['…'] : [])].join(' ');
};

/** A channel stands for a key. */
const keyIn = (request: HandledRequest): Key | undefined => {
  if (request.type === 'publish') return request.channel as Key;
  if (request.type === 'subscribe') return request.names[0] as Key | undefined;
  return 'group' in request ? request.group : 'key' in request ? request.key : undefined;
};

/** Undefined for what tools poll, and what touches no key. */
export const askedIn = (request: HandledRequest): Asked | undefined => {
  const { type: kind } = request;
  if (kind === 'status' || kind === 'ring' || kind === 'admin') return undefined;
  const first = 'requests' in request ? request.requests[0]! : request;
  const key = keyIn(first);
  const keys = 'requests' in request ? request.requests.length : Number(key !== undefined);
  return { kind, title: () => titleOf(request), key, keys };
};

/** A scan is listed once, by its first page. Further pages are kept only if they are slow or fail. */
export const continuesScan = (request: HandledRequest): boolean =>
  request.type === 'scan' && (request.partition > 0 || request.after !== undefined);

export const outcomeOf = (reply: HandledReply): Outcome => {
  if (reply.type === 'failed')
    return { outcome: reply.code, message: reply.message, why: 'failed' };
  const refusal = refusalIn(reply);
  if (refusal !== undefined) return { outcome: refusal, why: 'failed' };
  const hasSiblings = reply.type === 'value' && reply.values.length > 1;
  return hasSiblings ? { outcome: reply.type, why: 'siblings' } : { outcome: reply.type };
};

export const outcomeOfCommand = (error: string | undefined): Outcome =>
  error === undefined ? { outcome: 'done' } : { outcome: error, why: 'failed' };
