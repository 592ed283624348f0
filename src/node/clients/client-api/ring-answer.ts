/** The ring as clients see it: the owners of each partition in this site, and their addresses. */
import { strongPrefixesIn } from '../../../core/strong/prefixes.ts';
import type { RingReply } from '../../../wire/client-messages.ts';
import type { ClusterMap } from '../../cluster/membership/cluster-map.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import type { Ring } from '../../runtime/ring/rings.ts';
import type { PrefixDefaults } from '../../requests/coordinator/prefix-defaults.ts';

/**
 * Grows with every change of members, addresses and owners, and is equal on nodes that know the
 * same: the sum of the history's highest lamport time, all incarnations and all register versions.
 */
export const ringVersionOf = ({
  book: { history, announcements },
  ring: { inForce: ring },
}: Pick<ClusterMap, 'book' | 'ring'>): number =>
  history.reduce((latest, { lamport }) => Math.max(latest, lamport), 0) +
  announcements.reduce((sum, { incarnation }) => sum + incarnation, 0) +
  [...ring.registers.values()].reduce((sum, { version }) => sum + version, 0);

export const ringReply = (
  map: ClusterMap,
  {
    defaultR,
    prefixDefaults,
  }: { readonly defaultR: number; readonly prefixDefaults: PrefixDefaults },
): RingReply => {
  const { ring: view } = map;
  const nodes = view.isSiteGone ? [] : view.nodesOfSite();
  const strong = strongPrefixesIn(view.inForce.history).declared.map(({ prefix }) => prefix);
  return {
    type: 'ring-is',
    ringVersion: ringVersionOf(map),
    partitions: view.inForce.partitions,
    r: defaultR,
    prefixes: [...prefixDefaults.map(({ prefix }) => prefix), ...strong],
    ...(strong.length > 0 && { strong }),
    nodes: nodes.map((id) => ({
      id,
      // Clients would ask a removed node that is still up, and it refuses everything.
      address: view.isRemoved(id) ? '' : map.addressOf(id),
      health: view.healthOf(id),
    })),
    ...ownersTold(view),
  };
};

type OwnersTold = Pick<RingReply, 'n' | 'owners'>;

/** Rings are replaced, never changed, and every client that connects asks for this one. */
const told = new WeakMap<Ring, OwnersTold>();

const ownersTold = (view: RingView): OwnersTold => {
  const { inForce: ring } = view;
  const known = told.get(ring);
  if (known !== undefined) return known;
  const places = new Map(view.nodesOfSite().map((id, place) => [id, place]));
  const owners = {
    // While N shrinks some partitions still have more owners.
    n: ring.table.reduce((most, { length }) => Math.max(most, length), ring.n),
    owners: ring.table.map((each) => each.map((node) => places.get(node)!)),
  };
  told.set(ring, owners);
  return owners;
};
