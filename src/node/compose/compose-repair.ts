/** Builds the components shared by the capabilities that move data in the background. */
import { STREAMS } from '../../core/ring/features.ts';
import { CatchUp } from '../repair/anti-entropy/catch-up.ts';
import { SegmentFetches } from '../repair/segments/segment-fetches.ts';
import { Pulls } from '../repair/streaming/pulls.ts';
import { Rebuild } from '../repair/streaming/rebuild.ts';
import type { ClusterComponents } from './compose-cluster.ts';
import type { RequestComponents } from './compose-requests.ts';
import type { RuntimeComponents } from './compose-runtime.ts';
import type { StorageComponents } from './compose-storage.ts';

export type RepairComponents = {
  readonly rebuild: Rebuild;
  readonly catchUp: CatchUp;
  readonly pulls: Pulls;
  readonly segmentFetches: SegmentFetches;
};

type Dependencies = Pick<
  RuntimeComponents,
  'self' | 'config' | 'clock' | 'digest' | 'trace' | 'state' | 'tell'
> &
  Pick<ClusterComponents, 'map' | 'ring' | 'features' | 'movePause' | 'phases' | 'peers'> &
  Pick<StorageComponents, 'store'> &
  Pick<
    RequestComponents,
    'admission' | 'completeness' | 'behind' | 'replica' | 'rounds' | 'send' | 'nextNumber'
  >;

export const composeRepair = (dependencies: Dependencies): RepairComponents => {
  const { self, config, clock, tell, map, ring, features, movePause } = dependencies;
  const { store, admission, completeness } = dependencies;
  const rebuild = new Rebuild({
    self,
    clock,
    admission,
    ring,
    store,
    completeness,
    defaultW: config.defaultW,
    movesArePaused: () => movePause.isPaused,
    hasFormed: () => features.enabled.includes(STREAMS),
    filled: (partitions) => map.stepIn(partitions),
  });
  return {
    rebuild,
    catchUp: new CatchUp({ ...dependencies, rebuild, tell: (event) => tell('antiEntropy', event) }),
    pulls: new Pulls(() => tell('streams', { type: 'streams.wanted' })),
    segmentFetches: new SegmentFetches(dependencies),
  };
};
