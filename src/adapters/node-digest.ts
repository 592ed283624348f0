/** The digest port on `node:crypto` and `node:zlib`. */
import { createHmac, hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { bytesOfString } from '../core/base/ids.ts';
import type { Digest } from '../ports/digest.ts';

export const nodeDigest: Digest = {
  // One-shot and as a byte string, it costs a third of createHash with a Buffer.
  md5: (bytes) => bytesOfString(hash('md5', bytes, 'binary')),
  keyed: (secret, bytes, end = bytes.length) =>
    bytesOfString(createHmac('sha256', secret).update(bytes.subarray(0, end)).digest('binary')),
  crc32: (bytes) => crc32(bytes),
};
