/** Checks that the read of an operation hears the owners that stayed reachable (RULES T1). */
import type { Key, NodeId } from '../../core/base/ids.ts';
import type { Node } from '../../node/node.ts';
import { demand } from '../runtime/invariants.ts';
import { keyOfLabel } from '../world/key-labels.ts';
import type { Host, World } from '../world/world.ts';

/** Call with the node that has applied an operation on a degraded read. Throws InvariantBroken. */
export type DegradedCheck = (applier: NodeId) => void;

/** Call when an operation for the key `name` is sent. */
export const degradedCheckOf = (world: World, name: string, defaultR: number): DegradedCheck => {
  const key = keyOfLabel(name);
  const inReachOf = watchOwnersInReach(world, name);
  return (applier) => {
    const host = world.hostOf(applier);
    const readable = inReachOf(applier);
    const r = Math.min(defaultR, host.node?.ringView.ownersOf(key).length ?? defaultR);
    demand(
      readable.length < Math.max(1, r),
      'rounds read the owners in reach',
      name,
      () => `${applier} went on with fewer than ${r} of the complete owners [${readable.join()}]`,
    );
  };
};

/** Returns a function that lists the complete owners that a node could reach since this call. */
export const watchOwnersInReach = (
  world: World,
  name: string,
): ((applier: NodeId) => readonly NodeId[]) => {
  const key = keyOfLabel(name);
  const before = new Map(world.hosts.map((host) => [host.id, readableBy(world, host, key)]));
  return (applier) =>
    [...readableBy(world, world.hostOf(applier), key)]
      .filter(([owner, state]) => before.get(applier)!.get(owner) === state)
      .map(([owner]) => owner);
};

const downTimes = new WeakMap<Node, Map<NodeId, number>>();

/**
 * Maps each peer to when `node` last judged it down, from the first call on. The log cannot tell,
 * since it omits a peer that is down again before it has become healthy.
 */
const downTimesOf = ({ hosts, clock }: World, node: Node): ReadonlyMap<NodeId, number> => {
  const known = downTimes.get(node);
  if (known !== undefined) return known;
  const times = new Map<NodeId, number>();
  const healthChanged = (): void => {
    for (const { id } of hosts)
      if (node.ringView.healthOf(id) === 'down') times.set(id, clock.nowMs);
  };
  node.extend({ on: { healthChanged } });
  downTimes.set(node, times);
  return times;
};

/** Maps the complete owners that a host can reach to a text that a restart, move or outage changes. */
const readableBy = (world: World, { node, lives }: Host, key: Key): Map<NodeId, string> => {
  const readable = new Map<NodeId, string>();
  if (node?.state !== 'serving') return readable;
  const { partition } = node.ringView.placeOf(key);
  for (const id of node.ringView.readersIn(partition, 'owners')) {
    const { node: owner, lives: ownerLives } = world.hostOf(id);
    if (!owner?.ringView.isOwner(partition) || owner.incomplete().includes(partition)) continue;
    const versions = [node, owner].map(({ ringView }) => ringView.versionOf(partition));
    readable.set(id, [lives, ownerLives, downTimesOf(world, node).get(id), ...versions].join());
  }
  return readable;
};
