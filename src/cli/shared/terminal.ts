/** Keeps users' text from acting on a terminal: escape codes are shown, never obeyed. */
import { isUtf8 } from 'node:buffer';
import { showBytes } from '../../core/base/ids.ts';

/** Control characters but tabs and line ends, and the characters that reorder a line. */
const ACTIVE = /(?![\t\n]|\r\n)[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu;

/** `text` with such characters as `\u001b`. JSON stays JSON with the same meaning. */
export const printable = (text: string): string =>
  text.replace(ACTIVE, (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`);

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });

/** Undefined if `bytes` are not UTF-8. */
export const utf8Of = (bytes: Uint8Array): string | undefined =>
  isUtf8(bytes) ? utf8.decode(bytes) : undefined;

/** Writes a value to stdout: unchanged to a file or a pipe, escaped to a terminal. */
export const writeValue = (value: Uint8Array): void => {
  if (!process.stdout.isTTY) return void process.stdout.write(value);
  const text = utf8Of(value);
  process.stdout.write(text === undefined ? showBytes(value) : printable(text));
};

/** Errors repeat a mistyped argument, which may be a Redis URL with a password. */
export const withoutPasswords = (message: string): string =>
  message.replace(/(rediss?:\/\/).*@/gi, '$1***@');

/** A line on stderr for whoever typed the command. */
export const note = (message: string): void => {
  process.stderr.write(`coterie: ${printable(withoutPasswords(message))}\n`);
};

export const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');

/** Prints `value` as one line of JSON. */
export const print = (value: unknown): void => {
  process.stdout.write(`${printable(JSON.stringify(value))}\n`);
};
