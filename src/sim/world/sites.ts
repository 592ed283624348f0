/** Faults and moves of whole sites. In a cluster of one site they do nothing. */
import { DEFAULT_SITE } from '../../core/ring/sites.ts';
import { loadBook } from '../../node/storage/meta/book-store.ts';
import type { Fault } from './faults.ts';
import { operator } from './moves.ts';
import type { Host, World } from './world.ts';

export const SITE_FAULTS = {
  /** Nothing passes between one site and the others, often for longer than deletes are kept. */
  'site-cut': {
    perSecondMax: 0.3,
    strike: (world, { where, size }) => {
      const names = [...new Set(world.hosts.map(({ site }) => site))];
      if (names.length < 2) return;
      const site = names[Math.floor(where * names.length)]!;
      world.during(size * 15_000, cutOff(world, site));
    },
  },
  /** The waiting nodes of a site that the cluster lacks become that site. */
  'site-add': {
    perSecondMax: 2,
    strike: (world, { other, chance }) => {
      const known = sitesSeen(world);
      const waiting = world.hosts.filter(
        ({ gone, site, node }) =>
          !gone && node?.state === 'joining' && site !== DEFAULT_SITE && !known.includes(site),
      );
      const site = waiting[0]?.site;
      if (site === undefined) return;
      const nodes = waiting
        .filter((host) => host.site === site)
        .map((host) => ({ id: host.id, zone: world.zoneOf(host), weight: 1 }));
      const n = chance < 0.3 ? Math.min(world.n, 2) : world.n;
      operator(world, other, { type: 'add-site', site, n, nodes });
    },
  },
  'site-leave': {
    perSecondMax: 0.1,
    strike: (world, { where, other }) => {
      const site = siteToGiveUp(world, where);
      if (site === undefined) return;
      for (const { id } of hostsOf(world, site)) world.toldToGo.add(id);
      world.sitesGivenUp.add(site);
      operator(world, other, { type: 'leave-site', site });
    },
  },
  /** All machines of a site are destroyed, and it is removed a while later. */
  'site-loss': {
    perSecondMax: 0.1,
    strike: (world, { where, size }) => {
      const site = siteToGiveUp(world, where);
      if (site === undefined) return;
      world.destroySite(site);
      world.during(size * 4000, () => operator(world, 0, { type: 'remove-site', site }));
    },
  },
} as const satisfies Readonly<Record<string, Fault>>;

/** Cuts all links between `site` and the others, and returns what mends them. */
export const cutOff = (world: World, site: string): (() => void) => {
  world.say(`the site ${site} is cut off`);
  return world.cutOff(hostsOf(world, site));
};

export const hostsOf = ({ hosts }: World, site: string): readonly Host[] =>
  hosts.filter((host) => host.site === site);

/** The sites that founded the cluster and were not given up: every node knows them. */
export const lastingSites = (world: World): readonly string[] => {
  const founding = new Set(world.hosts.slice(0, world.founders).map(({ site }) => site));
  return [...founding].filter((site) => !world.sitesGivenUp.has(site));
};

/** Whether the cluster would end with the disk of `host`: no other knows it, and no founder is left. */
export const holdsLastHistory = (world: World, host: Host): boolean =>
  lastingSites(world).length === 0 &&
  world.hosts.every(
    (other) => other === host || other.gone || loadBook(other.disk.platter).history.length === 0,
  );

/** The sites that any node sees in the cluster. */
const sitesSeen = ({ hosts }: World): readonly string[] => [
  ...new Set(
    hosts.flatMap(({ node }) =>
      node?.state === 'serving' ? node.ringView.sites().map(({ site }) => site.name) : [],
    ),
  ),
];

/** One in a run, and only while every node sees a copy of everything in each of several sites. */
const siteToGiveUp = (world: World, fraction: number): string | undefined => {
  const names = sitesSeen(world);
  if (world.sitesGivenUp.size > 0 || world.givenUp > 0 || names.length < 2) return undefined;
  const areFilled = world.hosts.every(({ node }) => {
    if (node?.state !== 'serving') return true;
    const sites = node.ringView.sites();
    return (
      sites.length === names.length &&
      sites.every(({ table }) => table.every(({ length }) => length > 0))
    );
  });
  return areFilled ? names[Math.floor(fraction * names.length)] : undefined;
};
