/** Declares what operations need of a node. */
import type { DeadlineClock } from '../../core/base/deadline.ts';
import type { ScriptEngine } from '../../core/datatypes/commands/scripts.ts';
import type { NodeBasics } from '../capability/capability.ts';
import type { ForwardedRequests } from '../coordinator/forwarded-requests.ts';
import type { Router, RouterParts } from '../coordinator/router.ts';
import type { ClusterFeatures } from '../membership/cluster-features.ts';
import type { Deadlines } from '../peers/deadlines.ts';
import type { PeerClocks } from '../peers/peer-clocks.ts';
import type { Peers } from '../peers/peers.ts';
import type { Completeness } from '../replica/completeness.ts';
import type { Phases } from '../ring/phases.ts';
import type { SegmentFetches } from '../segments/segment-fetches.ts';
import type { RecordStore } from '../storage/record-store.ts';

export type Dependencies = NodeBasics &
  Pick<RouterParts, 'ring' | 'sites' | 'prefixDefaults'> &
  Pick<RouterParts, 'admission' | 'nursery' | 'replica'> & {
    readonly clocks: Pick<PeerClocks, 'nowMs'>;
    readonly completeness: Pick<Completeness, 'isComplete'>;
    readonly deadlines: Deadlines;
    readonly features: Pick<ClusterFeatures, 'enabled'>;
    readonly forwarded: ForwardedRequests;
    readonly peers: Pick<Peers, 'isOverdue' | 'hasMet'>;
    readonly phases: Phases;
    readonly router: Pick<Router, 'shared' | 'overload' | 'get' | 'roundsWithoutRead'>;
    readonly scripts: ScriptEngine | undefined;
    readonly segmentFetches: SegmentFetches;
    readonly stalls: DeadlineClock;
    readonly store: Pick<RecordStore, 'segments'>;
  };
