/** Checks the prefixes with `evict` against the other settings of a node. */
import { keyOfText, showKey } from '../core/base/ids.ts';
import { hasCache } from '../node/requests/coordinator/prefix-defaults.ts';
import type { PrefixDefaults } from '../node/requests/coordinator/prefix-defaults.ts';
import { evictBytesProblem } from '../node/runtime/config/config-checks.ts';
import type { Config } from '../node/runtime/config/config.ts';

/** Throws RangeError for a cache that has no limit, or whose keys are strong. */
export const checkCache = (
  defaults: PrefixDefaults,
  config: Config,
  strong: readonly string[],
): void => {
  if (!hasCache(defaults)) return;
  const problem = evictBytesProblem(config.replica.evictBytes);
  if (problem !== undefined) throw new RangeError(problem);
  for (const { prefix } of defaults.filter(({ evicts }) => evicts)) {
    const covering = strong.find((each) => each !== '' && prefix.startsWith(keyOfText(each)));
    if (covering === undefined) continue;
    throw new RangeError(
      `the prefix ${showKey(prefix)} has evict, but --strong ${covering} makes its keys strong. Strong keys are never evicted, so remove either evict from defaults or the strong prefix`,
    );
  }
};
