/**
 * Times the commands of one connection for the slow log: until each has its result, and while that
 * is encoded. One command may be many requests to the node, as KEYS is, or share one with others.
 */
import type { Key } from '../core/base/ids.ts';
import { bytesIn, isError } from '../core/datatypes/results.ts';
import type { Result } from '../core/datatypes/results.ts';
import type { ClientActivity } from '../node/clients/client-api/client-activity.ts';
import type { Connected } from '../node/clients/client-api/connections.ts';
import type { Timing } from '../node/clients/client-api/request-timer.ts';
import type { Clock } from '../ports/clock.ts';
import type { ClientHandler } from '../wire/client-messages.ts';
import type { RedisServer } from './commands/plan.ts';

export type TimedCommand = {
  readonly name: string;
  readonly firstKey: Key | undefined;
  readonly sentBytes: number;
  /** How long it took to get its result. */
  resultMs: number;
  /** The slowest of its requests. */
  timing: Timing | undefined;
};

type Parts = Pick<RedisServer, 'config' | 'commands' | 'node'> & { readonly clock: Clock };

export class CommandTimer {
  readonly #parts: Parts;
  readonly #client: Connected;
  #pausedAtMs: number | undefined;
  #pausedMs = 0;
  #encodingFromMs: number | undefined;

  constructor(parts: Parts, client: Connected) {
    this.#parts = parts;
    this.#client = client;
  }

  /** Turns monotonic time into one that stands still while the client is behind with reading. */
  activeMs(nowMs: number = this.#parts.clock.monotonicMs()): number {
    return (this.#pausedAtMs ?? nowMs) - this.#pausedMs;
  }

  noteReader(isBehind: boolean): void {
    if (isBehind === (this.#pausedAtMs !== undefined)) return;
    const nowMs = this.#parts.clock.monotonicMs();
    this.#pausedMs += nowMs - (this.#pausedAtMs ?? nowMs);
    this.#pausedAtMs = isBehind ? nowMs : undefined;
  }

  /** Keeps the slower of two requests of a command, and counts the other. */
  answered(command: TimedCommand, timing: Timing | undefined): void {
    const isSlowest = timing !== undefined && timing.answerMs >= (command.timing?.answerMs ?? 0);
    this.#parts.node.activity.timer.count(isSlowest ? command.timing : timing);
    if (isSlowest) command.timing = timing;
  }

  /** Only a list takes long enough to encode that it is worth reading the clock. */
  encodesList(): void {
    this.#encodingFromMs ??= this.activeMs();
  }

  written(command: TimedCommand, result: Result): void {
    const { config, commands, node } = this.#parts;
    const { name, firstKey, timing } = command;
    const fromMs = this.#encodingFromMs;
    const encodingMs = fromMs === undefined ? 0 : this.activeMs() - fromMs;
    this.#encodingFromMs = undefined;
    node.activity.timer.count(timing, encodingMs);
    const ms = Math.max(command.resultMs, timing?.answerMs ?? 0) + encodingMs;
    // An unknown command could be any text, even a token.
    if (ms < config.slowRequestMs || !commands.has(name)) return;
    const { timer, slowLog } = node.activity;
    timer.guard(() =>
      slowLog.add({
        ...(firstKey === undefined ? { op: 'redis' } : { op: 'operate', key: firstKey }),
        outcome: timing?.outcome ?? (isError(result) ? 'error' : 'ok'),
        ...timing?.slow,
        command: name,
        ms,
        bytes: command.sentBytes + bytesIn(result),
        client: this.#client.identity,
      }),
    );
  }
}

/** Logs slow scans and messages without keeping them, or the pages of one KEYS could fill the slow log. */
export const loggingOnly = (
  handler: ClientHandler,
  { timer, slowLog }: ClientActivity,
): ClientHandler => ({
  ...handler,
  handle: (request, reply, deadline) => {
    if (request.type === 'operate' || request.type === 'get-many')
      return handler.handle(request, reply, deadline);
    const hear: typeof reply = (answer) => {
      const timing = timer.take(answer);
      timer.count(timing);
      const slow = timing?.slow;
      if (slow !== undefined) timer.guard(() => slowLog.log(slow));
      reply(answer);
    };
    return handler.handle(request, hear, deadline);
  },
});
