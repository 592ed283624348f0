/** Counters: totals that must be exact, a strong sequence, and short-lived rate limits. */
import { judgeSum } from '../chaos/oracle.ts';
import type { Counted } from '../chaos/oracle.ts';
import { patiently } from './activity.ts';
import type { Activity } from './activity.ts';
import { NODES } from './cluster.ts';
import { atRate } from './pace.ts';

const INCREMENTS_PER_SECOND = 15;
const TOTALS = 8;
const ORDERS_PER_SECOND = 2;
const SEQUENCE_KEY = 'strong:orders';
const RATE_LIMITS_PER_SECOND = 5;
const RATE_LIMIT_MS = 5000;

export const totals: Activity = async (surroundings) => {
  const { anyStore, auditor, findings, scale } = surroundings;
  const counts: Counted[] = Array.from({ length: TOTALS }, () => ({ applied: 0, unknown: 0 }));
  await atRate(INCREMENTS_PER_SECOND * scale, surroundings, async (index) => {
    const [store, at] = [anyStore(), index % TOTALS];
    const request = store.increment(`total:${at}`);
    const { type } = await findings.outcomeOf(`${store.name} increment`, request);
    if (type !== 'refused') counts[at]![type === 'done' ? 'applied' : 'unknown'] += 1;
  });
  return async () => {
    for (const [at, counted] of counts.entries()) {
      const key = `total:${at}`;
      const total = await patiently(() => auditor.counterOf(key, { r: NODES }).read());
      findings.fail(...judgeSum(key, counted, total));
    }
  };
};

/** Each number must be new, and above all that were given out before it was asked for. */
export const sequence: Activity = async (surroundings) => {
  const { anyStore, auditor, findings, scale } = surroundings;
  const numbers = new Set<number>();
  let [highest, unknown] = [0, 0];
  await atRate(ORDERS_PER_SECOND * scale, surroundings, async () => {
    const [store, before] = [anyStore(), highest];
    const request = store.increment(SEQUENCE_KEY);
    const outcome = await findings.outcomeOf(`${store.name} strong increment`, request);
    if (outcome.type === 'unknown') unknown += 1;
    if (outcome.type !== 'done') return;
    if (outcome.value <= before || numbers.has(outcome.value))
      findings.fail(`${SEQUENCE_KEY} returned ${outcome.value} again, or after ${before}`);
    numbers.add(outcome.value);
    highest = Math.max(highest, outcome.value);
  });
  return async () => {
    const last = await patiently(() => auditor.counterOf(SEQUENCE_KEY).read());
    findings.fail(...judgeSum(SEQUENCE_KEY, { applied: numbers.size, unknown }, last));
  };
};

/** These are not checked. They leave expired counters to purge. */
export const rateLimits: Activity = (surroundings) => {
  const { anyStore, findings, scale } = surroundings;
  return atRate(RATE_LIMITS_PER_SECOND * scale, surroundings, (index) => {
    const [store, key] = [anyStore(), `rate:${index}`];
    const request = store.increment(key).then(() => store.expire(key, RATE_LIMIT_MS));
    return findings.outcomeOf(`${store.name} rate limit`, request);
  });
};
