/** What all desks work with that heal or move records in the background. */
import type { NodeId } from '../../../core/base/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { Config } from '../../runtime/config/config.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import type { Completeness } from '../replica/completeness.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import type { Replica } from '../replica/replica.ts';
import type { Admission } from './admission-desk.ts';
import type { ReapRounds } from '../replica/reap-rounds.ts';

export type DeskParts = {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly digest: Digest;
  readonly config: Config;
  readonly ring: RingView;
  readonly store: RecordStore;
  readonly replica: Replica;
  readonly completeness: Completeness;
  readonly rounds: ReapRounds;
  readonly admission: Admission;
  /** Numbers a batch or a question, so that no answer fits two of them, of whichever desk or life. */
  readonly nextNumber: () => number;
};
