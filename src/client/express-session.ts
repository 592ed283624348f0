/**
 * `coterie/express-session`: a session store for express-session.
 *
 *   const CoterieStore = coterieStore(session);
 *   app.use(session({ store: new CoterieStore(connect('ws://127.0.0.1:7400')), … }));
 *
 * A session lives as long as its cookie, or `ttlMs` if the cookie names no end; each request that
 * touches it restarts that time. `set` and `destroy` come after what is stored, whatever the clocks
 * say, and `touch` beats neither. If two servers change a session at once, the later one by the
 * clocks wins.
 */
import { CoterieError } from '../core/base/errors.ts';
import { isDate } from '../core/base/realms.ts';
import type { Client } from './api/client.ts';
import { json } from './datatypes/codecs.ts';
import { CLOCK_SKEW_MS_MAX, orderedWritesOf, READ_NEWEST, lastWriteMs } from './ordered-writes.ts';

/** The part of express-session used here. */
export type SessionModule<S extends object = object> = { readonly Store: abstract new () => S };
export type SessionData = {
  /** Without a number in `maxAge` or a date in `expires`, it lasts until the browser is closed. */
  readonly cookie: {
    readonly maxAge?: number | false | null | undefined;
    /** Text in a session that was read from the store, which has no `maxAge`. */
    readonly expires?: Date | string | boolean | null | undefined;
  };
};

export type SessionStoreOptions = {
  /** Prefix of each session's key; default `session:`. */
  readonly prefix?: string | undefined;
  /** Lifetime of sessions whose cookie lasts until the browser is closed, ms; default one day. */
  readonly ttlMs?: number | undefined;
};

export type SessionStore = {
  get(sid: string, done: (error: unknown, session?: SessionData | null) => void): void;
  set(sid: string, session: SessionData, done?: (error?: unknown) => void): void;
  touch(sid: string, session: SessionData, done?: (error?: unknown) => void): void;
  destroy(sid: string, done?: (error?: unknown) => void): void;
};

const DAY_MS = 86_400_000;
/** Touching a session keeps `savedAtMs`, so that it never wins over a save it has not seen. */
const codec = json<{ readonly savedAtMs: number; readonly session: SessionData }>();

/** The store class for your copy of express-session. It does not close `client`. */
export const coterieStore = <S extends object>(
  module: SessionModule<S>,
): new (client: Client, options?: SessionStoreOptions) => S & SessionStore =>
  storeOn(module) as new (client: Client, options?: SessionStoreOptions) => S & SessionStore;

const storeOn = ({
  Store,
}: SessionModule): new (client: Client, options?: SessionStoreOptions) => SessionStore =>
  class CoterieStore extends Store implements SessionStore {
    readonly #client: Client;
    readonly #prefix: string;
    readonly #ttlMs: number;

    constructor(client: Client, { prefix = 'session:', ttlMs = DAY_MS }: SessionStoreOptions = {}) {
      super();
      this.#client = client;
      this.#prefix = prefix;
      this.#ttlMs = ttlMs;
    }

    get(sid: string, done: (error: unknown, session?: SessionData | null) => void): void {
      this.#client
        .get(this.#prefix + sid, READ_NEWEST)
        .then((read) => read.decoded(codec)[0]?.session ?? null)
        .then(
          (session) => done(undefined, session),
          (error: unknown) => done(error),
        );
    }

    set(sid: string, session: SessionData, done?: (error?: unknown) => void): void {
      // A copy, since the request may go on changing its session while the key is read.
      const copy = JSON.parse(JSON.stringify(session)) as SessionData;
      const valueAt = (savedAtMs: number) => codec.encode({ savedAtMs, session: copy });
      const write = { type: 'put', valueAt, ttlMs: this.#lifeMs(session) } as const;
      settled(orderedWritesOf(this.#client).write(this.#prefix + sid, write), done);
    }

    /** Extends the stored session after a request that changed nothing. */
    touch(sid: string, session: SessionData, done?: (error?: unknown) => void): void {
      settled(this.#renew(this.#prefix + sid, session), done);
    }

    destroy(sid: string, done?: (error?: unknown) => void): void {
      settled(orderedWritesOf(this.#client).write(this.#prefix + sid, { type: 'delete' }), done);
    }

    #lifeMs({ cookie }: SessionData): number {
      const { maxAge, expires } = cookie;
      const endMs = isDate(expires) ? expires.getTime() : Date.parse(String(expires));
      const leftMs = typeof maxAge === 'number' ? maxAge : endMs - this.#client.nowMs();
      return Math.max(1, Math.ceil(Number.isNaN(leftMs) ? this.#ttlMs : leftMs));
    }

    async #renew(key: string, session: SessionData): Promise<void> {
      const read = await this.#client.get(key, READ_NEWEST);
      const [stored] = read.decoded(codec);
      if (stored === undefined) return;
      const nowMs = this.#client.nowMs();
      // Every save or delete that has seen this session is dated after `lastWriteMs`.
      const savedAtMs = Math.min(stored.savedAtMs, lastWriteMs(read, nowMs));
      // The cookie holds the end too, and a later request that saves the session uses it.
      const renewed = { savedAtMs, session: { ...stored.session, cookie: session.cookie } };
      const writtenAtMs = Math.max(savedAtMs, nowMs - CLOCK_SKEW_MS_MAX);
      const options = { ifContext: true, context: read.context, ttlMs: this.#lifeMs(session) };
      try {
        await this.#client.put(key, codec.encode(renewed), { ...options, writtenAtMs });
      } catch (error) {
        // Another request changed the session meanwhile, which extended it too.
        if (!(error instanceof CoterieError && error.code === 'CONDITION_NOT_MET')) throw error;
      }
    }
  };

const settled = (task: Promise<unknown>, done: (error?: unknown) => void = () => undefined): void =>
  void task.then(
    () => done(),
    (error: unknown) => done(error),
  );
