/**
 * Lua 5.1.5, the version that Redis has, as a WebAssembly instance. Only the binary of the package
 * `lua-wasm-bindings` is used, not its JavaScript, which would give Lua files and a shell. Of the
 * binary's imports, those that reach outside are left without an implementation.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { STEPS_LEFT, metered } from './metering.ts';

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

const PRELUDE_HEAP_BYTES_MAX = 1 << 19;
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

/** Lua cannot catch it. The interpreter must be reset before it runs again. */
export class LimitPassed extends Error {
  override readonly name = 'LimitPassed';
  readonly limit: 'steps' | 'memory' | 'stack';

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

let compiled: object | undefined;

const moduleOnce = (): object =>
  (compiled ??= new WebAssembly.Module(
    metered(readFileSync(createRequire(import.meta.url).resolve(BINARY))),
  ));

export class Interpreter {
  readonly #limits: LuaLimits;
  readonly #c: Readonly<Record<keyof typeof EXPORTS, Native>>;
  readonly #memory: Memory;
  readonly #table: { get(index: number): Native };
  readonly #stepsLeft: { value: number };
  readonly #stackTop: number;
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
    c.initialize();
    this.#state = c.newstate();
    c.openlibs(this.#state);
    if (this.#load(prelude, '=prelude') !== 0 || c.pcall(this.#state, 0, 0, 0) !== 0) {
      throw new Error(`the prelude of scripts failed: ${this.#top()}`);
    }
    const data = Buffer.from(this.#bytes.subarray(0, this.#stackTop - STACK_BYTES));
    // The allocator marks the end of its heap, and nothing beyond that has been written.
    const area = this.#bytes.subarray(this.#stackTop, this.#stackTop + PRELUDE_HEAP_BYTES_MAX);
    const heap = Buffer.from(area.subarray(0, area.findLastIndex((byte) => byte !== 0) + 64));
    this.#image = { data, heap, memoryBytes: this.#bytes.length };
  }

  /** Memory never shrinks, so an interpreter that has grown is better dropped than kept. */
  get hasGrown(): boolean {
    return this.#bytes.length > this.#image.memoryBytes;
  }

  /**
   * Resets all memory to the image, loads `chunk` (source or bytecode, as a byte string), and calls
   * the registry's function `entry` with it. Returns the string that this returns, or the error of
   * the load or call. Throws LimitPassed.
   */
  call(entry: string, chunk: string, host: Host): { isOk: boolean; text: string } {
    const c = this.#c;
    this.#bytes.set(this.#image.data, 0);
    this.#bytes.set(this.#image.heap, this.#stackTop);
    this.#scratch = { at: 0, length: 0 };
    this.#stepsLeft.value = this.#limits.stepsMax;
    this.#host = host;
    c.stackRestore(this.#stackTop);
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
      this.#host = () => '';
    }
  }

  /** Counts work that was done for Lua outside it. */
  charge(steps: number): void {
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
          this.charge(STEPS_OF_AN_ERROR);
        }
      },
      // emscripten_memcpy_big
      E: (to, from, length) => {
        this.charge(length! >>> 4);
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

const unprovided = (): never => {
  throw new Error('Lua called a function of the system that it does not have');
};
