/** Ring, keys and replicas as the page draws them. */
import { FNV_START, fnv1a } from '../../core/base/fnv.ts';
import { hexOf, partitionId, showKey } from '../../core/base/ids.ts';
import type { Key, NodeId } from '../../core/base/ids.ts';
import { isBytes } from '../../core/base/realms.ts';
import { summaryOfSibling } from '../../core/datatypes/summary.ts';
import type { Sibling } from '../../core/record/record.ts';
import { segmentBytesIn } from '../../core/record/segment-list.ts';
import type { Node } from '../../node/node.ts';
import { isMovingIn, nodesIn } from '../../node/runtime/ring/rings.ts';
import type { Ring, SiteRing } from '../../node/runtime/ring/rings.ts';
import type { KeyPicture, RingPicture } from './records.ts';

const versions = new WeakMap<object, string>();
const TEXT_MAX = 400;

/** Equal for rings with the same owners and the same plan in all sites (FNV-1a, 32 bits). */
export const ringVersionOf = (ring: Ring): string => {
  const known = versions.get(ring);
  if (known !== undefined) return known;
  let hash = FNV_START;
  const sites = [ring, ...ring.otherSites].toSorted((a, b) => (a.site.id < b.site.id ? -1 : 1));
  for (const { table, target } of sites) {
    for (const owners of [...table, ...target]) hash = fnv1a(`${owners.join()};`, hash);
  }
  const version = (hash >>> 0).toString(16).padStart(8, '0');
  versions.set(ring, version);
  return version;
};

export const picturedRing = ({ ringView }: Node): RingPicture => {
  const { inForce: ring } = ringView;
  const version = ringVersionOf(ring);
  if (ring.otherSites.length === 0) return picturedSite(ring, version);
  const named = (each: SiteRing): RingPicture => ({
    ...picturedSite(each, version),
    site: each.site.name,
  });
  return { ...named(ring), otherSites: ring.otherSites.map(named) };
};

const picturedSite = (ring: SiteRing, version: string): RingPicture => {
  const members = ring.members.map(({ id, zone }) => ({ id, zone }));
  for (const id of nodesIn(ring)) {
    if (!members.some((member) => member.id === id)) members.push({ id, zone: '' });
  }
  const index = new Map(members.map(({ id }, i) => [id, i]));
  const indices = (ids: readonly NodeId[]) => ids.flatMap((id) => index.get(id) ?? []);
  const partitions = ring.table.map((_, each) => partitionId(each));
  return {
    version,
    n: ring.n,
    members,
    owners: ring.table.map(indices),
    moving: partitions
      .filter((each) => isMovingIn(ring, each))
      .map((partition) => {
        const [owners, wanted] = [ring.table[partition]!, ring.target[partition]!];
        return {
          partition,
          version: ring.registers.get(partition)?.version ?? 0,
          arriving: indices(wanted.filter((id) => !owners.includes(id))),
          leaving: indices(owners.filter((id) => !wanted.includes(id))),
        };
      }),
  };
};

/** What `node` knows of `key`, and what its replica holds. */
export const picturedKey = (node: Node, key: Key, values: 'shown' | 'hidden'): KeyPicture => {
  const { ringView } = node;
  const { partition, position } = ringView.placeOf(key);
  const picture = {
    key: showKey(key),
    position: hexOf(position),
    partition,
    preference: ringView.preferenceOf(key),
    hintsFor: node.hintTargetsOf(key),
  };
  let record;
  try {
    record = node.recordOf(key);
  } catch {
    return { ...picture, held: 'damaged', siblings: [], vector: [] };
  }
  if (record === undefined) return { ...picture, held: 'nothing', siblings: [], vector: [] };
  return {
    ...picture,
    held: 'record',
    siblings: record.siblings.map((sibling) => picturedSibling(sibling, values)),
    vector: record.vector.map(({ actor, n }) => ({ actor, n })),
  };
};

const picturedSibling = (
  sibling: Sibling,
  values: 'shown' | 'hidden',
): KeyPicture['siblings'][number] => {
  const { dot, value, writtenAt } = sibling;
  const typed = summaryOfSibling(sibling);
  const bytes = isBytes(value) ? value.length : 0;
  const text =
    isBytes(value) && values === 'shown' && typed === undefined
      ? `${new TextDecoder().decode(value.subarray(0, TEXT_MAX))}${bytes > TEXT_MAX ? '…' : ''}`
      : undefined;
  return {
    dot: `${dot.actor}:${dot.n}`,
    kind: isBytes(value) ? 'value' : value,
    bytes: bytes + segmentBytesIn({ siblings: [sibling] }),
    writtenAt,
    ...(text === undefined ? {} : { text }),
    ...(typed === undefined ? {} : { typed }),
  };
};
