/** The shared parsers as commander takes them; it adds the name of the flag to an error. */
import { InvalidArgumentError } from 'commander';
import { userPath } from '../../adapters/user-path.ts';
import { ambiguityIn, parseDuration } from '../../core/input/quantities.ts';
import { parseChoice } from '../../core/input/words.ts';

const BARE_MS = { ms: 1, seconds: 1000, minutes: 60_000 } as const;

/** Parses a duration into `unit`, which is also the unit of a bare number. */
export const durationIn =
  (unit: keyof typeof BARE_MS) =>
  (text: string): number => {
    const ms = parseDuration(text, BARE_MS[unit]);
    if (ms !== undefined) return ms / BARE_MS[unit];
    throw new InvalidArgumentError(
      `expected a duration such as 500ms, 30s, 10m, 2h or 1d, or a number of ${unit}, ` +
        `found ${JSON.stringify(text)}${ambiguityIn(text, 'ms')}`,
    );
  };

export const oneOf =
  <T extends string>(choices: readonly T[]) =>
  (text: string): T => {
    const choice = parseChoice(text, choices);
    if (choice !== undefined) return choice;
    throw new InvalidArgumentError(`expected one of ${choices.join(', ')}, found ${text}`);
  };

/** A shell leaves the `~` of `--data=~/x` alone. */
export const path = (text: string): string => {
  try {
    return userPath(text);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
};
