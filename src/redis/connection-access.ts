/**
 * Limits what a Redis connection may send: little before a valid token, and then what the token and
 * the rates allow.
 */
import type { Need } from '../core/access/access.ts';
import { optionOf } from '../core/datatypes/commands/spec.ts';
import { Rate } from '../core/load/rate.ts';
import type { Admit, ClientAccess } from '../node/clients/client-api/client-access.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Plan, RedisServer } from './commands/plan.ts';
import { needsOf } from './commands/table.ts';
import type { ParserLimits } from './resp/request-parser.ts';

export type AccessParts = Pick<RedisServer, 'config' | 'commands'> & {
  readonly clock: Clock;
  /** Without this function, all clients may do everything. */
  readonly admit: Admit | undefined;
};

type AccessOwner = { cut(reason: 'unauthorized'): void; review(): void };

const WORDS_MAX = 100_000;
/** These limits suffice for HELLO with a token and a name. */
const STRANGER_LIMITS: ParserLimits = { wordsMax: 10, bytesMax: 16 * 1024, skipsLarge: false };
const STRANGER_COMMANDS_MAX = 16;

export class ConnectionAccess {
  limits: ParserLimits = STRANGER_LIMITS;
  readonly #parts: AccessParts;
  readonly #owner: AccessOwner;
  readonly #rate: Rate;
  #access: ClientAccess | undefined;
  #strangerCommands = 0;
  /** This timer runs until the client has shown a token. */
  #silence: Timer | undefined;
  /** This timer runs while a rate limit delays a command. */
  #pause: Timer | undefined;

  constructor(parts: AccessParts, owner: AccessOwner) {
    this.#parts = parts;
    this.#owner = owner;
    this.#rate = new Rate(parts.config.requestsPerSecondMax, parts.clock.monotonicMs());
  }

  get identity(): ClientAccess['identity'] | undefined {
    return this.#access?.identity;
  }

  get isAuthenticated(): boolean {
    return this.#parts.admit === undefined || this.#access !== undefined;
  }

  /** Returns whether the token is valid. If not, nothing changes. */
  authenticate(token: string): boolean {
    const access = this.#parts.admit?.(token);
    if (access === 'unauthorized') return false;
    this.#strangerCommands = 0;
    this.reset(access);
    return true;
  }

  reset(access?: ClientAccess): void {
    const { clock, config, commands } = this.#parts;
    this.#access = access;
    if (this.isAuthenticated) {
      const bytesMax = config.links.clientFrameBytesMax;
      const largerBytesMaxOf = (name: Uint8Array): number =>
        commands.get(optionOf(name))?.bytesMax?.(config) ?? 0;
      this.limits = { wordsMax: WORDS_MAX, bytesMax, largerBytesMaxOf, skipsLarge: true };
      this.stopTimers();
    } else {
      this.limits = STRANGER_LIMITS;
      this.#silence ??= clock.setTimeout(
        () => this.#owner.cut('unauthorized'),
        config.helloTimeoutMs,
      );
    }
  }

  /**
   * Cuts the connection off if its token is no longer valid, or does not grant its subscriptions.
   */
  check(subscriptions?: { readonly needs: readonly Need[] }): void {
    const access = this.#access;
    if (
      access?.isValid() === false ||
      (subscriptions && access?.denialOfNeeds(subscriptions.needs))
    )
      this.#owner.cut('unauthorized');
  }

  /** Counts a command, and returns whether the client has sent too many without a token. */
  isOneTooMany(): boolean {
    return !this.isAuthenticated && ++this.#strangerCommands > STRANGER_COMMANDS_MAX;
  }

  readonly denialOf = (plan: Plan): string | undefined => {
    const denial = this.#access?.denialOfNeeds(needsOf(plan));
    return denial === 'unauthorized' ? 'the token is no longer valid' : denial?.message;
  };

  /** Counts `plan` against the rates. If it must wait, returns false and calls `review` later. */
  takeRate(plan: Plan): boolean {
    if (this.#pause !== undefined) return false;
    const { clock, config } = this.#parts;
    const count = plan.type === 'keys' ? plan.parts.length : Number(plan.needs !== undefined);
    const waitMs =
      this.#rate.take(config.requestsPerSecondMax, clock.monotonicMs()) ||
      (this.#access?.takeRate(count) ?? 0);
    if (waitMs === 0) return true;
    this.#pause = clock.setTimeout(() => {
      this.#pause = undefined;
      this.#owner.review();
    }, waitMs);
    return false;
  }

  stopTimers(): void {
    for (const timer of [this.#silence, this.#pause])
      if (timer !== undefined) this.#parts.clock.clearTimeout(timer);
    this.#silence = this.#pause = undefined;
  }
}
