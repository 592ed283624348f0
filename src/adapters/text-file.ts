/** Reads text files. */
import { readFileSync } from 'node:fs';

/**
 * The text of a UTF-8 file, without the byte-order mark that some editors put first. Throws the
 * system's error, or RangeError for another encoding, such as the UTF-16 of a Windows shell.
 */
export const textOfFile = (path: string): string => {
  const bytes = readFileSync(path);
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw new RangeError(`expected UTF-8 text in ${path}: save it as UTF-8`);
  }
};
