/** A number with its noun, such as "1 hint" or "2 hints". The noun's plural must end in a plain s. */
export const counted = (count: number, noun: string): string =>
  `${count} ${noun}${count === 1 ? '' : 's'}`;
