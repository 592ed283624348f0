/**
 * The preference list of a key (paper §§ 4.3, 4.6): the owners of its partition, then every other
 * member as a fallback, in clockwise order on the ring, so that the load of a dead node spreads
 * over many. Pure; liveness comes in as a function.
 */
import type { NodeId, PartitionId } from '../base/ids.ts';
import type { OwnerTable } from '../ring/placement.ts';
import { planWrite } from './quorum.ts';
import type { WritePlan } from './quorum.ts';
import type { Health } from '../ring/suspicion.ts';

export type PreferenceEntry = {
  readonly node: NodeId;
  readonly role: 'owner' | 'fallback';
  readonly health: Health;
};

/**
 * Length of a turn, ms. Where several replicas would do equally well, all coordinators ask the same
 * one for a turn, so that messages share frames and writes share commits. A turn is long compared
 * with a commit and with the differences between clocks, but short enough not to stay with a slow
 * replica.
 */
const TURN_MS = 1000;

/** The number of the turn at this wall-clock time, equal on all nodes. */
export const turnAt = (wallMs: number): number => Math.floor(wallMs / TURN_MS);

/** How many turns it takes until it is a node's own. */
export type TurnsUntil = (node: NodeId) => number;

/** Counts from `turn`. Turns rotate through `ids`, the sorted ids of all members. */
export const turnsFrom =
  (turn: number, ids: readonly NodeId[]): TurnsUntil =>
  (node) =>
    turnOfRound(ids.indexOf(node) - turn, ids);

/** The index in `ids` of the node whose turn it is. */
export const turnOfRound = (turn: number, ids: readonly NodeId[]): number => {
  const rest = turn % ids.length;
  return rest < 0 ? rest + ids.length : rest;
};

const NO_TURNS: TurnsUntil = () => 0;

/** `members` are in sorted order. The list ends early once it has `healthyMax` healthy fallbacks. */
export const preferenceList = (
  table: OwnerTable,
  partition: PartitionId,
  members: ReadonlySet<NodeId>,
  healthOf: (node: NodeId) => Health,
  healthyMax = Infinity,
): readonly PreferenceEntry[] => {
  const list = (table[partition] ?? []).map((node): PreferenceEntry => ({
    node,
    role: 'owner',
    health: healthOf(node),
  }));
  let healthy = 0;
  for (const node of fallbacksOf(table, partition, members)) {
    const health = healthOf(node);
    list.push({ node, role: 'fallback', health });
    if (health === 'healthy' && ++healthy >= healthyMax) break;
  }
  return list;
};

/** Whom `self` asks for a read, sorted by role (owners first), health, itself first, and turns. */
export const readersIn = (
  list: readonly PreferenceEntry[],
  self: NodeId,
  until = NO_TURNS,
): readonly PreferenceEntry[] => {
  const rank = ({ node, role, health }: PreferenceEntry): number =>
    (role === 'owner' ? 0 : 4) + (health === 'suspect' ? 2 : 0) + (node === self ? 0 : 1);
  return list
    .filter(({ health }) => health !== 'down')
    .sort((a, b) => rank(a) - rank(b) || until(a.node) - until(b.node));
};

/** The order in which nodes are asked to make a write durable: near ones by turns, then the others. */
export const scribesInTurn = (
  scribes: readonly NodeId[],
  isNear: (node: NodeId) => boolean,
  until: TurnsUntil,
): readonly NodeId[] => [
  ...scribes.filter(isNear).sort((a, b) => until(a) - until(b)),
  ...scribes.filter((node) => !isNear(node)),
];

/** Where a put that `self` coordinates goes first, newcomers included (C2). */
export const writesIn = (
  list: readonly PreferenceEntry[],
  newcomers: readonly NodeId[],
  self: NodeId,
): WritePlan => {
  const arriving = newcomers.filter((node) => node !== self);
  const owners = list.filter(({ role }) => role === 'owner');
  const others = list
    .filter(({ node, role, health }) => role === 'fallback' && health !== 'down' && node !== self)
    .map(({ node }) => node);
  // Newcomers get the write anyway. They stand in for an owner if nobody else can: otherwise a put
  // would fail though W nodes can be reached.
  const spares = [
    ...others.filter((node) => !arriving.includes(node)),
    ...others.filter((node) => arriving.includes(node)),
  ];
  const plan = planWrite(
    owners.map(({ node, health }) => ({ node, reachable: health !== 'down' })),
    // A coordinator that is not an owner holds the record anyway, so it is the first fallback.
    owners.some(({ node }) => node === self) ? spares : [self, ...spares],
    arriving,
  );
  // Its own disk is the nearest.
  return { ...plan, scribes: [self, ...plan.scribes.filter((node) => node !== self)] };
};

/**
 * Partitions that a clockwise walk passes. A newcomer owns none or few of them, and each list would
 * take a walk around the whole ring to find it.
 */
const WALK_MAX = 256;

/** Members that do not own the partition, in the order in which a clockwise walk meets them. */
function* fallbacksOf(
  table: OwnerTable,
  partition: PartitionId,
  members: ReadonlySet<NodeId>,
): Generator<NodeId> {
  const met = new Set(table[partition]?.filter((node) => members.has(node)));
  const end = Math.min(table.length, WALK_MAX);
  // The last one need not be looked for.
  for (let step = 1; step < end && met.size < members.size - 1; step++) {
    for (const node of table[(partition + step) % table.length]!) {
      if (!members.has(node) || met.has(node)) continue;
      met.add(node);
      yield node;
    }
  }
  // Members that it did not meet, such as newcomers that own nothing yet, come last, by id.
  for (const node of members) if (!met.has(node)) yield node;
}
