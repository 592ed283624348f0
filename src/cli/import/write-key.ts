/**
 * Writes typed keys for `import` and `restore --overwrite`. One operation replaces a key, and further
 * ones add the rest of a large collection. A repeat of either does no harm, except to a list, which
 * could get its elements twice. The caller checks the limits first (key-limits.ts).
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { expiring, succeeded } from '../../client/calls/commands.ts';
import type { CommandInput } from '../../client/calls/commands.ts';
import { CoterieError } from '../../client/index.ts';
import type { Client, KeyInput } from '../../client/index.ts';
import { isCacheFull } from '../../core/base/errors.ts';
import { MEMBERS_MAX } from '../../node/runtime/config/datatype-limits.ts';
import type { SendWindow } from '../shared/send-window.ts';
import { bytesIn, skipped } from './source-keys.ts';
import type { Entry, Gone, Skipped, SourceValue } from './source-keys.ts';

/** Without `dueMs` the key gets its prefix's time-to-live, and with Infinity it never expires. */
export type TypedValue = Omit<SourceValue, 'type'> & {
  readonly type: SourceValue['type'] | 'counter';
};

export type Copied = { readonly type: 'copied'; readonly bytes: number };

const ATTEMPTS_MAX = 4;
const RETRY_AFTER_MS = 500;
const REMOVED_MEANWHILE = 'it was evicted or deleted while it was being written';
const ADDED_BY = { hash: 'hset', set: 'sadd', zset: 'zadd', list: 'rpush' } as const;

type Outcome = Copied | Skipped | Gone;

export class KeyWriter {
  readonly #client: Pick<Client, 'operate'>;
  readonly #window: SendWindow;
  readonly #pieceBytes: number;
  readonly #ifIncomplete: 'delete' | 'keep';
  /** Keys of several pieces take turns, since each piece keeps the owners busy. */
  #turn: Promise<unknown> = Promise.resolve();

  /** `ifIncomplete` says what becomes of a key when a later piece fails. A full cache deletes it anyway. */
  constructor(
    client: Pick<Client, 'operate'>,
    window: SendWindow,
    pieceBytes: number,
    ifIncomplete: 'delete' | 'keep' = 'delete',
  ) {
    this.#ifIncomplete = ifIncomplete;
    this.#client = client;
    this.#window = window;
    this.#pieceBytes = pieceBytes;
  }

  /** Rejects with a CoterieError if the cluster does not take a write. */
  write(key: KeyInput, value: TypedValue): Promise<Outcome> {
    const pieces = piecesOf(value, this.#pieceBytes);
    if (pieces.length === 1) return this.#send(key, value, 'replace');
    const written = this.#turn.then(() => this.#writePieces(key, pieces));
    this.#turn = written.catch(() => undefined);
    return written;
  }

  #send(key: KeyInput, piece: TypedValue, how: 'replace' | 'add'): Promise<Outcome> {
    return this.#window.send(bytesIn(piece.entries.flat()), (timeoutMs) =>
      writeKey(this.#client, key, piece, how, timeoutMs),
    );
  }

  async #writePieces(key: KeyInput, pieces: readonly TypedValue[]): Promise<Outcome> {
    let bytes = 0;
    for (const [at, piece] of pieces.entries()) {
      const outcome = await this.#send(key, piece, at === 0 ? 'replace' : 'add');
      if (outcome.type === 'skipped' && at > 0) {
        if (this.#ifIncomplete === 'keep' && outcome.isCacheFull !== true)
          return skipped(`${outcome.reason}; the key is incomplete`);
        await this.#client.operate(key, [['del']]);
        return { ...outcome, reason: `${outcome.reason}; the key was deleted` };
      }
      if (outcome.type !== 'copied') return outcome;
      bytes += outcome.bytes;
    }
    return { type: 'copied', bytes };
  }
}

const piecesOf = (value: TypedValue, bytesMax: number): readonly TypedValue[] => {
  const pieces: Entry[][] = [];
  let bytes = Infinity;
  for (const entry of value.entries) {
    if (bytes + bytesIn(entry) > bytesMax || pieces.at(-1)!.length === MEMBERS_MAX) {
      pieces.push([]);
      bytes = 0;
    }
    pieces.at(-1)!.push(entry);
    bytes += bytesIn(entry);
  }
  return pieces.map((entries) => ({ ...value, entries }));
};

/** Writes `value` with one operation, which it repeats if that may help. */
export const writeKey = async (
  client: Pick<Client, 'operate'>,
  key: KeyInput,
  value: TypedValue,
  how: 'replace' | 'add' = 'replace',
  timeoutMs?: number,
): Promise<Outcome> => {
  for (let attempt = 1; ; attempt++) {
    const ttlMs = value.dueMs === undefined ? undefined : ttlMsUntil(value.dueMs);
    if (ttlMs !== undefined && ttlMs <= 0) return { type: 'gone' };
    try {
      const { results } = await client.operate(key, commandsOf(value, ttlMs, how), { timeoutMs });
      results.forEach(succeeded);
      if (how === 'add' && Number(results[0]) === 0) return skipped(REMOVED_MEANWHILE);
      return { type: 'copied', bytes: bytesIn(value.entries.flat()) };
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      if (error.code === 'VALUE_TOO_LARGE') return skipped(error.message);
      if (isCacheFull(error) && error.outcome === 'refused')
        return { ...skipped(error.message), isCacheFull: true };
      const mayRepeat = error.outcome === 'unknown' ? value.type !== 'list' : error.retryable;
      if (!mayRepeat || attempt === ATTEMPTS_MAX) throw error;
      await sleep(attempt * RETRY_AFTER_MS);
    }
  }
};

/** Redis takes times of 64 bits, which a number does not hold. */
const ttlMsUntil = (dueMs: number): number =>
  dueMs === Infinity
    ? dueMs
    : Math.min(Math.ceil(dueMs - performance.now()), Number.MAX_SAFE_INTEGER);

const expiryOf = (ttlMs: number | undefined): readonly CommandInput[] => {
  if (ttlMs === undefined) return [];
  return ttlMs === Infinity ? expiring(ttlMs, true) : [['pexpire', ttlMs]];
};

const commandsOf = (
  { type, entries }: TypedValue,
  ttlMs: number | undefined,
  how: 'replace' | 'add',
): CommandInput[] => {
  const items = entries.flat();
  const expiry = expiryOf(ttlMs);
  if (type === 'string') return [['set', ...items], ...expiry];
  // An increment makes a string a counter.
  if (type === 'counter') return [['set', ...items], ['incrby', 0], ...expiry];
  const add: CommandInput = [ADDED_BY[type], ...items];
  return [[how === 'add' ? 'exists' : 'del'], add, ...expiry];
};
