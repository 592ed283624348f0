/** The digest port on `node:crypto` and `node:zlib`. */
import { hash, timingSafeEqual } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { Scratch } from '../core/base/blocks.ts';
import { bytesOfString } from '../core/base/ids.ts';
import type { Digest } from '../ports/digest.ts';

const BLOCK_BYTES = 64;
const SHA256_BYTES = 32;
const [INNER_PAD, OUTER_PAD] = [0x36, 0x5c];

let inner = new Scratch(1024);
const outer = new Uint8Array(new ArrayBuffer(BLOCK_BYTES + SHA256_BYTES));
/** The secret that the first block of both is made of. Nobody changes the bytes of one. */
let paddedSecret: Uint8Array | undefined;

const pad = (secret: Uint8Array): void => {
  const key = secret.length > BLOCK_BYTES ? hash('sha256', secret, 'buffer') : secret;
  for (let i = 0; i < BLOCK_BYTES; i++) {
    inner.bytes[i] = (key[i] ?? 0) ^ INNER_PAD;
    outer[i] = (key[i] ?? 0) ^ OUTER_PAD;
  }
  paddedSecret = secret;
};

/**
 * HMAC-SHA-256 (RFC 2104) as two one-shot hashes. `createHmac` costs several times as much, and a
 * range needs one for each row.
 */
const hmac = (secret: Uint8Array, bytes: Uint8Array, end = bytes.length): Uint8Array => {
  if (secret !== paddedSecret) pad(secret);
  if (BLOCK_BYTES + end > inner.bytes.length) inner = inner.grown(BLOCK_BYTES + end);
  inner.bytes.set(end === bytes.length ? bytes : bytes.subarray(0, end), BLOCK_BYTES);
  const first = hash('sha256', inner.first(BLOCK_BYTES + end), 'binary');
  for (let i = 0; i < SHA256_BYTES; i++) outer[BLOCK_BYTES + i] = first.charCodeAt(i);
  return bytesOfString(hash('sha256', outer, 'binary'));
};

export const nodeDigest: Digest = {
  // One-shot and as a byte string, it costs a third of createHash with a Buffer.
  md5: (bytes) => bytesOfString(hash('md5', bytes, 'binary')),
  keyed: hmac,
  isEqual: (a, b) => a.length === b.length && timingSafeEqual(a, b),
  crc32: (bytes) => crc32(bytes),
};
