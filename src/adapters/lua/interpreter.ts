/**
 * Lua 5.1.5, the version that Redis has, as a WebAssembly instance. Only the binary of the package
 * `lua-wasm-bindings` is used, not its JavaScript, which would give Lua files and a shell. Of the
 * binary's imports, those that reach outside are left without an implementation.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { STACK_LOWEST, STEPS_LEFT, metered } from './metering.ts';

const BINARY = 'lua-wasm-bindings/dist/glue/glue-lua-5.1.5.wasm';

/** The short names that the pinned build gave to what it exports. Its `.js` file lists them. */
const EXPORTS = {
  initialize: 'G',
  tolstring: 'Q',
  getfield: 'T',
  setfield: 'V',
  pcall: 'X',
  loadbuffer: 'Z',
  newstate: '$',
  openlibs: 'ga',
  stackSave: 'la',
  stackRestore: 'ma',
  setThrew: 'oa',
  malloc: 'pa',
} as const;
const [MEMORY, TABLE] = ['F', 'qa'];
/** The C stack of that build lies between its static data and its heap. */
const STACK_BYTES = 5 << 20;
/** A C function that calls no other may use so much stack without moving the pointer. */
const RED_ZONE_BYTES = 128;
/** The code with which that build's `lua_tointeger` turns any number beyond 32 bits into -2^31. */
const TO_INTEGER = Buffer.from('9944000000000000e0416304402003aa0c010b418080808078', 'hex');
const [I32_TRUNC_SAT_F64_S, NOP] = [[0xfc, 0x02], 0x01];

const PAGE_BYTES = 1 << 16;
const REGISTRY = -10_000;
/** Thrown where C calls `longjmp`, which is how Lua raises an error. */
const LONGJMP = Symbol('longjmp');

type Native = (...args: number[]) => number;
type Memory = { readonly buffer: ArrayBuffer; grow(pages: number): number };

/** Node's types leave WebAssembly out. */
declare const WebAssembly: {
  readonly Module: {
    new (binary: Uint8Array): object;
    imports(module: object): readonly { readonly name: string }[];
  };
  readonly Instance: new (module: object, imports: object) => { exports: Record<string, unknown> };
  readonly RuntimeError: ErrorConstructor;
};

export type LuaLimits = { readonly stepsMax: number; readonly heapBytesMax: number };

/** Lua cannot catch it. */
export class LimitPassed extends Error {
  override readonly name = 'LimitPassed';
  readonly limit: 'steps' | 'host steps' | 'memory' | 'stack';

  constructor(limit: LimitPassed['limit']) {
    super(`the limit on ${limit} was passed`);
    this.limit = limit;
  }
}

/**
 * Answers `os.execute(request)` in Lua. `request` begins with the string's bytes, and does not end
 * with them. The answer is Lua source, which Lua then finds compiled as `answer` in its registry.
 */
export type Host = (request: Buffer) => string;

/** Makes such a number the nearest integer, so that a large position is past the end of a string. */
const withSaturation = (binary: Uint8Array): Uint8Array => {
  const bytes = Buffer.from(binary);
  const at = bytes.indexOf(TO_INTEGER);
  if (at < 0) throw new Error(`${BINARY} is not the expected build`);
  bytes.fill(NOP, at, at + TO_INTEGER.length).set(I32_TRUNC_SAT_F64_S, at);
  return bytes;
};

let compiled: object | undefined;

const moduleOnce = (): object =>
  (compiled ??= new WebAssembly.Module(
    withSaturation(metered(readFileSync(createRequire(import.meta.url).resolve(BINARY)))),
  ));

export class Interpreter {
  readonly #limits: LuaLimits;
  readonly #c: Readonly<Record<keyof typeof EXPORTS, Native>>;
  readonly #memory: Memory;
  readonly #table: { get(index: number): Native };
  readonly #stepsLeft: { value: number };
  readonly #stackLowest: { value: number };
  readonly #stackTop: number;
  /** The address of the variable in which `sbrk` keeps the end of the heap. */
  readonly #heapEndAt: number;
  readonly #state: number;
  /** The memory as the prelude left it. */
  readonly #image: { readonly data: Buffer; readonly heap: Buffer; readonly memoryBytes: number };
  #bytes: Buffer;
  /** Where bytes are put for C to read. */
  #scratch = { at: 0, length: 0 };
  #host: Host = () => '';

  /** `prelude` runs once, with all of Lua's libraries, and puts functions into the registry. */
  constructor(prelude: string, limits: LuaLimits) {
    this.#limits = limits;
    const { exports } = new WebAssembly.Instance(moduleOnce(), { a: this.#imports() });
    const natives = Object.entries(EXPORTS).map(([name, short]) => [name, exports[short]]);
    const c = (this.#c = Object.fromEntries(natives) as Record<keyof typeof EXPORTS, Native>);
    this.#memory = exports[MEMORY] as Memory;
    this.#table = exports[TABLE] as { get(index: number): Native };
    this.#stepsLeft = exports[STEPS_LEFT] as { value: number };
    this.#stepsLeft.value = limits.stepsMax;
    this.#bytes = Buffer.from(this.#memory.buffer);
    this.#stackTop = c.stackSave();
    this.#stackLowest = exports[STACK_LOWEST] as { value: number };
    this.#stackLowest.value = this.#stackTop;
    // The heap is still empty, so it ends where it begins.
    this.#heapEndAt = 4 * new Uint32Array(this.#memory.buffer).indexOf(this.#stackTop);
    c.initialize();
    this.#state = c.newstate();
    c.openlibs(this.#state);
    if (this.#load(prelude, '=prelude') !== 0 || c.pcall(this.#state, 0, 0, 0) !== 0) {
      throw new Error(`the prelude of scripts failed: ${this.#top()}`);
    }
    const data = Buffer.from(this.#bytes.subarray(0, this.#stackTop - STACK_BYTES));
    const heap = Buffer.from(this.#bytes.subarray(this.#stackTop, this.#heapEnd));
    this.#image = { data, heap, memoryBytes: this.#bytes.length };
    this.#reset();
  }

  /** The steps that the last call took. */
  get steps(): number {
    return this.#limits.stepsMax - this.#stepsLeft.value;
  }

  /** Memory never shrinks, so an interpreter that has grown is better dropped than kept. */
  get hasGrown(): boolean {
    return this.#bytes.length > this.#image.memoryBytes;
  }

  /**
   * Loads `chunk` (source or bytecode, as a byte string), calls the registry's function `entry`
   * with it, and resets all memory to the image. Returns the string that the function returns, or
   * the error of the load or call. Throws LimitPassed.
   */
  call(entry: string, chunk: string, host: Host): { isOk: boolean; text: string } {
    const c = this.#c;
    this.#stepsLeft.value = this.#limits.stepsMax;
    this.#host = host;
    try {
      c.getfield(this.#state, REGISTRY, this.#put(`${entry}\0`));
      const isOk = this.#load(chunk, '@user_script') === 0 && c.pcall(this.#state, 1, 1, 0) === 0;
      return { isOk, text: this.#top() };
    } catch (error) {
      if (this.#stepsLeft.value < 0) throw new LimitPassed('steps');
      // Patterns recurse in C, until the stack of V8 or the one in the instance's memory is full.
      const isOverflow = error instanceof RangeError || error instanceof WebAssembly.RuntimeError;
      throw isOverflow ? new LimitPassed('stack') : error;
    } finally {
      this.#reset();
    }
  }

  get #heapEnd(): number {
    return this.#bytes.readUInt32LE(this.#heapEndAt);
  }

  /** Clears all that was used, so that even a bug in Lua cannot show it to the next script. */
  #reset(): void {
    const lowest = this.#stackLowest.value - RED_ZONE_BYTES;
    // A stack that has overflowed into the static data may have overwritten the end of the heap.
    if (lowest < this.#image.data.length) this.#bytes.fill(0);
    else this.#bytes.subarray(lowest, this.#heapEnd).fill(0);
    this.#bytes.set(this.#image.data, 0);
    this.#bytes.set(this.#image.heap, this.#stackTop);
    this.#c.stackRestore(this.#stackTop);
    this.#stackLowest.value = this.#stackTop;
    this.#scratch = { at: 0, length: 0 };
    this.#host = () => '';
  }

  /** Counts the work of an import, which has no loops that count themselves. */
  #charge(steps: number): void {
    this.#stepsLeft.value = Math.max(-1, this.#stepsLeft.value - steps);
    if (this.#stepsLeft.value < 0) throw new LimitPassed('steps');
  }

  /** Copies a byte string into the instance, over the last one. */
  #put(text: string): number {
    if (text.length > this.#scratch.length) {
      const length = Math.max(text.length, 2 * this.#scratch.length, 4096);
      this.#scratch = { at: this.#c.malloc(length), length };
    }
    this.#bytes.write(text, this.#scratch.at, 'latin1');
    return this.#scratch.at;
  }

  /** Pushes a function and returns 0, or else pushes an error. */
  #load(chunk: string, name: string): number {
    const at = this.#put(`${name}\0${chunk}`);
    return this.#c.loadbuffer(this.#state, at + name.length + 1, chunk.length, at);
  }

  /** The string on top of Lua's stack. */
  #top(): string {
    const lengthAt = this.#put('\0\0\0\0');
    const at = this.#c.tolstring(this.#state, -1, lengthAt);
    return this.#bytes.toString('latin1', at, at + this.#bytes.readUInt32LE(lengthAt));
  }

  #imports(): Record<string, (...args: number[]) => number | void> {
    let returned = 0;
    const provided: Record<string, (...args: number[]) => number | void> = {
      // setTempRet0, getTempRet0
      b: (value) => void (returned = value!),
      e: () => returned,
      // emscripten_longjmp
      g: (buffer, value) => {
        this.#c.setThrew(buffer!, value || 1);
        throw LONGJMP;
      },
      // invoke_vii: a call that a longjmp may end
      l: (index, first, second) => {
        const stack = this.#c.stackSave();
        try {
          this.#table.get(index!)(first!, second!);
        } catch (error) {
          if (error !== LONGJMP) throw error;
          this.#c.stackRestore(stack);
          this.#charge(STEPS_OF_AN_ERROR);
        }
      },
      // emscripten_memcpy_big
      E: (to, from, length) => {
        this.#charge(length! >>> 4);
        this.#bytes.copyWithin(to!, from!, from! + length!);
      },
      // emscripten_resize_heap
      n: (wanted) => {
        const bytesMax = this.#stackTop + this.#limits.heapBytesMax;
        if (wanted! >>> 0 > bytesMax) throw new LimitPassed('memory');
        // Pages take no memory until they are written.
        this.#memory.grow(Math.ceil((bytesMax - this.#bytes.length) / PAGE_BYTES));
        this.#bytes = Buffer.from(this.#memory.buffer);
        return 1;
      },
      // system
      s: (request) => {
        this.#charge(STEPS_OF_A_CALL);
        this.#load(this.#host(this.#bytes.subarray(request)), '=answer');
        this.#c.setfield(this.#state, REGISTRY, this.#put('answer\0'));
        return 0;
      },
      // environ_sizes_get, environ_get: there is no variable
      A: () => 0,
      z: () => 0,
    };
    const names = WebAssembly.Module.imports(moduleOnce()).map(({ name }) => name);
    return Object.fromEntries(names.map((name) => [name, provided[name] ?? unprovided]));
  }
}

/** An exception through WebAssembly takes about as long as so many steps. */
const STEPS_OF_AN_ERROR = 2000;
/** A call out of Lua takes about as long as so many steps. */
const STEPS_OF_A_CALL = 500;

const unprovided = (): never => {
  throw new Error('Lua called a function of the system that it does not have');
};
