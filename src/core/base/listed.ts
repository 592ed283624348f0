const NAMES_MAX = 10;

/** Names in a sentence, such as "a, b and c". A long list ends with a count. */
export const listed = (names: readonly string[]): string => {
  const more = names.length - NAMES_MAX;
  const shown = more > 0 ? [...names.slice(0, NAMES_MAX), `${more} more`] : names;
  return shown.length < 2 ? shown.join('') : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`;
};
