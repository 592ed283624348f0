/** Floats as the text that Redis reads and prints. */

/** Its groups are the digits with their sign and point, and the exponent. */
export const DECIMAL = /^([+-]?(?:\d+(?:\.\d*)?|\.\d+))(?:e([+-]?\d+))?$/i;
export const INFINITE = /^[+-]?inf(?:inity)?$/i;

/** Undefined for text that is no number. */
export const floatIn = (text: string): number | undefined => {
  if (INFINITE.test(text)) return text.startsWith('-') ? -Infinity : Infinity;
  return DECIMAL.test(text) ? Number(text) : undefined;
};

/** An integer in full, else the fewest digits that read back, with an exponent where Redis has one. */
export const textOfFloat = (value: number): string => {
  if (!Number.isFinite(value)) return String(value).toLowerCase().replace('infinity', 'inf');
  if (Number.isInteger(value) && Math.abs(value) <= 2 ** 62) return BigInt(value).toString();
  const scientific = value.toExponential();
  const [mantissa, exponent] = scientific.split('e') as [string, string];
  const decimals = (mantissa.split('.')[1]?.length ?? 0) - Number(exponent);
  if (decimals > 0)
    return decimals < 7 || Math.abs(Number(exponent)) < 4 ? String(value) : scientific;
  return decimals > -8 ? mantissa.replace('.', '') + '0'.repeat(-decimals) : scientific;
};
