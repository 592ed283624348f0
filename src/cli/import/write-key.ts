/** Writes an imported key. One operation replaces it whole, so a repeat does no harm. */
import { setTimeout as sleep } from 'node:timers/promises';
import { succeeded } from '../../client/api/operate.ts';
import type { CommandInput } from '../../client/api/operate.ts';
import { CoterieError } from '../../client/index.ts';
import type { Client } from '../../client/index.ts';
import { skipped } from './source-keys.ts';
import type { Gone, Skipped, SourceValue } from './source-keys.ts';

export type Copied = { readonly type: 'copied'; readonly bytes: number };

const ATTEMPTS_MAX = 4;
const RETRY_AFTER_MS = 500;

/** Rejects with a CoterieError if the cluster does not take the write. */
export const writeKey = async (
  client: Pick<Client, 'operate'>,
  key: Uint8Array,
  value: SourceValue,
): Promise<Copied | Skipped | Gone> => {
  for (let attempt = 1; ; attempt++) {
    const ttlMs = value.dueMs === undefined ? undefined : ttlMsUntil(value.dueMs);
    if (ttlMs !== undefined && ttlMs <= 0) return { type: 'gone' };
    try {
      const { results } = await client.operate(key, commandsOf(value, ttlMs));
      results.forEach(succeeded);
      return { type: 'copied', bytes: value.items.reduce((sum, { length }) => sum + length, 0) };
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      if (error.code === 'VALUE_TOO_LARGE') return skipped(error.message);
      const mayPass = error.retryable || error.outcome === 'unknown';
      if (!mayPass || attempt === ATTEMPTS_MAX) throw error;
      await sleep(attempt * RETRY_AFTER_MS);
    }
  }
};

/** Redis takes times of 64 bits, which a number does not hold. */
const ttlMsUntil = (dueMs: number): number =>
  Math.min(Math.ceil(dueMs - performance.now()), Number.MAX_SAFE_INTEGER);

const commandsOf = ({ type, items }: SourceValue, ttlMs: number | undefined): CommandInput[] => {
  if (type === 'string') return [['set', ...items, ...(ttlMs === undefined ? [] : ['px', ttlMs])]];
  const replace: CommandInput[] = [['del'], [type === 'hash' ? 'hset' : 'sadd', ...items]];
  return ttlMs === undefined ? replace : [...replace, ['pexpire', ttlMs]];
};
