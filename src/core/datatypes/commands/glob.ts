/** The patterns of KEYS and of MATCH: `*`, `?`, `[abc]`, `[^a-c]`, and `\` before a literal. */

const NO_MATCH = -1;

/**
 * Both are byte strings. It takes at most the product of their lengths in steps, since a failure
 * goes back only to the last star.
 */
export const globMatches = (pattern: string, text: string): boolean => {
  let [inPattern, inText] = [0, 0];
  let [afterStar, starEnd] = [NO_MATCH, 0];
  while (inText < text.length) {
    if (pattern[inPattern] === '*') {
      afterStar = ++inPattern;
      if (afterStar === pattern.length) return true;
      starEnd = inText;
      continue;
    }
    inPattern = afterItem(pattern, inPattern, text[inText++]!);
    if (inPattern !== NO_MATCH) continue;
    if (afterStar === NO_MATCH) return false;
    inPattern = afterStar;
    inText = ++starEnd;
  }
  while (pattern[inPattern] === '*') inPattern++;
  return inPattern === pattern.length;
};

/** Where the pattern goes on, if its item at `at` matches `byte`. */
const afterItem = (pattern: string, at: number, byte: string): number => {
  const item = pattern[at];
  if (item === '?') return at + 1;
  if (item === '[') return afterClass(pattern, at + 1, byte);
  const literalAt = item === '\\' && at + 1 < pattern.length ? at + 1 : at;
  return pattern[literalAt] === byte ? literalAt + 1 : NO_MATCH;
};

/** As in Redis, a class that is not closed ends with the pattern, and a range may be reversed. */
const afterClass = (pattern: string, from: number, byte: string): number => {
  const isNegated = pattern[from] === '^';
  let at = isNegated ? from + 1 : from;
  let isListed = false;
  for (; at < pattern.length && pattern[at] !== ']'; at++) {
    let [low, high] = [pattern[at]!, pattern[at]!];
    if (low === '\\' && at + 1 < pattern.length) low = high = pattern[++at]!;
    else if (pattern[at + 1] === '-' && at + 2 < pattern.length) high = pattern[(at += 2)]!;
    isListed ||= (low <= byte && byte <= high) || (high <= byte && byte <= low);
  }
  return isListed === isNegated ? NO_MATCH : Math.min(at + 1, pattern.length);
};
