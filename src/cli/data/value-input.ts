/** The value of `coterie put` and `set`: its argument, a file, or stdin. */
import { createReadStream } from 'node:fs';
import { LIMITS } from '../../node/runtime/config/config.ts';
import { usage } from '../shared/exit.ts';
import { bytesText } from '../../core/base/bytes-text.ts';
import { note } from '../shared/terminal.ts';

/** No node can be set to take more, so an endless input is not read to its end. */
const BYTES_MAX = LIMITS.valueBytesMax.max;

/** Throws a usage failure unless exactly one of the two is given, and can be read. */
export const valueFrom = async (
  command: 'put' | 'set',
  argument: string | undefined,
  file: string | undefined,
): Promise<string | Uint8Array> => {
  if (file === undefined) {
    if (argument !== undefined) return argument;
    throw usage(`${command} needs a value: an argument, --file FILE, or --file - for stdin`);
  }
  if (argument !== undefined) throw usage(`${command} takes a value or --file, not both`);
  if (file === '-' && process.stdin.isTTY) note('reading the value from stdin; Ctrl-D ends it');
  try {
    return await bytesOf(file === '-' ? process.stdin : createReadStream(file));
  } catch (error) {
    throw usage(`--file ${file}: ${(error as Error).message}`);
  }
};

const bytesOf = async (input: AsyncIterable<Buffer>): Promise<Uint8Array> => {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of input) {
    length += chunk.length;
    if (length > BYTES_MAX) {
      throw new RangeError(`more than ${bytesText(BYTES_MAX)}, which is too large for one value`);
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
};
