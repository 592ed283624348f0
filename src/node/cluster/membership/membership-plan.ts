/**
 * Predicts what a change of membership would do (`coterie plan`): which partitions move where, how
 * many bytes that is, and what speaks against it. It begins with who owns what now, so what earlier
 * changes still have to move is counted, too.
 */
import type { Membership, MembershipChange } from '../../../core/ring/members.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import { tooFewPartitions } from '../../../core/ring/partition-advice.ts';
import type { OwnerTable } from '../../../core/ring/placement.ts';
import type { Ring } from '../../runtime/ring/rings.ts';

/** What one node would own, take in and give away. */
export type NodeShare = {
  readonly node: NodeId;
  /** Absent if the cluster has one site, before the change and after it. */
  readonly site?: string;
  readonly zone: string;
  readonly weight: number;
  /** Partitions owned before and after. */
  readonly before: number;
  readonly after: number;
  readonly takes: number;
  readonly gives: number;
};

export type MembershipPlan = {
  readonly change: MembershipChange;
  /** Identifies the plan, by the change and the history it builds on. */
  readonly digest: string;
  readonly partitions: number;
  /** Partitions that get at least one new owner, and new owners over all partitions. */
  readonly moving: number;
  readonly replicas: number;
  /** Estimated from what the asked node holds; undefined if it holds nothing. */
  readonly bytes: number | undefined;
  readonly nodes: readonly NodeShare[];
  readonly warnings: readonly string[];
};

type RingNow = Pick<Ring, 'members' | 'n' | 'table'>;
type RingAfter = {
  readonly membership: Pick<Membership, 'members' | 'n'>;
  readonly table: OwnerTable;
};

/** Of one site. */
export type PlanFacts = {
  readonly before: RingNow;
  readonly after: RingAfter;
  readonly change: MembershipChange;
  readonly digest: string;
  /** Bytes of one partition, as the asked node knows them. */
  readonly bytesPerPartition: number | undefined;
  /** Whether a node can be reached, member or not. */
  readonly isUp: (node: NodeId) => boolean;
  /** Partitions that already move because of an earlier change. */
  readonly movingNow: number;
  /** R and W of requests that name none. */
  readonly usual: { readonly r: number; readonly w: number };
};

export const planChange = (facts: PlanFacts): MembershipPlan => {
  const { before, after, change, digest, bytesPerPartition } = facts;
  const arrivals = after.table.map((owners, p) =>
    owners.filter((node) => !before.table[p]!.includes(node)),
  );
  const shares = sharesOf(before, after);
  const replicas = arrivals.reduce((sum, nodes) => sum + nodes.length, 0);
  return {
    change,
    digest,
    partitions: after.table.length,
    moving: arrivals.filter((nodes) => nodes.length > 0).length,
    replicas,
    bytes: bytesPerPartition === undefined ? undefined : Math.round(replicas * bytesPerPartition),
    nodes: shares,
    warnings: warningsOf(facts, after, shares),
  };
};

/** Why `change` would let in a node in vain, which may be a slip: then that id is lost for good. */
export const absenceIn = (
  change: MembershipChange,
  isUp: PlanFacts['isUp'],
): string | undefined => {
  const absent = comersIn(change).find((node) => !isUp(node));
  return (
    absent &&
    `${absent} has not been seen by the cluster. Start it first, with a member's address as --seed`
  );
};

/** The nodes that `change` lets in. */
export const comersIn = (change: MembershipChange): readonly NodeId[] => {
  if (change.type === 'add-site') return change.nodes.map(({ id }) => id);
  if (change.type === 'join') return [change.node];
  return change.type === 'replace' ? [change.by] : [];
};

const sharesOf = (before: RingNow, after: RingAfter): readonly NodeShare[] => {
  // Who is leaving or was removed owns partitions until others do.
  const owners = [...new Set(before.table.flat())].map((id) => ({ id, zone: '', weight: 0 }));
  const known = new Map(
    [...owners, ...before.members, ...after.membership.members].map((each) => [each.id, each]),
  );
  const owned = (table: OwnerTable, node: NodeId): number =>
    table.filter((owners) => owners.includes(node)).length;
  return [...known.values()]
    .map(({ id, zone, weight }): NodeShare => {
      const count = (from: OwnerTable, to: OwnerTable): number =>
        to.filter((owners, p) => owners.includes(id) && !from[p]!.includes(id)).length;
      return {
        node: id,
        zone,
        weight,
        before: owned(before.table, id),
        after: owned(after.table, id),
        takes: count(before.table, after.table),
        gives: count(after.table, before.table),
      };
    })
    .sort((a, b) => (a.node < b.node ? -1 : 1));
};

const warningsOf = (
  { before, change, isUp, movingNow, usual }: PlanFacts,
  { membership, table }: RingAfter,
  shares: readonly NodeShare[],
): readonly string[] => {
  const { members, n } = membership;
  const copies = Math.min(n, members.length);
  const zones = new Set(members.map(({ zone }) => zone)).size;
  const doubled = table.filter((owners) => {
    const found = owners.map((node) => members.find(({ id }) => id === node)!.zone);
    return new Set(found).size < Math.min(zones, found.length);
  }).length;
  const warnings: string[] = [
    members.length < n
      ? `with only ${members.length} nodes, each key will have fewer than N = ${n} replicas`
      : '',
    zones > 1 && zones < copies
      ? `with only ${zones} zones for N = ${n}, some zones will hold two replicas of a key`
      : '',
    doubled > 0 && zones >= copies ? `${doubled} partitions have two replicas in one zone` : '',
    movingNow > 0
      ? `${movingNow} partitions are still moving from an earlier change, and are included in this plan`
      : '',
    absenceIn(change, isUp) ?? '',
  ];
  const tooFew = tooFewPartitions(table.length, members.length, n);
  if (tooFew !== undefined && ['join', 'set-n', 'add-site'].includes(change.type)) {
    warnings.push(
      `${tooFew} Then restore a backup into it. The number of partitions cannot be changed.`,
    );
  }
  const isKnown = (node: NodeId) => before.members.some(({ id }) => id === node);
  for (const { node, takes } of shares) {
    if (takes === 0 || isUp(node) || !isKnown(node)) continue;
    warnings.push(
      `${node} cannot be reached, so ${takes} partitions cannot move until it is back or removed`,
    );
  }
  if (change.type === 'leave' && !isUp(change.node)) {
    warnings.push(
      `${change.node} cannot be reached. If it is permanently dead, use \`coterie node remove\` instead`,
    );
  }
  const down = members.flatMap(({ id }) => (isUp(id) ? [] : [id]));
  if (change.type === 'leave' && down.length > 0) {
    warnings.push(
      `${change.node} cannot finish leaving until ${down.join(', ')} is back or removed`,
    );
  }
  if ((change.type === 'remove' || change.type === 'replace') && isUp(change.node)) {
    warnings.push(
      `${change.node} is up. Use \`coterie node leave\` instead, so that it hands over its data first`,
    );
  }
  if (change.type === 'set-n' && change.n < before.n) {
    warnings.push(
      `with fewer replicas, a write that reached only W of the ${before.n} replicas may be on none of the remaining ${n}`,
    );
  }
  if ('n' in change && usual.r + usual.w <= change.n) {
    const r = change.n - usual.w + 1;
    warnings.push(
      `with R = ${usual.r} and W = ${usual.w}, even a strict read may miss the latest write. ` +
        `First set defaultR to ${r} on all nodes`,
    );
  }
  return warnings.filter((warning) => warning !== '');
};
