/** What the queries of the Data view share. Each uses an ordinary client until its signal aborts. */
import type { Client } from '../../client/api/client.ts';
import type { Turns } from '../../node/runtime/turns/turns.ts';
import { badArgument } from '../../wire/fields.ts';
import type { DataQuery } from '../data/data-messages.ts';
import { bytesOfBase64 } from '../data/value-text.ts';

export type QueryRun<Result> = {
  readonly client: Client;
  /** The queries run in the node's thread. */
  readonly turns: Pick<Turns, 'promised'>;
  readonly signal: AbortSignal;
  readonly values: 'shown' | 'hidden';
  /** Announces a newer result. It is only built if the page asks before the next one comes. */
  readonly changed: (build: () => Result | Promise<Result>) => void;
  /** Resolves when the page has written something, and after `ms` at the latest. */
  readonly untilWrite: (ms?: number) => Promise<void>;
};

export type Query<Type> = Extract<DataQuery, { readonly type: Type }>;

/** A person waits for the outcome. */
export const TIMEOUT_MS = 3000;

export const decoded = (text: unknown, what: string): Uint8Array => {
  try {
    if (typeof text === 'string') return bytesOfBase64(text);
  } catch {
    // The decoder's message does not say which field is meant.
  }
  throw badArgument(what, 'base64', text);
};
