/**
 * Remembers what one client has read and written, key by key, to detect answers that know less.
 * This gives monotonic reads and read-your-writes to clients that want them (paper § 2.3 leaves
 * both to the application).
 *
 * A write is identified by its put id: an answer that knows it has it as a sibling or lists it as
 * replaced. A record remembers only so many replaced writes; if it may have forgotten one, the
 * answer is not called stale.
 */
import { peekContext } from '../../core/record/context.ts';
import type { Key, PutId } from '../../core/base/ids.ts';
import { BLIND, RECORD_LIMITS, joinContexts } from '../../core/record/record.ts';
import type { CausalContext } from '../../core/record/record.ts';
import { hasSeen, oldestSeen } from '../../core/record/seen-puts.ts';
import { versionIn } from '../../core/strong/register.ts';
import type { PutRequest } from '../../wire/client-messages.ts';
import { unbundled } from '../transport/context-bundle.ts';
import { Newest } from '../datatypes/newest.ts';

/** What a key showed when last seen: its siblings, tombstones included, by their put ids. */
type Sight = {
  readonly puts: readonly PutId[];
  /** No later than the newest of them, on the clock of the dots. */
  readonly time: number;
  readonly shows: 'values' | 'nothing';
  /** Of a strong key, all of whose states have one put id; otherwise 0. */
  readonly version: number;
  readonly atMs: number;
};

/** Well below the time after which nodes may forget a delete (`replica.retryHorizonMs`). */
const REMEMBERED_MS = 300_000;
const KEYS_MAX = 10_000;

export class Session {
  readonly #sights = new Newest<Key, Sight>(KEYS_MAX);

  /** Records an answer that the application gets. */
  saw(key: Key, context: Uint8Array, values: number, nowMs: number): void {
    const { vector, shown, seen } = causalOf(context);
    const time = vector.reduce((latest, dot) => Math.max(latest, dot.time), 0);
    const puts = shown.filter((put) => !hasSeen(seen, put));
    const shows = values > 0 ? 'values' : 'nothing';
    this.#sights.set(key, { puts, time, shows, version: versionIn({ vector }), atMs: nowMs });
  }

  /** Records an applied write of this client, with the `context` that the node answered. */
  wrote(
    { key, value, writtenAt }: Pick<PutRequest, 'key' | 'value' | 'writtenAt'>,
    context: Uint8Array,
    nowMs: number,
  ): void {
    const { vector, shown, seen } = causalOf(context);
    const before = this.#sightOf(key, nowMs);
    const beside = (before?.puts ?? []).filter(
      (put) => !hasSeen(seen, put) && !shown.includes(put),
    );
    const showed = beside.length > 0 && before?.shows === 'values';
    const shows = value !== 'tombstone' || showed ? 'values' : 'nothing';
    this.#sights.set(key, {
      puts: [...beside, ...shown],
      time: writtenAt,
      shows,
      version: versionIn({ vector }),
      atMs: nowMs,
    });
  }

  /** Whether an answer lacks something this client has seen or written. */
  isStale(key: Key, context: Uint8Array, values: number, nowMs: number): boolean {
    const sight = this.#sightOf(key, nowMs);
    // No value then and none now is no step back, even if the tombstone has been reaped.
    if (sight === undefined || (sight.shows === 'nothing' && values === 0)) return false;
    const { vector, shown, seen } = causalOf(context);
    if (versionIn({ vector }) < sight.version) return true;
    const forgets = seen.count >= RECORD_LIMITS.seenPutsMax && oldestSeen(seen) > sight.time;
    return sight.puts.some((put) => !shown.includes(put) && !hasSeen(seen, put) && !forgets);
  }

  #sightOf(key: Key, nowMs: number): Sight | undefined {
    const sight = this.#sights.get(key);
    return sight !== undefined && nowMs - sight.atMs < REMEMBERED_MS ? sight : undefined;
  }
}

/** What a context has seen; it may be a bundle from several replicas. */
const causalOf = (context: Uint8Array): CausalContext =>
  unbundled(context)
    .map((each) => peekContext(each) ?? BLIND)
    .reduce(joinContexts);
