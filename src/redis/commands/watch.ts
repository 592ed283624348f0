/** WATCH and UNWATCH, for one key of a connection (RULES T13). */
import { databaseKey } from '../../core/base/databases.ts';
import { byteString, bytesOfString } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { knob } from '../../core/base/knobs.ts';
import { isBytes } from '../../core/base/realms.ts';
import { mapped } from '../../core/base/slices.ts';
import type { Slices } from '../../core/base/slices.ts';
import { CHANGED, KEY_VERSION } from '../../core/datatypes/commands/key-version.ts';
import { namesOf } from '../../core/datatypes/commands/spec.ts';
import type { Args } from '../../core/datatypes/commands/spec.ts';
import type { Command } from '../../core/datatypes/operation.ts';
import { CommandError, OK, isError } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { REDIS_WATCH } from '../../core/ring/features.ts';
import { UNKNOWN, errorOf } from '../requests/failures.ts';
import { READ_VERSION } from '../requests/key-queues.ts';
import { RespLine } from '../resp/reply-writer.ts';
import { keyOf } from './key-commands.ts';
import { failing, local, unsupported } from './plan.ts';
import type { Plan, PortCommands, RedisConnection } from './plan.ts';

const NO_FEATURE = `ERR unknown command 'WATCH'; it needs the cluster feature '${REDIS_WATCH}': see \`coterie features\``;
const ONE_KEY = unsupported('a connection can watch only one key, so EXEC checks only the first');
const NULL_ARRAY = new RespLine('*-1');
const RECENT_MS = knob('redis.watchRecentMs', 3000, [0, 100]);

/** No later command is planned until WATCH is answered, so none meets a watch that is still reading. */
export class Watch {
  /** It is undefined if WATCH named no valid key. */
  key: Key | undefined;
  /** A WATCH of several keys has answered an error, so its client may never send UNWATCH. */
  isTentative: boolean;
  readonly #connection: RedisConnection;
  readonly #beganMs: number;
  /** It is undefined unless WATCH and every later read have found this version. */
  #version: string | undefined;

  constructor(connection: RedisConnection, isTentative: boolean) {
    this.isTentative = isTentative;
    this.#connection = connection;
    this.#beganMs = connection.server.node.stalls.nowMs();
  }

  /** The second half of the retry horizon is left for the guard's way, and for clock skew. */
  get isBroken(): boolean {
    const { retryHorizonMs } = this.#connection.server.config.replica;
    return this.#version === undefined || this.#ageMs >= retryHorizonMs / 2;
  }

  /** Whether its client can still be expected to send a transaction. */
  get isRecent(): boolean {
    return this.#ageMs < RECENT_MS.value;
  }

  get #ageMs(): number {
    return this.#connection.server.node.stalls.nowMs() - this.#beganMs;
  }

  /** The first command of the transaction's operation on the key. */
  get guard(): Command {
    return { name: KEY_VERSION, args: [bytesOfString(this.#version ?? '')] };
  }

  /** Takes the result of WATCH's own read. */
  begin(result: Result): void {
    this.#version = versionIn(result);
  }

  /** Makes each operation of `plan` on the watched key read its version too. */
  *checking(plan: Plan): Slices<Plan> {
    if (plan.type !== 'keys') return plan;
    const onVersion = (result: Result): void => {
      // A client that goes on to use the key has ignored the error of its WATCH.
      this.isTentative = false;
      if (versionIn(result) !== this.#version) this.#version = undefined;
    };
    const parts = yield* mapped(plan.parts, (part) =>
      part.key === this.key ? { onVersion, ...part } : part,
    );
    return { ...plan, parts };
  }

  /** Returns the reply of an EXEC that must not go on, given the results of the guard's operation. */
  verdictOn(results: readonly Result[]): Result | undefined {
    const guard = results[0]!;
    if (!isError(guard)) return undefined;
    if (guard.text === CHANGED.text) return this.conflict();
    // The guard only reads, so its own error says "refused" even if the writes may have been applied.
    return results.find((each) => isError(each) && each.text.startsWith(UNKNOWN)) ?? guard;
  }

  /** Counts an EXEC that answers nil, and returns that reply. */
  conflict(): Result {
    const { protocol, server } = this.#connection;
    server.statistics.watchConflicts += 1;
    return protocol === 3 ? null : NULL_ARRAY;
  }
}

const versionIn = (result: Result): string | undefined =>
  isBytes(result) ? byteString(result) : undefined;

function* watch(names: Args, connection: RedisConnection): Slices<Plan> {
  const { database, server, transaction, watch: earlier } = connection;
  const { node } = server;
  // A joining node learns the features of its cluster while the read waits.
  if (!node.hasFeature(REDIS_WATCH) && node.state() !== 'joining')
    throw new CommandError(NO_FEATURE);
  if (transaction !== undefined) return failing('ERR WATCH inside MULTI is not allowed');
  const [first, ...others] = yield* namesOf(names);
  const isOfOneKey = others.every((name) => name === first);
  const isSameKey = databaseKey(database, first as Key) === earlier?.key;
  const replacesTentative = earlier?.isTentative === true && isOfOneKey && !isSameKey;
  if (earlier !== undefined && !replacesTentative) {
    if (!isOfOneKey || !(isSameKey || earlier.isBroken)) return failing(ONE_KEY);
    earlier.isTentative = false;
    return local(() => OK);
  }
  // The watch stays broken if the key is invalid or denied, or if the read fails.
  const made = (connection.watch = new Watch(connection, !isOfOneKey));
  const key = keyOf(names[0]!);
  made.key = databaseKey(database, key);
  const reply = (result: Result): Result => {
    if (!node.hasFeature(REDIS_WATCH) && node.state() === 'serving') {
      connection.watch = undefined;
      return errorOf(NO_FEATURE);
    }
    made.begin(result);
    if (isError(result)) return result;
    return isOfOneKey ? OK : errorOf(ONE_KEY);
  };
  return {
    type: 'keys',
    parts: [{ key, commands: [READ_VERSION] }],
    isOrdered: true,
    reply: (results) => reply(results[0]![0]!),
  };
}

const unwatch = (connection: RedisConnection): Result => {
  connection.watch = undefined;
  return OK;
};

export const WATCH_COMMANDS: PortCommands = {
  watch: { argsMin: 1, argsMax: Infinity, keys: [1, -1, 1], plan: watch },
  unwatch: { argsMin: 0, argsMax: 0, plan: (_, connection) => local(() => unwatch(connection)) },
};
