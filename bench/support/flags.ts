/** Parsers for the flags of benchmarks. Commander adds the name of the flag to an error. */
import { InvalidArgumentError } from 'commander';

export const positiveNumber = (text: string): number => {
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  throw new InvalidArgumentError('Expected a number above 0.');
};

export const positiveInteger = (text: string): number => {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value > 0) return value;
  throw new InvalidArgumentError('Expected an integer above 0.');
};

/** For a flag that takes several values. They replace `defaults`, which must be the flag's default. */
export const listOf =
  <T>(parse: (text: string) => T, defaults: readonly T[]) =>
  (text: string, earlier: readonly T[]): readonly T[] => [
    ...(earlier === defaults ? [] : earlier),
    parse(text),
  ];
