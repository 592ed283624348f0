/** How keys stand in the log. */
import { hexOf, showKey } from '../../../core/base/ids.ts';
import type { Key } from '../../../core/base/ids.ts';
import { groupOf, packedKey } from '../../../core/base/row-keys.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { LogEvent } from '../../../ports/log-events.ts';
import type { Trace } from '../../../ports/trace.ts';
import { md5OfString } from '../../../core/ring/position.ts';

/** `prefix` applies only to the log. Everywhere else it shows keys as `escaped` does. */
export type KeyDisplay = 'prefix' | 'escaped' | 'hashed';

const KEY_CHARACTERS_MAX = 256;

/** An operator needs the whole key to repair it, and a declared prefix is no secret. */
const WHOLE_KEY_EVENTS: ReadonlySet<LogEvent> = new Set([
  'record.corrupt',
  'record.old',
  'strong.damaged',
  'strong.declared',
  'strong.dropped',
]);

/** As text of bounded length; hashed where keys are nobody's business (equal keys stay equal). */
export const shownKey = (key: Key, how: KeyDisplay, digest: Digest): string => {
  if (how === 'hashed') return `#${hexOf(md5OfString(digest.md5, packedKey(key))).slice(0, 12)}`;
  const text = showKey(key);
  return text.length > KEY_CHARACTERS_MAX ? `${text.slice(0, KEY_CHARACTERS_MAX)}…` : text;
};

/** Formats a key for the log. What follows its first colon may be a secret, such as a session id. */
export const loggedKey = (key: Key, how: KeyDisplay, digest: Digest): string => {
  if (how !== 'prefix') return shownKey(key, how, digest);
  const prefix = key.slice(0, groupOf(key).indexOf(':') + 1) as Key;
  return shownKey(prefix, 'escaped', digest) + shownKey(key, 'hashed', digest);
};

/** Whether the log may quote the error of a request. One without a `key` may name any key. */
export const mayLogMessage = (message: string, key: Key | undefined, how: KeyDisplay): boolean =>
  how === 'escaped' ||
  (how === 'prefix' && key !== undefined && !message.includes(showKey(groupOf(key))));

/** `inner` for whoever logs a Key as the fact `key`, and need not know how it is shown. */
export const showingKeys = (inner: Trace, how: KeyDisplay, digest: Digest): Trace => ({
  log: (level, event, facts) => {
    const key = facts?.['key'] as Key | undefined;
    if (key === undefined) return inner.log(level, event, facts);
    const show = WHOLE_KEY_EVENTS.has(event) ? shownKey : loggedKey;
    inner.log(level, event, { ...facts, key: show(key, how, digest) });
  },
});
