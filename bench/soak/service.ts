/** The service of a soak: its clients, and all its activities at once. */
import { connect } from '../../src/client/index.ts';
import type { Nodes } from '../cluster/nodes.ts';
import { seeded } from '../support/random.ts';
import type { Surroundings } from './activity.ts';
import { cache } from './cache.ts';
import { untilSafe } from './cluster.ts';
import { rateLimits, sequence, totals } from './counters.ts';
import { sessions } from './sessions.ts';
import { siblings } from './siblings.ts';
import { nativeStore, redisStore } from './stores.ts';
import { watch } from './watch.ts';

const ACTIVITIES = [sessions, cache, totals, sequence, rateLimits, watch, siblings];

/** Runs until the signal, and then checks what the cluster holds once `restarts` has resolved. */
export const runService = async (
  nodes: Nodes,
  given: Pick<Surroundings, 'findings' | 'scale' | 'signal'>,
  restarts: Promise<void>,
): Promise<void> => {
  const { addresses, redisUrls } = nodes;
  const stores = redisUrls.flatMap((_, at) => [
    nativeStore(addresses),
    redisStore([...redisUrls.slice(at), ...redisUrls.slice(0, at)]),
  ]);
  const auditor = connect(addresses);
  const chance = seeded(1);
  const anyStore = () => stores[Math.floor(chance() * stores.length)]!;
  try {
    const surroundings = { ...given, anyStore, auditor, chance };
    const checks = await Promise.all(ACTIVITIES.map((activity) => activity(surroundings)));
    await restarts;
    await untilSafe(nodes);
    await Promise.all(checks.map((check) => check?.()));
    given.findings.failKindsNeverDone();
  } finally {
    await Promise.all([auditor.close('now'), ...stores.map((store) => store.close())]);
  }
};
