/** A read-through cache that outgrows its limit. A value may be evicted, but never be wrong. */
import type { Activity } from './activity.ts';
import { atRate } from './pace.ts';

const READS_PER_SECOND = 10;
const KEYS = 20_000;
/** After a hit, the page is rendered again, with another size. */
const REFRESH_SHARE = 0.2;
const TTL_MS = 86_400_000;
const BYTES_MIN = 200;
const BYTES_MAX = 1_000_000;

const pageOf = (key: string, bytes: number): string => ''.padEnd(bytes, `${key} has ${bytes}. `);

export const cache: Activity = (surroundings) => {
  const { anyStore, findings, chance, scale } = surroundings;
  return atRate(READS_PER_SECOND * scale, surroundings, async () => {
    // A tenth of the keys get about half of the reads.
    const key = `cache:${Math.floor(KEYS * chance() ** 3)}`;
    const store = anyStore();
    const read = await findings.outcomeOf(`${store.name} cache read`, store.get(key));
    if (read.type === 'done' && read.value !== undefined) {
      findings.count(`${store.name} cache read`, 'hit');
      if (read.value !== pageOf(key, read.value.length))
        findings.fail(`${key}: a read returned a value that was never written`);
      if (chance() >= REFRESH_SHARE) return;
    }
    // Each order of magnitude is equally likely.
    const bytes = Math.round(BYTES_MIN * (BYTES_MAX / BYTES_MIN) ** chance());
    await findings.outcomeOf(
      `${store.name} cache write`,
      store.set(key, pageOf(key, bytes), TTL_MS),
    );
  });
};
