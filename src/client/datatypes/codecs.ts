/**
 * Codecs turn a program's values into stored bytes and back: raw bytes, text, JSON, CBOR.
 *
 *   const carts = client.as(json<Cart>());
 *   await carts.put('cart:alice', { milk: 2 });
 */
import { strictUtf8, utf8 } from '../../core/base/bytes.ts';
import { CoterieError } from '../../core/base/errors.ts';
import { inThisRealm } from '../../core/base/realms.ts';
import { decodeCbor, encodeCbor } from '../../wire/cbor.ts';

/** Both throw on what they cannot convert; `decode` throws CoterieError BAD_ARGUMENT. */
export type Codec<T> = {
  readonly encode: (value: T) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => T;
};

/** Raw bytes, unchanged. */
export const bytes: Codec<Uint8Array> = { encode: (value) => value, decode: (value) => value };

/** UTF-8; refuses other bytes. */
export const text: Codec<string> = {
  encode: (value) => utf8.encode(value),
  decode: (value) => orRefuse('UTF-8 text', () => strictUtf8.decode(value)),
};

/**
 * JSON as UTF-8, read without its byte order mark, if any. `undefined` and functions have no JSON:
 * encoding them throws TypeError.
 */
export const json = <T = unknown>(): Codec<T> => ({
  encode: (value) => {
    const made = JSON.stringify(value) as string | undefined;
    if (made === undefined) throw new TypeError(`no JSON for ${typeof value}`);
    return utf8.encode(made);
  },
  decode: (value) =>
    orRefuse('JSON', () => JSON.parse(strictUtf8.decode(value).replace(/^\uFEFF/, '')) as T),
});

/**
 * CBOR (RFC 8949) of what JSON can hold, byte strings (Uint8Array), bigints, Date, Set and Map. An
 * integer of 8 bytes is read as a bigint. Encoding throws TypeError if the result could not be read.
 */
export const cbor = <T = unknown>(): Codec<T> => ({
  encode: (value) => {
    // A copy: the encoder's result shares its memory with requests.
    const made = new Uint8Array(encodeCbor(inThisRealm(value)));
    try {
      decodeCbor(made);
    } catch (error) {
      const message = `the CBOR of this value could not be read again: ${String(error)}`;
      throw new TypeError(message, { cause: error });
    }
    return made;
  },
  decode: (value) => orRefuse('CBOR', () => decodeCbor(value) as T),
});

const orRefuse = <T>(what: string, decode: () => T): T => {
  try {
    return decode();
  } catch (error) {
    throw new CoterieError('BAD_ARGUMENT', `a stored value is not ${what}: ${String(error)}`);
  }
};
