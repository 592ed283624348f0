/**
 * Takes each write to the other sites without waiting for them (RULES E2). It crosses each link once,
 * to one holder, which passes it on. Nothing is acknowledged, repeated or kept for a site that cannot
 * be reached: anti-entropy between sites finds what was lost.
 */
import type { Minted, WriteId } from '../../../../actors/put.ts';
import type { NodeId, PartitionId } from '../../../core/base/ids.ts';
import type { ReplicaRequest, Round } from '../../../wire/peer-messages.ts';
import type { Relay } from '../../../wire/site-messages.ts';
import type { Replica } from '../../requests/replica/replica.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import { holdersIn } from '../../runtime/ring/rings.ts';
import type { SiteRing } from '../../runtime/ring/rings.ts';

export type SiteRelaysDependencies = {
  readonly self: NodeId;
  readonly ring: RingView;
  readonly replica: Pick<Replica, 'receive' | 'keepHint'>;
  readonly send: (to: NodeId, message: Relay | ReplicaRequest) => void;
};

/** `round`: the reap round in which the record was read (A9). */
export const relayWrite = (
  { ring, send }: SiteRelaysDependencies,
  { key, scope }: WriteId,
  { record, over, hash }: Minted,
  round: Round,
): void => {
  const { partition } = ring.placeOf(key);
  for (const site of ring.inForce.otherSites) {
    // Such a put goes there by itself, except to a site that has no owners yet.
    if (scope === 'all' && hasOwners(site, partition)) continue;
    const [to] = inReach(ring, holdersIn(site, partition));
    if (to !== undefined) send(to, { type: 'relay', key, record, round, over, hash });
  }
};

/** Merges a write from another site, and passes it on to the other holders in this one. */
export const passOn = (
  { self, ring, replica, send }: SiteRelaysDependencies,
  { key, record, round, over, hash }: Relay,
): void => {
  // Nobody waits for it, so it goes out under a number that no request has.
  const plain = { type: 'write', request: 0, key, record, durable: false, round } as const;
  const write = over === undefined || hash === undefined ? plain : { ...plain, over, hash };
  replica.receive(write, () => undefined);
  for (const holder of ring.holdersOf(ring.placeOf(key).partition)) {
    if (holder === self) continue;
    if (ring.healthOf(holder) === 'down') replica.keepHint(key, holder);
    else send(holder, write);
  }
};

export const hasOwners = ({ table }: SiteRing, partition: PartitionId): boolean =>
  (table[partition]?.length ?? 0) > 0;

/** Those of `nodes` that are not down, healthy ones first. */
export const inReach = (ring: RingView, nodes: readonly NodeId[]): readonly NodeId[] => [
  ...nodes.filter((node) => ring.healthOf(node) === 'healthy'),
  ...nodes.filter((node) => ring.healthOf(node) === 'suspect'),
];
