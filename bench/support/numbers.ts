/** Arithmetic on measurements. */

export const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

export const median = (numbers: readonly number[]): number => {
  const sorted = [...numbers].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[middle]! : (sorted[middle - 1]! + sorted[middle]!) / 2;
};

/** The least of `numbers` that `percent` of them do not exceed; NaN if there are none. */
export const percentile = (numbers: readonly number[], percent: number): number =>
  // In whole hundredths of a percent: 99.9 / 100 * 1000 is a little more than 999.
  Float64Array.from(numbers).sort()[
    Math.max(0, Math.ceil((Math.round(percent * 100) * numbers.length) / 10_000) - 1)
  ] ?? NaN;

/** The mean of ratios, in which 2 and 1/2 cancel out, and its standard error if there are several. */
export const geometricMean = (
  ratios: readonly number[],
): { readonly mean: number; readonly error: number | undefined } => {
  const { length } = ratios;
  const logs = ratios.map(Math.log);
  const middle = sum(logs) / length;
  const mean = Math.exp(middle);
  if (length < 2) return { mean, error: undefined };
  const variance = sum(logs.map((each) => (each - middle) ** 2)) / (length - 1);
  return { mean, error: mean * Math.sqrt(variance / length) };
};

export const rounded = (value: number, digits: number): number => Number(value.toFixed(digits));
