/** The requests of simulated clients for strong keys, and what their replies mean to the checker. */
import { byteString, bytesOfString } from '../../core/base/ids.ts';
import type { Key, PutId } from '../../core/base/ids.ts';
import type { HandledReply, HandledRequest } from '../../wire/client-messages.ts';
import type { RegisterOperation } from '../checkers/register-model.ts';
import { TRY_TIMEOUT_MS } from './tries.ts';

export type StrongCall = {
  readonly requestOf: (attempt: number) => HandledRequest;
  /** What it may have done if its outcome is unknown. */
  readonly unknown?: RegisterOperation;
  /** Undefined if `reply` tells no result. */
  readonly operationIn: (reply: HandledReply) => RegisterOperation | undefined;
};

/** What all tries of a write share. */
export type WriteId = { readonly key: Key; readonly putId: PutId; readonly writtenAt: number };

/** What a get has shown. Without a context it stands for `ifAbsent`. */
export type Condition = { readonly value: string | undefined; readonly context?: Uint8Array };

export const valueIn = (values: readonly Uint8Array[]): string | undefined =>
  values.length === 0 ? undefined : values.map((each) => byteString(each)).join(' beside ');

/** Only a `typed` get can read a collection. */
export const getCall = (key: Key, typed = false): StrongCall => ({
  requestOf: () => ({ type: 'get', key, typed, strict: false, timeoutMs: TRY_TIMEOUT_MS }),
  operationIn: (reply) =>
    reply.type === 'value'
      ? { type: 'read', value: valueIn(reply.values), version: reply.version }
      : undefined,
});

/** Without a value it deletes. */
export const putCall = (
  id: WriteId,
  value: string | undefined,
  condition?: Condition,
  expiresAt?: number,
): StrongCall => {
  const write = { type: 'write', value, onlyIf: condition && { value: condition.value } } as const;
  return {
    requestOf: (attempt) => ({
      type: 'put',
      ...id,
      value: value === undefined ? 'tombstone' : bytesOfString(value),
      contexts: condition?.context === undefined ? [] : [condition.context],
      onlyIf: condition && (condition.context === undefined ? 'absent' : 'seen'),
      expiresAt,
      attempt,
      mode: 'causal',
      strict: false,
      timeoutMs: TRY_TIMEOUT_MS,
    }),
    unknown: write,
    operationIn: (reply) => {
      if (reply.type === 'applied') return { ...write, version: reply.version };
      const isUnmet = reply.type === 'failed' && reply.code === 'CONDITION_NOT_MET';
      return isUnmet ? { type: 'unmet', value: condition?.value } : undefined;
    },
  };
};

export const incrementCall = (id: WriteId): StrongCall => ({
  requestOf: (attempt) => ({
    type: 'operate',
    ...id,
    commands: [{ name: 'incr', args: [] }],
    stopsAtError: false,
    attempt,
    timeoutMs: TRY_TIMEOUT_MS,
  }),
  unknown: { type: 'increment' },
  operationIn: (reply) =>
    reply.type === 'operated' ? { type: 'increment', result: Number(reply.results[0]) } : undefined,
});
