/** Reads files of certificates and keys. */
import { readFileSync } from 'node:fs';
import { textOfFile } from './text-file.ts';

/** Every certificate, key and PKCS #12 archive in DER begins with the tag of a sequence. */
const DER_SEQUENCE = 0x30;

/** Throws as `textOfFile` does, but names DER as the cause where it is. */
export const pemOfFile = (path: string): string => {
  try {
    // OpenSSL does not take a lone CR for the end of a line.
    return textOfFile(path).replace(/\r(?!\n)/g, '\n');
  } catch (error) {
    if (!(error instanceof RangeError) || readFileSync(path)[0] !== DER_SEQUENCE) throw error;
    throw new RangeError(
      `expected PEM in ${path}, found DER or PKCS #12: convert it to PEM with openssl`,
      { cause: error },
    );
  }
};
