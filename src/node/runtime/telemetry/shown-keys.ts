/** How keys stand in the log. */
import { hexOf, showKey } from '../../../core/base/ids.ts';
import type { Key } from '../../../core/base/ids.ts';
import { packedKey } from '../../../core/base/row-keys.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { Trace } from '../../../ports/trace.ts';
import { md5OfString } from '../../../core/ring/position.ts';

export type KeyDisplay = 'escaped' | 'hashed';

const KEY_CHARACTERS_MAX = 256;

/** As text of bounded length; hashed where keys are nobody's business (equal keys stay equal). */
export const shownKey = (key: Key, how: KeyDisplay, digest: Digest): string => {
  if (how === 'hashed') return `#${hexOf(md5OfString(digest.md5, packedKey(key))).slice(0, 12)}`;
  const text = showKey(key);
  return text.length > KEY_CHARACTERS_MAX ? `${text.slice(0, KEY_CHARACTERS_MAX)}…` : text;
};

/** `inner` for whoever logs a Key as the fact `key`, and need not know how it is shown. */
export const showingKeys = (inner: Trace, how: KeyDisplay, digest: Digest): Trace => ({
  log: (level, event, facts) => {
    const key = facts?.['key'] as Key | undefined;
    const shown = key === undefined ? facts : { ...facts, key: shownKey(key, how, digest) };
    inner.log(level, event, shown);
  },
});
