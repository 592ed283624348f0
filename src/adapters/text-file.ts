/** Reads text files as people save them. */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';

/**
 * The text of a UTF-8 file, without the byte-order mark that some editors put first. Throws the
 * system's error, or RangeError for another encoding, such as the UTF-16 of a Windows shell.
 */
export const textOfFile = (path: string): string => {
  const bytes = readFileSync(path);
  if (isUtf8(bytes)) return new TextDecoder().decode(bytes);
  throw new RangeError(
    `expected UTF-8 text in ${path}, found ${encodingOf(bytes)}: save it as UTF-8`,
  );
};

const encodingOf = (bytes: Buffer): string => {
  if (['fffe', 'feff'].includes(bytes.toString('hex', 0, 2))) return 'UTF-16';
  const lines = bytes.toString('latin1').split('\n');
  const wrong = lines.findIndex((line) => !isUtf8(Buffer.from(line, 'latin1')));
  return `another encoding in line ${wrong + 1}`;
};
