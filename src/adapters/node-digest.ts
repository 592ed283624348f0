/** The digest port on `node:crypto` and `node:zlib`. */
import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { Scratch } from '../core/blocks.ts';
import { bytesOfString } from '../core/ids.ts';
import type { Digest } from '../ports/digest.ts';

export const nodeDigest: Digest = {
  // One-shot and as a byte string, it costs a third of createHash with a Buffer.
  md5: (bytes) => bytesOfString(hash('md5', bytes, 'binary')),
  keyed: (secret, bytes, end = bytes.length) => hmacSha256(padsOf(secret), bytes, end),
  crc32: (bytes) => crc32(bytes),
};

const BLOCK_BYTES = 64;
const SHA256_BYTES = 32;

/** The two key blocks of an HMAC (RFC 2104), each followed by room for the data hashed with it. */
type Pads = { inner: Scratch; readonly outer: Uint8Array };

const padsBySecret = new WeakMap<Uint8Array, Pads>();

const padsOf = (secret: Uint8Array): Pads => {
  const known = padsBySecret.get(secret);
  if (known !== undefined) return known;
  const key =
    secret.length > BLOCK_BYTES ? bytesOfString(hash('sha256', secret, 'binary')) : secret;
  const padded = (mask: number, room: number): Scratch => {
    const pad = new Scratch(BLOCK_BYTES + room);
    for (let i = 0; i < BLOCK_BYTES; i++) pad.bytes[i] = (key[i] ?? 0) ^ mask;
    return pad;
  };
  const pads = { inner: padded(0x36, 1024), outer: padded(0x5c, SHA256_BYTES).bytes };
  padsBySecret.set(secret, pads);
  return pads;
};

/** Two one-shot hashes cost less than half of createHmac. */
const hmacSha256 = (pads: Pads, bytes: Uint8Array, end: number): Uint8Array => {
  const needed = BLOCK_BYTES + bytes.length;
  if (needed > pads.inner.bytes.length) pads.inner = pads.inner.grown(needed);
  pads.inner.bytes.set(bytes, BLOCK_BYTES);
  const inner = hash('sha256', pads.inner.first(BLOCK_BYTES + end), 'binary');
  for (let i = 0; i < inner.length; i++) pads.outer[BLOCK_BYTES + i] = inner.charCodeAt(i);
  return bytesOfString(hash('sha256', pads.outer, 'binary'));
};
