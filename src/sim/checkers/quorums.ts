/** Checks that the answer to a put names its quorum in each site that it needs, and no other site. */
import type { NodeId } from '../../core/base/ids.ts';
import { demand } from '../runtime/invariants.ts';
import type { WriteFate } from '../world/history.ts';
import { lastingSites } from '../world/sites.ts';
import type { Host, World } from '../world/world.ts';
import type { RingsSeen } from './rings-seen.ts';

/** Throws InvariantBroken. */
export const checkQuorums = (
  world: World,
  rings: RingsSeen,
  { key, name, w, byDefault, dw, strict, scope }: WriteFate,
  { acks, durable }: Pick<WriteFate, 'acks' | 'durable'>,
  via: Host,
): void => {
  const siteOf = (node: NodeId): string => world.hostOf(node).site;
  // A site that leaves takes another's ring, and a put that is under way goes on there.
  if (world.sitesGivenUp.has(via.site)) return;
  const isMetIn = (site: string): boolean =>
    rings
      .in(site)
      .ownersEver(key)
      .some((owners) => {
        const counts = (node: NodeId): boolean =>
          strict ? owners.includes(node) : siteOf(node) === site;
        const most = site === via.site ? Infinity : owners.length;
        const wanted = Math.min(w, byDefault ? owners.length : most);
        const counted = (nodes: readonly NodeId[]): number => new Set(nodes.filter(counts)).size;
        return counted(acks) >= wanted && counted(durable) >= Math.min(dw, most);
      });
  const needed = scope === 'all' ? [via.site, ...lastingSites(world)] : [via.site];
  demand(
    needed.every(isMetIn) && durable.every((node) => acks.includes(node)),
    'quorums are met',
    key,
    () => `${name} wanted w=${w} dw=${dw}, got ${acks.join()}, durable ${durable.join()}`,
  );
  demand(
    scope === 'all' || acks.every((node) => siteOf(node) === via.site),
    'requests stay in their site',
    key,
    () => `${name} was asked of ${via.id} in ${via.site}, and waited for ${acks.join()}`,
  );
};
