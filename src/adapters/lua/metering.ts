/**
 * Makes a WebAssembly module count its steps. Each pass through any of its loops takes one from an
 * exported global, and the module traps when that falls below zero. Lua's own hooks would not do:
 * a script can catch their errors, and they never fire inside a function such as `string.find`.
 * The module also notes how far its C stack has grown, so that only that part needs clearing.
 *
 * It reads the binary format of WebAssembly 1.0, and refuses later instructions.
 */

/** The names of the exported globals, each an i32. */
export const [STEPS_LEFT, STACK_LOWEST] = ['stepsLeft', 'stackLowest'];

const HEADER_BYTES = 8;
const SECTION = { globals: 6, exports: 7, code: 10 };
const [LOOP, BR_TABLE, F32_CONST, F64_CONST, LAST_OPCODE] = [0x03, 0x0e, 0x43, 0x44, 0xbf];
const [GLOBAL_GET, GLOBAL_SET] = [0x23, 0x24];
/** The index of the global in which compiled C keeps its stack pointer. */
const STACK_POINTER = 0;

class Reader {
  readonly bytes: Uint8Array;
  at = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  get isDone(): boolean {
    return this.at >= this.bytes.length;
  }

  byte(): number {
    return this.bytes[this.at++]!;
  }

  /** An unsigned LEB128. It passes over a signed one too. */
  number(): number {
    let value = 0;
    for (let scale = 1; ; scale *= 128) {
      const byte = this.byte();
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  }

  skipNumbers(count: number): void {
    for (let left = count; left > 0; left--) this.number();
  }

  /** Bytes that follow their length. */
  sized(): Uint8Array {
    const length = this.number();
    return this.bytes.subarray(this.at, (this.at += length));
  }

  rest(): Uint8Array {
    return this.bytes.subarray(this.at);
  }
}

const leb = (value: number): number[] =>
  value < 128 ? [value] : [(value & 127) | 128, ...leb(value >>> 7)];

const joined = (...parts: readonly (Uint8Array | number[])[]): Uint8Array =>
  Buffer.concat(parts.map((part) => (Array.isArray(part) ? Uint8Array.from(part) : part)));

const sized = (bytes: Uint8Array): Uint8Array => joined(leb(bytes.length), bytes);

/** A vector with one more item. */
const appended = (vector: Uint8Array, item: Uint8Array | number[]): Uint8Array => {
  const reader = new Reader(vector);
  return joined(leb(reader.number() + 1), reader.rest(), item);
};

const skipImmediates = (reader: Reader, opcode: number): void => {
  const isIn = (first: number, last: number): boolean => opcode >= first && opcode <= last;
  if (opcode > LAST_OPCODE) throw new Error(`unknown WebAssembly instruction ${opcode}`);
  if (opcode === F32_CONST) reader.at += 4;
  else if (opcode === F64_CONST) reader.at += 8;
  else if (opcode === BR_TABLE) reader.skipNumbers(reader.number() + 1);
  // call_indirect; loads and stores
  else if (opcode === 0x11 || isIn(0x28, 0x3e)) reader.skipNumbers(2);
  // blocks; branches and call; locals and globals; memory and integer constants
  else if (isIn(0x02, 0x04) || isIn(0x0c, 0x0d) || opcode === 0x10) reader.number();
  else if (isIn(0x20, 0x24) || isIn(0x3f, 0x42)) reader.number();
};

const meteredBody = (body: Uint8Array, step: Uint8Array, noteStack: Uint8Array): Uint8Array => {
  const reader = new Reader(body);
  // The locals, as pairs of a count and a type.
  reader.skipNumbers(2 * reader.number());
  const parts: Uint8Array[] = [];
  let copied = 0;
  while (!reader.isDone) {
    const opcode = reader.byte();
    const movesStack = opcode === GLOBAL_SET && body[reader.at] === STACK_POINTER;
    skipImmediates(reader, opcode);
    if (opcode === LOOP) parts.push(body.subarray(copied, (copied = reader.at)), step);
    else if (movesStack) parts.push(body.subarray(copied, (copied = reader.at)), noteStack);
  }
  return sized(joined(...parts, body.subarray(copied)));
};

const meteredCode = (code: Uint8Array, stepsLeft: number[], lowest: number[]): Uint8Array => {
  const get = [GLOBAL_GET, ...stepsLeft];
  const decrement = [...get, 0x41, 1, 0x6b, GLOBAL_SET, ...stepsLeft];
  const trapIfNegative = [...get, 0x41, 0, 0x48, 0x04, 0x40, 0x00, 0x0b];
  const step = joined(decrement, trapIfNegative);
  const both = [GLOBAL_GET, STACK_POINTER, GLOBAL_GET, ...lowest];
  // i32.lt_u and select leave the lesser of the two.
  const noteStack = joined(both, both, [0x49, 0x1b, GLOBAL_SET, ...lowest]);
  const reader = new Reader(code);
  const bodies = Array.from({ length: reader.number() }, () =>
    meteredBody(reader.sized(), step, noteStack),
  );
  return joined(leb(bodies.length), ...bodies);
};

/** The module must define its stack pointer, and import no global. */
export const metered = (module: Uint8Array): Uint8Array => {
  const reader = new Reader(module.subarray(HEADER_BYTES));
  const parts = [module.subarray(0, HEADER_BYTES)];
  const names = [STEPS_LEFT, STACK_LOWEST];
  let first = 0;
  while (!reader.isDone) {
    const id = reader.byte();
    let section = reader.sized();
    if (id === SECTION.globals) {
      first = new Reader(section).number();
      // Each is a mutable i32 that begins at 0.
      section = names.reduce((globals) => appended(globals, [0x7f, 1, 0x41, 0, 0x0b]), section);
    } else if (id === SECTION.exports) {
      for (const [at, name] of names.entries()) {
        section = appended(section, joined(sized(Buffer.from(name)), [3, ...leb(first + at)]));
      }
    } else if (id === SECTION.code) section = meteredCode(section, leb(first), leb(first + 1));
    parts.push(joined([id], sized(section)));
  }
  return joined(...parts);
};
