/**
 * INCRBYFLOAT and HINCRBYFLOAT. They write their sum as SET and HSET do. Redis adds long doubles and
 * prints 17 decimals; adding those decimals exactly comes closer to that than a double would.
 */
import { byteString, bytesOfString } from '../../base/ids.ts';
import { DECIMAL, INFINITE } from '../floats.ts';
import { CommandError } from '../results.ts';
import { NO_FLOAT, rewriting } from './spec.ts';
import type { CommandSpecs } from './spec.ts';

/** A multiple of 10^−17. */
type Decimal = bigint | 'infinite';

const DECIMALS = 17;
/** This is the range of a long double. */
const EXPONENT_MAX = 4932;
/** Redis reads no longer text as a long double, and no sum is longer. */
export const DECIMAL_BYTES_MAX = 5119;

const decimalOf = (bytes: Uint8Array | undefined, error = NO_FLOAT): Decimal => {
  if (bytes === undefined) return 0n;
  const text = bytes.length > DECIMAL_BYTES_MAX ? '' : byteString(bytes);
  if (INFINITE.test(text)) return 'infinite';
  const [, digits, exponent = 0] = DECIMAL.exec(text) ?? [];
  if (digits === undefined || Math.abs(Number(exponent)) > EXPONENT_MAX)
    throw new CommandError(error);
  const [whole, fraction = ''] = digits.split('.');
  const value = BigInt(whole + fraction);
  const shift = BigInt(DECIMALS + Number(exponent) - fraction.length);
  if (shift >= 0n) return value * 10n ** shift;
  const unit = 10n ** -shift;
  return (value + (value < 0n ? -unit : unit) / 2n) / unit;
};

const sumOf = (a: Decimal, b: Decimal): Uint8Array => {
  const sum = a === 'infinite' || b === 'infinite' ? undefined : String(a + b);
  if (sum === undefined || sum.length > EXPONENT_MAX + DECIMALS + 1) {
    throw new CommandError('ERR increment would produce NaN or Infinity');
  }
  const digits = sum.replace(/\d+/, (all) => all.padStart(DECIMALS + 1, '0'));
  const fraction = `.${digits.slice(-DECIMALS)}`.replace(/\.?0*$/, '');
  return bytesOfString(digits.slice(0, -DECIMALS) + fraction);
};

export const DECIMAL_COMMANDS: CommandSpecs = {
  incrbyfloat: rewriting(1, (draft, [amount]) => {
    const sum = sumOf(decimalOf(draft.string()), decimalOf(amount));
    draft.setString(sum, 'keep');
    return sum;
  }),
  hincrbyfloat: rewriting(2, function* (draft, [field, amount]) {
    const [name, by] = [byteString(field!), decimalOf(amount)];
    if (by === 'infinite') throw new CommandError('ERR value is NaN or Infinity');
    const sum = sumOf(decimalOf(draft.field(name), 'ERR hash value is not a float'), by);
    yield* draft.setFields(new Map([[name, sum]]));
    return sum;
  }),
};
