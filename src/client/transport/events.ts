/** A client's events, for listeners and iterators. */

/** What `client.on` and `client.events` report. */
export type ClientEvent =
  | {
      readonly type: 'connected';
      readonly address: string;
      readonly node: string;
      /** The node's site; absent in a cluster that names none. */
      readonly site?: string;
      /** The node's time, ms since 1970, if most nodes agree on it. */
      readonly nowMs: number | undefined;
    }
  /** A connection ended or could not be made; the client goes on with another node. */
  | { readonly type: 'disconnected'; readonly address: string; readonly reason: string }
  /** A node is stopping. It answers the requests it has; new ones go elsewhere. */
  | { readonly type: 'going-away'; readonly address: string }
  /** A node failed so often in a row that the client leaves it alone for a while. */
  | { readonly type: 'breaker-opened'; readonly address: string; readonly forMs: number }
  /** Requests go to another site from now on, which may not have the latest writes yet. */
  | { readonly type: 'site-changed'; readonly site: string; readonly from: string }
  | { readonly type: 'ring-changed'; readonly ringVersion: number }
  /** Try number `attempt` of an operation failed, but another may succeed. */
  | { readonly type: 'retrying'; readonly attempt: number; readonly code: string }
  /** A retry waits: the client has used up its retry budget for now. */
  | { readonly type: 'retry-held-back'; readonly attempt: number }
  /** An update of a strong key has lost against other writes so often, and goes on trying. */
  | { readonly type: 'update-starved'; readonly key: string; readonly conflicts: number }
  | { readonly type: 'closed' };

/** Events kept for a slow iterator; older ones are dropped. */
const BACKLOG_MAX = 256;

export class Events {
  readonly #listeners = new Map<unknown, (event: ClientEvent) => void>();
  #state: 'open' | 'closed' = 'open';

  emit(event: ClientEvent): void {
    if (this.#state === 'closed') return;
    if (event.type === 'closed') this.#state = 'closed';
    for (const listener of this.#listeners.values()) {
      try {
        listener(event);
      } catch (error) {
        // The listener's fault, not the operation's: report it as an unhandled rejection.
        void Promise.reject(error);
      }
    }
  }

  /** Calls `listener`, by way of `bound`, with each event until the returned function is called. */
  on(listener: (event: ClientEvent) => void, bound = listener): () => void {
    this.#listeners.set(listener, bound);
    return () => void this.#listeners.delete(listener);
  }

  /** All events from now on; `closed` is the last. */
  iterate(): AsyncGenerator<ClientEvent, void, void> {
    const backlog: ClientEvent[] = this.#state === 'closed' ? [{ type: 'closed' }] : [];
    let wake = (): void => undefined;
    let state: 'on' | 'over' = 'on';
    // Subscribe now: the generator's body starts only with the first `next()`.
    const off = this.on((event) => {
      backlog.push(event);
      if (backlog.length > BACKLOG_MAX) backlog.shift();
      wake();
    });
    const events = (async function* () {
      while (state === 'on') {
        const event = backlog.shift();
        if (event === undefined) await new Promise<void>((resolve) => (wake = resolve));
        else {
          yield event;
          if (event.type === 'closed') return;
        }
      }
    })();
    return endedBy(events, () => {
      off();
      state = 'over';
      wake();
    });
  }
}

/** `generator`, whose `return` calls `end` first: by itself it would wait for a pending `next`. */
export const endedBy = <T>(
  generator: AsyncGenerator<T, void, void>,
  end: () => void,
): AsyncGenerator<T, void, void> => {
  const finish = generator.return.bind(generator);
  generator.return = (value) => {
    end();
    return finish(value);
  };
  return generator;
};
