/**
 * Serves the Data view of one page, as a client of the node that serves the page. It runs at most
 * one query of each type and keeps only its latest result, which the page fetches by long polling.
 * So a slow page costs bounded memory, and a query that the page no longer asks for is stopped.
 */
import type { Client } from '../client/api/client.ts';
import { pause } from '../client/api/pause.ts';
import { CoterieError } from '../core/base/errors.ts';
import type { Node } from '../node/node.ts';
import type { Turns } from '../node/runtime/turns/turns.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import { badArgument } from '../wire/fields.ts';
import type { DataQuery, DataRequest, DataWrite, Followed } from './data/data-messages.ts';
import { keyNamed } from './data/key-name.ts';
import { changeEntry, command } from './queries/collection-entries.ts';
import { followRows } from './queries/group-rows.ts';
import { KeySearch } from './queries/key-search.ts';
import { followKey } from './queries/open-key.ts';
import type { Opened } from './queries/open-key.ts';
import { TIMEOUT_MS, decoded } from './queries/query.ts';
import type { QueryRun } from './queries/query.ts';
import { keepSibling, replaceValue } from './queries/replace-value.ts';

export type DataSessionParts = {
  /** Unique to this page, also across restarts of the node. */
  readonly name: string;
  readonly client: Client;
  readonly node: Pick<Node, 'readRecord'>;
  readonly clock: Clock;
  readonly turns: Turns;
  readonly values: 'shown' | 'hidden';
  readonly writes: 'allowed' | 'refused';
};

type Running = {
  /** The query as JSON. */
  readonly id: string;
  readonly stop: AbortController;
  latest?: { readonly version: string; readonly build: () => unknown };
  failure?: Error;
  /** Of a key, the state behind `latest`. */
  opened?: Opened | undefined;
  /** Ends the poll that waits. */
  wake?: (() => void) | undefined;
  idleTimer?: Timer;
};

const POLL_MS = 3000;
/** A query that nobody has asked for in this time is stopped. */
const IDLE_MS = 2 * POLL_MS;

export class DataSession {
  readonly #parts: DataSessionParts;
  readonly #running = new Map<DataQuery['type'], Running>();
  readonly #search = new KeySearch();
  readonly #awaitingWrite = new Set<() => void>();
  #versions = 0;

  constructor(parts: DataSessionParts) {
    this.#parts = parts;
  }

  /** Rejects with a message for the user. A page may send anything. */
  async answer(request: DataRequest): Promise<unknown> {
    if (request?.type === 'follow') return this.#follow(request.query, request.seen);
    if (this.#parts.writes !== 'allowed')
      throw new Error('writing from the page needs --allow-faults');
    const outcome = await this.#write(request).catch(withOutcome);
    for (const wake of this.#awaitingWrite) wake();
    return outcome === 'exists' ? outcome : 'applied';
  }

  close(): void {
    for (const type of this.#running.keys()) this.#stop(type);
    void this.#parts.client.close('now');
  }

  async #follow(query: DataQuery, seen: string | undefined): Promise<Followed<unknown>> {
    const { clock } = this.#parts;
    if (!['search', 'rows', 'key'].includes(query?.type)) {
      throw badArgument('a query', 'of the type search, rows or key', query?.type);
    }
    let running = this.#running.get(query.type);
    if (running?.id !== JSON.stringify(query)) running = this.#start(query);
    running.wake?.();
    if (running.idleTimer !== undefined) clock.clearTimeout(running.idleTimer);
    running.idleTimer = clock.setTimeout(() => this.#stop(query.type), IDLE_MS);
    const isNew = running.latest !== undefined && running.latest.version !== seen;
    if (!isNew && running.failure === undefined) await this.#untilChanged(running);
    const { latest, failure, stop } = running;
    if (stop.signal.aborted) return { version: '' };
    if (failure !== undefined) {
      // The next poll starts it again.
      this.#stop(query.type);
      throw failure;
    }
    if (latest === undefined || latest.version === seen) return { version: seen ?? '' };
    return { version: latest.version, result: await latest.build() };
  }

  #untilChanged(running: Running): Promise<void> {
    const { clock } = this.#parts;
    return new Promise((resolve) => {
      const timer = clock.setTimeout(() => running.wake?.(), POLL_MS);
      running.wake = () => {
        running.wake = undefined;
        clock.clearTimeout(timer);
        resolve();
      };
    });
  }

  #start(query: DataQuery): Running {
    const { name, client, clock, turns, values } = this.#parts;
    this.#stop(query.type);
    const running: Running = { id: JSON.stringify(query), stop: new AbortController() };
    this.#running.set(query.type, running);
    const changed = (build: () => unknown): void => {
      running.latest = { version: `${name} ${++this.#versions}`, build };
      running.wake?.();
    };
    const { signal } = running.stop;
    const untilWrite = (ms = Infinity): Promise<void> =>
      pause(clock, ms, signal, this.#awaitingWrite);
    const run = { client, turns, signal, values, changed, untilWrite };
    this.#run(query, running, run).catch((error: Error) => {
      running.failure = error;
      running.wake?.();
    });
    return running;
  }

  async #run(query: DataQuery, running: Running, run: QueryRun<unknown>): Promise<void> {
    if (query.type === 'search') return this.#search.follow(query, run);
    if (query.type === 'rows') return followRows(query, run);
    return followKey(query, run, (opened) => (running.opened = opened));
  }

  #stop(type: DataQuery['type']): void {
    const running = this.#running.get(type);
    if (running === undefined) return;
    this.#running.delete(type);
    if (running.idleTimer !== undefined) this.#parts.clock.clearTimeout(running.idleTimer);
    running.stop.abort();
    running.wake?.();
  }

  async #write(write: DataWrite): Promise<unknown> {
    const { client, node } = this.#parts;
    switch (write?.type) {
      case 'put': {
        const value = decoded(write.value, 'the value');
        const context = decoded(write.context, 'the context');
        return replaceValue(client, keyNamed(write), {
          value,
          context,
          hadExpiry: write.hadExpiry,
        });
      }
      case 'delete':
        return client.delete(keyNamed(write), {
          context: decoded(write.context, 'the context'),
          timeoutMs: TIMEOUT_MS,
        });
      case 'clear':
        return command(client, keyNamed(write), ['del']);
      case 'entry':
        return changeEntry(client, write);
      case 'keep': {
        // The page may have only the beginning of the sibling, or only its size.
        const { latest, opened } = this.#running.get('key') ?? {};
        if (opened === undefined || latest?.version !== write.version) {
          throw new Error(
            'the key has changed since it was shown. Review its siblings, and try again.',
          );
        }
        const value = opened.seen.values.find((_, index) => index === write.index);
        if (value === undefined) throw badArgument('the index', 'that of a sibling', write.index);
        return keepSibling(client, node, opened.key, { value, context: opened.seen.context });
      }
      default:
        throw badArgument(
          'a request',
          'of the type follow, put, delete, clear, entry or keep',
          write,
        );
    }
  }
}

const withOutcome = (error: Error): never => {
  const isUnknown = error instanceof CoterieError && error.outcome === 'unknown';
  const outcome = isUnknown ? 'It may or may not have been written' : 'Nothing was written';
  throw new Error(`${outcome}: ${error.message}`, { cause: error });
};
