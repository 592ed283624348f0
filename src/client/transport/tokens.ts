/**
 * Fetches tokens through the program's function, once for all connections of a client (RULES A23).
 * It sets no timer: a failed call is repeated when a node asks again, or a connection needs a token.
 */
import { TOKEN_CHARACTERS_MAX } from '../../core/access/claims.ts';
import type { Clock } from '../../ports/clock.ts';

/** Gives no token if the user is not logged in. */
export type FetchToken = () => string | null | undefined | Promise<string | null | undefined>;

/** The function with callbacks, which the simulator can run too. It never answers within the call. */
export type TokenSource = (
  gave: (answer: unknown) => void,
  threw: (error: unknown) => void,
) => void;

export type Fetched = {
  readonly token: string | undefined;
  /** Whether it cannot have expired while it was kept or awaited, so that a refusal is final. */
  readonly isNew: boolean;
  /** Whether the program asked for it, so that no connection may begin with an earlier one. */
  readonly isDemanded?: boolean;
};

/** An open connection. */
export type TokenUser = {
  useToken(fetched: Fetched): void;
  tokenFailed(reason: string): void;
  /** Whether its node may still go by an earlier token. */
  readonly isChangingToken: boolean;
};

/** A call that failed is not repeated sooner, and one that hangs is not awaited longer. */
const PAUSE_MS = 1000;
export const PATIENCE_MS = 10_000;

/** An operator may have chosen a listed token, so any word counts that is not HTML or JSON. */
const ANY_TOKEN = /^[^\s<{]\S*$/;
const SIGNED_TOKEN = /^[\w-]+\.[\w-]+\.[\w-]*$/;

export const UNANSWERED = 'the token function has not answered';

export class Tokens {
  /** When a connection last had to wait for the function, ms; Infinity until that gives a result. */
  lackedAtMs = -Infinity;
  /** Whether `renew` awaits a result of the function. */
  isDemanded = false;
  readonly #source: TokenSource;
  readonly #clock: Clock;
  readonly #users = new Set<TokenUser>();
  readonly #renewals = new Set<(failure?: string) => void>();
  /** The last token that was fetched, unless a node has refused it. */
  #current: string | undefined;
  /** After a signed token, only signed ones count: an error page may be a single word. */
  #form = ANY_TOKEN;
  /** Calls are numbered from 1. The results of those up to `#outdated` are discarded. */
  #calls = 0;
  #outdated = 0;
  #nextCallMs = -Infinity;
  /** Why the last call failed, if it has. */
  #failure: string | undefined;

  constructor(source: TokenSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  /** Why no connection can begin, if the function is the cause. */
  get problem(): string | undefined {
    return this.lackedAtMs === Infinity ? (this.#failure ?? UNANSWERED) : undefined;
  }

  /** Tells `user` the current token or fetches one, and from then on tells it each result. */
  add(user: TokenUser): void {
    this.#users.add(user);
    if (this.#current !== undefined) return user.useToken({ token: this.#current, isNew: false });
    this.lackedAtMs = Infinity;
    this.refresh();
    if (this.#failure !== undefined) user.tokenFailed(this.#failure);
  }

  delete(user: TokenUser): void {
    this.#users.delete(user);
    this.checkRenewals();
  }

  forget(token: string | undefined): void {
    if (this.#current === token) this.#current = undefined;
  }

  /** Calls the function, unless a call is awaited or has just failed. */
  refresh(): void {
    if (this.#clock.monotonicMs() >= this.#nextCallMs) this.#call();
  }

  /**
   * Calls the function now. `done` hears when the open connections go by the result, or by a later
   * one, unless the returned function was called before.
   */
  renew(done: (failure?: string) => void): () => void {
    this.#outdated = this.#calls;
    this.isDemanded = true;
    this.#renewals.add(done);
    this.#call();
    return () => void this.#renewals.delete(done);
  }

  checkRenewals(): void {
    if (this.isDemanded || [...this.#users].some((user) => user.isChangingToken)) return;
    this.#endRenewals();
  }

  #endRenewals(failure?: string): void {
    const renewals = [...this.#renewals];
    this.#renewals.clear();
    for (const done of renewals) done(failure);
  }

  #call(): void {
    const call = ++this.#calls;
    const lateMs = this.#clock.monotonicMs() + PATIENCE_MS;
    this.#nextCallMs = lateMs;
    this.#failure = undefined;
    this.#source(
      (answer) => {
        if (call <= this.#outdated) return;
        const token = (typeof answer === 'string' ? answer.trim() : answer) || undefined;
        if (token !== undefined && !this.#mayBeToken(token)) {
          return this.#failed(call, 'gave something that cannot be a token');
        }
        this.#outdated = call;
        this.#take(token, this.#clock.monotonicMs() < lateMs);
      },
      (error) => this.#failed(call, `failed: ${String(error)}`),
    );
  }

  #mayBeToken(text: unknown): text is string {
    return typeof text === 'string' && text.length <= TOKEN_CHARACTERS_MAX && this.#form.test(text);
  }

  #take(token: string | undefined, isNew: boolean): void {
    const { isDemanded } = this;
    const calls = this.#calls;
    if (SIGNED_TOKEN.test(token ?? '')) this.#form = SIGNED_TOKEN;
    this.#current = token;
    this.#nextCallMs = -Infinity;
    this.lackedAtMs = Math.min(this.lackedAtMs, this.#clock.monotonicMs());
    for (const user of this.#users) user.useToken({ token, isNew, isDemanded });
    // A listener that heard a connection close may have called `renew` again.
    if (calls === this.#calls) this.isDemanded = false;
    this.checkRenewals();
  }

  #failed(call: number, how: string): void {
    if (call !== this.#calls) return;
    const failure = `the token function ${how}`;
    this.#failure = failure;
    this.#nextCallMs = this.#clock.monotonicMs() + PAUSE_MS;
    this.#endRenewals(failure);
    for (const user of this.#users) user.tokenFailed(failure);
  }
}
