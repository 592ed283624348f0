/** Digests come in as plain functions: `node:crypto` in Node, a small library in the browser. */
export type Digest = {
  /** MD5 of `bytes`: 16 bytes. Places keys on the ring; no protection against forgery. */
  md5(bytes: Uint8Array): Uint8Array;
  /** HMAC-SHA-256 of `bytes` up to `end` under `secret`: 32 bytes. */
  keyed(secret: Uint8Array, bytes: Uint8Array, end?: number): Uint8Array;
  /** Compares two digests in a time that does not depend on their bytes. */
  isEqual(a: Uint8Array, b: Uint8Array): boolean;
  /** CRC-32 of `bytes`: detects damage on disk. */
  crc32(bytes: Uint8Array): number;
};
