/** How a command ends: exit codes, and the errors that lead to them. */
import { InvalidArgumentError } from 'commander';
import { parseCount } from '../../core/input/quantities.ts';

export const EXIT = {
  ok: 0,
  notFound: 1,
  usage: 2,
  refused: 3,
  unknown: 4,
  /** The cluster removed this node too long ago to take it back (RULES C8). */
  retired: 5,
} as const;

/** Ends the command with a message for people on stderr. */
export class CommandFailure extends Error {
  override readonly name = 'CommandFailure';
  readonly exitCode: number;

  constructor(message: string, exitCode: number) {
    super(message);
    this.exitCode = exitCode;
  }
}

export const usage = (message: string): CommandFailure => new CommandFailure(message, EXIT.usage);

/** Parses an integer; commander adds the option's name to the error. */
export const integer = (text: string): number => {
  const size = parseCount(text.replace(/^-/, ''));
  // 1.000 is a thousand to some people.
  if (size !== undefined && !text.includes('.')) return text.startsWith('-') ? -size : size;
  throw new InvalidArgumentError(`expected an integer, found ${JSON.stringify(text)}`);
};

export const countUpTo =
  (max: number) =>
  (text: string): number => {
    const count = integer(text);
    if (count >= 1 && count <= max) return count;
    throw new InvalidArgumentError(`expected 1 to ${max}, found ${count}`);
  };
