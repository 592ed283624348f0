/**
 * Tells stable differences between replicas from writes in flight, of which paper § 4.7 says
 * nothing. A difference counts once two looks, some time apart, found the same two hashes. A
 * partition that is being refilled takes everything at once.
 */
import type { Difference } from '../../../core/merkle/exchange.ts';
import type { Tally } from './exchange-log.ts';
import type { Exchange, RepairStep, WalkParts } from './exchange-walk.ts';

/** The differences to repair now; `tally` remembers the others for their second look. */
export const stableDifferences = (
  { clock, config, rebuild }: WalkParts,
  exchange: Exchange,
  { partition, differences }: RepairStep,
  { looks }: Tally,
): readonly Difference[] => {
  const { complete = false } = exchange.theirRoots.get(partition) ?? {};
  if (rebuild.isFilling(partition) || !complete) return differences;
  const nowMs = clock.monotonicMs();
  return differences.filter(({ key, ours, theirs }) => {
    const before = exchange.looksBefore.get(key);
    const unchanged = before !== undefined && before.ours === ours && before.theirs === theirs;
    if (unchanged && nowMs - before.atMs >= config.lookAgainMs) return true;
    if (looks.size < config.looksMax) {
      looks.set(key, unchanged ? before : { partition, ours, theirs, atMs: nowMs });
    } else exchange.leftOut += 1;
    return false;
  });
};

/** Keeps the first looks at other partitions after an exchange about only one. */
export const keepOtherLooks = ({ run, looksBefore }: Exchange, { looks }: Tally): void => {
  const only = run?.partition;
  if (only === undefined) return;
  for (const [key, look] of looksBefore) {
    if (look.partition !== only) looks.set(key, look);
  }
};

/** Keeps all first looks after an exchange that broke off. */
export const keepAllLooks = ({ looksBefore }: Exchange, tally: Tally): void => {
  tally.looks = new Map([...looksBefore, ...tally.looks]);
};
