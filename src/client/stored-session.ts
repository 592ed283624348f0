/** The value that the session store keeps under a session's key, and the timestamp of a rewrite. */
import type { Values } from './calls/values.ts';
import { json, text } from './datatypes/codecs.ts';
import type { Codec } from './datatypes/codecs.ts';
import { CLOCK_SKEW_MS_MAX, lastWriteMs } from './newest-writes.ts';

export type SessionData = {
  /**
   * Without a number in `maxAge` or a date in `expires`, it lasts until the browser is closed. The
   * store treats a missing cookie alike.
   */
  readonly cookie: {
    readonly maxAge?: number | false | null | undefined;
    /** Text in a session that was read from the store, which has no `maxAge`. */
    readonly expires?: Date | string | boolean | null | undefined;
  };
};

/** Touching a session keeps `savedAtMs`, so that it never wins over a save it has not seen. */
export type Stored = {
  readonly savedAtMs: number;
  /** Set by a `compareAndSet` that kept `savedAtMs`. Each such save has a greater rank. */
  readonly rank?: number | undefined;
  readonly session: SessionData;
};

/** Like other stores, this one writes whatever `JSON.stringify` makes of a session. */
export const codec: Codec<Stored> = {
  encode: (stored) => text.encode(JSON.stringify(stored)),
  decode: json<Stored>().decode,
};

/** Returns undefined unless the value has the form that this store writes. */
export const sessionIn = (read: Values): SessionData | undefined => {
  try {
    const [stored] = read.decoded(codec);
    const isOwn = typeof stored?.savedAtMs === 'number' && typeof stored.session === 'object';
    return isOwn ? (stored.session ?? undefined) : undefined;
  } catch {
    // The key holds a collection, or bytes that are not JSON.
    return undefined;
  }
};

/**
 * Returns the times of a write that must lose to every concurrent `set` and `destroy`. It keeps the
 * stored timestamp, unless that is too old for nodes to accept a retry.
 */
export const keptTimes = (
  stored: Stored,
  read: Values,
  nowMs: number,
  leadMs = 0,
): { readonly savedAtMs: number; readonly writtenAtMs: number } => {
  // A delete that has seen this session is dated more than `leadMs` after `lastWriteMs`.
  const savedAtMs = Math.min(stored.savedAtMs, lastWriteMs(read, nowMs) + leadMs);
  return { savedAtMs, writtenAtMs: Math.max(savedAtMs, nowMs - CLOCK_SKEW_MS_MAX) };
};
