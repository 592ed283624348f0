/** Round numbers for the axes of plots. */

/** From 0 to at most `most`, about four steps apart: each 1, 2 or 5 times a power of ten. */
export const ticksUpTo = (most: number, stepMin = 0): readonly number[] => {
  const power = 10 ** Math.floor(Math.log10(most / 4));
  const factor = [1, 2, 5].find((each) => each * power >= most / 4) ?? 10;
  const step = Math.max(stepMin, factor * power);
  return Array.from({ length: Math.floor(most / step) + 1 }, (_, i) =>
    Number((i * step).toPrecision(12)),
  );
};
