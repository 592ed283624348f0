/** Turns the options of gets and puts into requests, and checks the kind of an answer. */
import { CoterieError } from '../../core/base/errors.ts';
import type { Key } from '../../core/base/ids.ts';
import type { GetRequest, PutRequest } from '../../wire/client-messages.ts';
import { badArgument, uintOf } from '../../wire/fields.ts';
import { checkedTtlMs } from '../calls/option-checks.ts';
import type { GetOptions, PutOptions } from '../calls/options.ts';
import type { Values } from '../calls/values.ts';
import type { Answered } from '../transport/operation.ts';

/** A put, without what differs from try to try. */
export type NewPut = Omit<PutRequest, 'timeoutMs' | 'attempt'>;

/** `downTo`: how far the get may degrade, unless its options forbid it (RULES A13). */
export const newGet = (
  key: Key,
  { r, strict = false, degraded, scope, lastWriteWins, typed, traceparent }: GetOptions,
  downTo: GetRequest['degraded'],
) => ({
  type: 'get' as const,
  key,
  strict,
  r,
  degraded: degraded === false || strict || r !== undefined ? undefined : downTo,
  scope,
  mode: modeOf(lastWriteWins),
  typed,
  traceparent: traceparent ?? undefined,
});

/** A get, without what differs from try to try. */
export type NewGet = ReturnType<typeof newGet>;

/** `reply` if it is of `type`; throws CoterieError INTERNAL. */
export const expected = <T extends Answered['type']>(
  reply: Answered,
  type: T,
): Extract<Answered, { readonly type: T }> => {
  if (reply.type === type) return reply as Extract<Answered, { readonly type: T }>;
  throw new CoterieError('INTERNAL', `the node answered with ${reply.type}`);
};

/** Whether a write was refused, and is nowhere, since the key is not as its writer had read it. */
export const isConflict = (error: unknown): boolean => {
  // Not `instanceof`: an adapter may have a client from another copy of the package.
  const { code, outcome } = (error ?? {}) as Partial<CoterieError>;
  return code === 'CONDITION_NOT_MET' && outcome === 'refused';
};

/** Whether a write's condition failed. A copy at a silent node may still be applied (RULES A12). */
export const isUnmet = (error: unknown): error is CoterieError =>
  error instanceof CoterieError && error.code === 'CONDITION_NOT_MET';

/** The error of a call that has made an earlier write with an unknown outcome. */
export const asUnknown = (error: unknown): unknown => {
  if (!(error instanceof CoterieError)) return error;
  const { code, message, details, cause } = error;
  return new CoterieError(code, message, { ...details, outcome: 'unknown' }, cause);
};

/** Undefined leaves it to the defaults of the key's prefix. */
export const modeOf = (lastWriteWins: boolean | undefined): GetRequest['mode'] =>
  lastWriteWins === undefined ? undefined : lastWriteWins ? 'last-write-wins' : 'causal';

/** An expiry that takes the place of `ttlMs`. Programs cannot give it as an option. */
export type KeptExpiry = { readonly keptExpiry?: PutRequest['expiresAt'] };

/** What makes a put keep the expiry of `read`. Without a value there is none to keep. */
export const keepingExpiryOf = ({ state, expiresAtMs }: Values): KeptExpiry =>
  state === 'found' ? { keptExpiry: expiresAtMs ?? 'never' } : {};

/** When a put counts as written, and when it expires. Nodes refuse fractions, as `mtimeMs` has. */
export const timesOf = (
  { writtenAtMs, ttlMs: ttl, keptExpiry }: PutOptions & KeptExpiry,
  nowMs: number,
): Pick<PutRequest, 'writtenAt' | 'expiresAt' | 'ttlMs'> => {
  const writtenAt = uintOf(Math.floor(writtenAtMs ?? nowMs));
  if (writtenAt === undefined) throw badArgument('writtenAtMs', 'ms since 1970', writtenAtMs);
  const ttlMs = ttl === undefined ? undefined : checkedTtlMs(ttl);
  if (keptExpiry !== undefined || ttlMs === undefined) return { writtenAt, expiresAt: keptExpiry };
  if (ttlMs === Infinity) return { writtenAt, expiresAt: 'never' };
  return { writtenAt, expiresAt: nowMs + ttlMs, ttlMs };
};
