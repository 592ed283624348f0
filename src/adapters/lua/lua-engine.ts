/** The engine of scripts. It loads Lua when it first needs it, and compiles each script once. */
import type { Script, ScriptEngine } from '../../core/datatypes/commands/scripts.ts';
import { CommandError, isError, resultOf } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { Interpreter, LimitPassed } from './interpreter.ts';
import type { Host, LuaLimits } from './interpreter.ts';
import { LIBRARY, sha1Of } from './library.ts';
import type { LibraryFunction } from './library.ts';
import { PRELUDE } from './prelude.ts';
import { argumentOf, lineOf, luaValueOf, replyOf, stringOf } from './replies.ts';
import { LuaError, decoded, literalOf } from './values.ts';
import type { LuaValue } from './values.ts';

export type ScriptLimits = LuaLimits & {
  /**
   * Of all scripts in one turn of the event loop. Steps bound neither how many scripts wait for a
   * key, nor what a command does with a large one.
   */
  readonly turnMsMax: number;
  /** Of the sources and bytecodes that are kept. */
  readonly cacheBytesMax: number;
};

export const SCRIPT_LIMITS: ScriptLimits = {
  stepsMax: 20_000_000,
  heapBytesMax: 64 << 20,
  turnMsMax: 1000,
  cacheBytesMax: 8 << 20,
};

/** A call out of Lua takes about as long as so many steps. */
const STEPS_OF_A_CALL = 500;

type Call = Parameters<ScriptEngine['run']>[1];

export const luaEngine = (limits: ScriptLimits = SCRIPT_LIMITS): ScriptEngine => {
  let interpreter: Interpreter | undefined;
  /** Bytecode by source, the last used last. */
  const cache = new Map<string, string>();
  let cacheBytes = 0;
  /** The time that finished scripts have taken in this turn. */
  let turnMs: number | undefined;

  const stopped = ({ limit }: LimitPassed): CommandError => {
    const passed = {
      steps: `took more than ${limits.stepsMax} steps`,
      memory: `needed more than ${limits.heapBytesMax} bytes of memory`,
      stack: 'overflowed the stack',
    }[limit];
    return new CommandError(`ERR the script ${passed}, and was stopped; it has written nothing`);
  };

  const checkTime = (runningMs: number): void => {
    if (turnMs! + runningMs <= limits.turnMsMax) return;
    throw new CommandError(
      `BUSY scripts have kept this node from other work for over ${limits.turnMsMax} ms; ` +
        'this one has written nothing',
    );
  };

  const inLua = (entry: string, chunk: string, host: Host): ReturnType<Interpreter['call']> => {
    interpreter ??= new Interpreter(PRELUDE, limits);
    if (turnMs === undefined) setImmediate(() => (turnMs = undefined));
    turnMs ??= 0;
    checkTime(0);
    const began = performance.now();
    try {
      return interpreter.call(entry, chunk, (request) => {
        checkTime(performance.now() - began);
        return host(request);
      });
    } catch (error) {
      throw error instanceof LimitPassed ? stopped(error) : error;
    } finally {
      turnMs += performance.now() - began;
      if (interpreter.hasGrown) interpreter = undefined;
    }
  };

  const bytecodeOf = (source: string): string => {
    let bytecode = cache.get(source);
    if (bytecode === undefined) {
      // The space keeps bytecode from being taken as such.
      const { isOk, text } = inLua('dump', ` ${source}`, () => '');
      if (!isOk) {
        throw new CommandError(lineOf(`ERR Error compiling script (new function): ${text}`));
      }
      bytecode = text;
      cacheBytes += source.length + bytecode.length;
    }
    cache.delete(source);
    cache.set(source, bytecode);
    for (const [oldest, itsBytecode] of cache) {
      if (cacheBytes <= limits.cacheBytesMax) break;
      cache.delete(oldest);
      cacheBytes -= oldest.length + itsBytecode.length;
    }
    return bytecode;
  };

  const hostOf =
    (functions: Readonly<Record<string, LibraryFunction>>): Host =>
    (request) => {
      const [name, ...args] = decoded(request) as [string, ...never[]];
      interpreter!.charge(STEPS_OF_A_CALL);
      try {
        return `local null = ... return ${literalOf((functions[name] ?? LIBRARY[name]!)(...args))}`;
      } catch (error) {
        if (error instanceof LuaError) return `return nil, ${literalOf(error.message)}`;
        throw error;
      }
    };

  const run = ({ source, keys, argv }: Script, call: Call): Result => {
    const code = stringOf(source);
    let reply: Result = null;
    const host = hostOf({
      input: () => [keys.map(stringOf), argv.map(stringOf), Math.floor(Math.random() * 2 ** 31)],
      call: (...words: (string | number)[]) => luaValueOf(call(words.map(argumentOf))),
      returned: (value: LuaValue) => void (reply = replyOf(value)),
      failed: (text: string, line: number | undefined) => {
        // Lua forgets the line of a call that is returned at once.
        const place = line === undefined ? '' : `, on @user_script:${line}`;
        reply = { type: 'error', text: `${lineOf(text)} script: ${sha1Of(code)}${place}.` };
      },
    });
    const { isOk, text } = inLua('run', bytecodeOf(code), host);
    return isOk ? reply : { type: 'error', text: lineOf(`ERR ${text}`) };
  };

  return {
    run,
    check: (source) => {
      const result = resultOf(() => {
        bytecodeOf(stringOf(source));
        return null;
      });
      return isError(result) ? result : undefined;
    },
  };
};
