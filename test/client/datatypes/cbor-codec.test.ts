/** The `cbor` codec in Node: it reads all that it writes, and leaves the user's own cbor-x alone. */
import * as assert from 'node:assert/strict';
import * as cborX from 'cbor-x';
import { cbor } from '../../../src/client/datatypes/codecs.ts';
import * as browser from '../../../src/client/small-cbor.ts';
import { decodeCbor, encodeCbor } from '../../../src/wire/cbor.ts';
import { suite } from '../../suite.ts';

const codec = suite('the cbor codec');
const { encode, decode } = cbor();

const wide = Object.fromEntries(Array.from({ length: 100_001 }, (_, i) => [`k${i}`, i]));
const long = Array.from({ length: 1_000_001 }, () => 0);

codec('reads an object of 100,001 keys and an array of 1,000,001 items', () => {
  assert.equal((decode(encode(wide)) as typeof wide)['k100000'], 100_000);
  assert.equal((decode(encode(long)) as number[]).length, long.length);
});

codec('sets no limits for a program that uses cbor-x itself', () => {
  assert.equal(cborX.decode(cborX.encode(long)).length, long.length);
});

codec('refuses to write what it could not read', () => {
  // The tag 2 is a bignum, which holds bytes.
  assert.throws(() => encode(new cborX.Tag(null, 2)), /^TypeError: .* cannot be stored as CBOR/);
});

class Holder {
  constructor(held) {
    this.held = held;
  }

  get isEmpty() {
    return this.held === undefined;
  }
}
const PLACES = [
  (it) => it,
  (it) => [1, { it }],
  (it) => new Set([it]),
  (it) => new Map([[it, it]]),
  (it) => new Holder([it]),
  (it) => Object.assign(Object.create(null), { it }),
  (it) => [it].values(),
];

codec('refuses the built-in objects that it would store as {}, wherever they are', () => {
  class Link extends URL {}
  const opaque = [new URL('https://a.test'), new Link('https://a.test'), Promise.resolve(1)];
  for (const value of [...opaque, new WeakMap(), Object(1), new SharedArrayBuffer(1)]) {
    for (const place of PLACES)
      assert.throws(() => encode(place(value)), /^TypeError: CBOR cannot encode this \w+/);
  }
});

codec('keeps the bytes of all other values', () => {
  const tagged = Object.defineProperty(new Holder(1), Symbol.toStringTag, { value: 'Decimal' });
  const error = Object.assign(new Error('e'), { url: new URL('https://a.test') });
  const bytes = [new Uint8Array(0), new ArrayBuffer(0), new Float32Array(1)];
  const others = ['🎉', NaN, {}, Object.create(Holder.prototype), tagged, new Date(0), /a/, error];
  const values = [...others, ...bytes, new Set(), new Map(), new cborX.Tag(0, 1)];
  for (const value of values)
    assert.deepEqual(encode([value]), new Uint8Array(encodeCbor([value])));
});

codec('stores an iterator as an array', () => {
  assert.deepEqual(decode(encode({ keys: new Map([['a', 1]]).keys() })), { keys: ['a'] });
});

codec('makes text well-formed, so that a browser can read it', () => {
  for (const start of ['Party ', 'long '.repeat(20)]) {
    const [cut, whole] = [`${start}🎉`.slice(0, -1), `${start}\uFFFD`];
    for (const place of [...PLACES, (it) => ({ [it]: 1 })])
      assert.deepEqual(browser.decodeCbor(encode(place(cut))), decode(encode(place(whole))));
  }
});

codec('refuses counts that the bytes cannot hold, alone or nested', () => {
  const nested = Buffer.concat([
    Buffer.from('9a0000f000'.repeat(100), 'hex'),
    Buffer.alloc(65_536),
  ]);
  for (const bytes of [
    Buffer.from('9a05f5e100', 'hex'),
    Buffer.from('ba00f42400', 'hex'),
    nested,
  ]) {
    assert.throws(() => decode(bytes), { code: 'BAD_ARGUMENT', message: /not CBOR/ });
    assert.throws(() => decodeCbor(bytes), /Unexpected end/);
  }
});

codec('keeps the fields of a plain object that is also iterable', () => {
  const page = {
    items: [1, 2],
    next: 'cursor',
    [Symbol.iterator]() {
      return this.items.values();
    },
  };
  assert.deepEqual(decode(encode({ page })), { page: { items: [1, 2], next: 'cursor' } });
});

codec.run();
