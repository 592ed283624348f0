/** The engine of scripts. It loads Lua when it first needs it, and compiles each script once. */
import type { Call, Charge, Script, ScriptEngine } from '../../core/datatypes/commands/scripts.ts';
import { CommandError, isError, resultOf } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { Interpreter, LimitPassed } from './interpreter.ts';
import type { Host, LuaLimits } from './interpreter.ts';
import { jsonOf, valueOfJson } from './json.ts';
import { LIBRARY, sha1Of } from './library.ts';
import type { LibraryFunction } from './library.ts';
import { PRELUDE } from './prelude.ts';
import { argumentOf, lineOf, luaValueOf, replyOf, stringOf } from './replies.ts';
import { parseShebang } from './shebang.ts';
import { LuaError, decoded, literalOf } from './values.ts';
import type { LuaValue } from './values.ts';

/** A script has `stepsMax` within Lua, and as many for what its commands and libraries do outside. */
export type ScriptLimits = LuaLimits & {
  /** No further script begins once those of one turn of the event loop have taken this long. */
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

/** A grown interpreter is kept for so long, since the memory of a dropped one is freed only late. */
const GROWN_KEPT_MS = 5000;

const hostOf =
  (charge: Charge, functions: Readonly<Record<string, LibraryFunction>>): Host =>
  (request) => {
    const [name, ...args] = decoded(request, charge) as [string, ...never[]];
    try {
      const value = (functions[name] ?? LIBRARY[name]!)(...args);
      return `local null = ... return ${literalOf(value, charge)}`;
    } catch (error) {
      if (error instanceof LuaError) return `return nil, ${literalOf(error.message, charge)}`;
      throw error;
    }
  };

export const luaEngine = (limits: ScriptLimits = SCRIPT_LIMITS): ScriptEngine => {
  let interpreter: Interpreter | undefined;
  /** Bytecode by source, the last used last. */
  const cache = new Map<string, string>();
  let cacheBytes = 0;
  /** What finished scripts have taken in this turn. */
  let turn: { ms: number; steps: number } | undefined;
  let allSteps = 0;
  let dropTimer: NodeJS.Timeout | undefined;

  const stopped = ({ limit }: LimitPassed): CommandError => {
    const passed = {
      steps: `took more than ${limits.stepsMax} steps`,
      'host steps': `took more than ${limits.stepsMax} steps in commands and libraries`,
      memory: `needed more than ${limits.heapBytesMax} bytes of memory`,
      stack: 'overflowed the stack',
    }[limit];
    return new CommandError(`ERR the script ${passed}, and was stopped; it has written nothing`);
  };

  /**
   * Does `work` unless the turn is used up. Time alone does not decide that, since on a slow machine
   * merely compiling a script could then keep it from running.
   */
  const inTurn = (source: Uint8Array, work: (code: string) => Result): Result => {
    if (turn === undefined) setImmediate(() => (turn = undefined));
    turn ??= { ms: 0, steps: 0 };
    if (turn.ms > limits.turnMsMax && turn.steps > limits.stepsMax) {
      throw new CommandError(
        `BUSY scripts have kept this node from other work for over ${limits.turnMsMax} ms; ` +
          'this one has written nothing',
      );
    }
    const [began, stepsBefore] = [performance.now(), turn.steps];
    try {
      return work(stringOf(source));
    } finally {
      turn.ms += performance.now() - began;
      turn.steps += source.length;
      allSteps += turn.steps - stepsBefore;
    }
  };

  const inLua = (entry: string, chunk: string, host: Host): ReturnType<Interpreter['call']> => {
    interpreter ??= new Interpreter(PRELUDE, limits);
    try {
      return interpreter.call(entry, chunk, host);
    } catch (error) {
      throw error instanceof LimitPassed ? stopped(error) : error;
    } finally {
      turn!.steps += interpreter.steps;
      if (interpreter.hasGrown) {
        dropTimer ??= setTimeout(
          () => (interpreter = dropTimer = undefined),
          GROWN_KEPT_MS,
        ).unref();
      }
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

  const run = (code: string, { keys, argv }: Script, call: Call): Result => {
    const { body, isReadOnly } = parseShebang(code);
    let reply: Result = null;
    let steps = 0;
    const charge: Charge = (more) => {
      turn!.steps += more;
      if ((steps += more) > limits.stepsMax) throw new LimitPassed('host steps');
    };
    const host = hostOf(charge, {
      input: () => [keys.map(stringOf), argv.map(stringOf), Math.floor(Math.random() * 2 ** 31)],
      call: (...words: (string | number)[]) =>
        luaValueOf(call(words.map(argumentOf), { isReadOnly, charge }), charge),
      encode: (value: LuaValue) => jsonOf(value, charge),
      decode: (text: string) => valueOfJson(text, charge),
      returned: (value: LuaValue) => void (reply = replyOf(value)),
      failed: (text: string, line: number | undefined) => {
        // Lua forgets the line of a call that is returned at once.
        const place = line === undefined ? '' : `, on @user_script:${line}`;
        reply = { type: 'error', text: `${lineOf(text)} script: ${sha1Of(code)}${place}.` };
      },
    });
    const { isOk, text } = inLua('run', bytecodeOf(body), host);
    return isOk ? reply : { type: 'error', text: lineOf(`ERR ${text}`) };
  };

  return {
    steps: () => allSteps,
    run: (script, call) => inTurn(script.source, (code) => run(code, script, call)),
    check: (source) => {
      const result = resultOf(() =>
        inTurn(source, (code) => {
          bytecodeOf(parseShebang(code).body);
          return null;
        }),
      );
      return isError(result) ? result : undefined;
    },
  };
};
