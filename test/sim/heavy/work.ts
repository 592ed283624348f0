/**
 * Counts work without asking the code that does it. It wraps the primitives that a loop over
 * entries, words or bytes can hardly avoid, and counts in the steps of `core/base/slices.ts`.
 */
import { ByteReader } from '../../../src/core/base/byte-reader.ts';
import { ByteWriter } from '../../../src/core/base/byte-writer.ts';
import { BYTES_PER_STEP } from '../../../src/core/base/slices.ts';
import { Glob } from '../../../src/core/datatypes/commands/glob.ts';
import { Entries } from '../../../src/core/datatypes/segments/entries.ts';

export const work = { steps: 0 };

const TypedArray = Object.getPrototypeOf(Uint8Array);

/** Each entry has an object, some of its methods, and a function for the cost of a call. */
const PRIMITIVES = [
  [ByteReader.prototype, 'varint', () => 2],
  [ByteReader.prototype, 'byteString copy raw hex text', () => 20],
  [ByteWriter.prototype, 'varint', () => 2],
  [ByteWriter.prototype, 'raw byteString hex take', () => 10],
  [Entries.prototype, 'keyAt bodyAt seek', () => 25],
  [Entries.prototype, 'compareAt isSameAt', () => 5],
  [Glob.prototype, 'matches', (_, text) => 5 + text.length],
  [Map.prototype, 'set delete', () => 15],
  [Set.prototype, 'add delete has', () => 15],
  [Array.prototype, 'map flatMap filter forEach reduce', ({ length }) => 2 * length],
  [Array.prototype, 'sort toSorted', ({ length }) => 2 * length * Math.log2(length + 1)],
  [TypedArray.prototype, 'subarray slice', () => 10],
  [TypedArray.prototype, 'set', (_, { length }) => 5 + length / BYTES_PER_STEP],
  [String, 'fromCharCode', () => 10],
];

for (const [owner, names, stepsOf] of PRIMITIVES) {
  for (const name of names.split(' ')) {
    const original = owner[name];
    if (original === undefined) throw new Error(`there is no primitive ${name} any more`);
    owner[name] = function (...args) {
      work.steps += stepsOf(this, args[0]);
      return original.apply(this, args);
    };
  }
}
