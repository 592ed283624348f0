/** Adds up what each node reports of other sites, for `coterie status` and the page. */
import { ageText } from '../../core/base/age-text.ts';
import type { SiteLinkReport, SiteStatus, Status } from '../../node/runtime/telemetry/status.ts';

export type NodeLinks = Pick<Status, 'node' | 'siteLinks'>;

export type SiteFigures = SiteStatus & {
  /** Its nodes that the asked node does not find down. */
  readonly up: number;
  /** Its nodes whose reports are included. */
  readonly reporting: number;
};

/** Replication in one direction. */
export type SitePair = {
  readonly from: string;
  readonly to: string;
  /** `unreachable`: no node of `to` has reported. `not-compared`: one of them has no figure yet. */
  readonly state: 'known' | 'not-compared' | 'unreachable';
  /** If known: `to` has everything that `from` had so many ms ago. */
  readonly behindMs: number | undefined;
  /** Sent by the reporting nodes of `from` since their starts; undefined if none has reported. */
  readonly sentBytes: number | undefined;
};

export type AllSiteFigures = {
  readonly sites: readonly SiteFigures[];
  readonly replication: readonly SitePair[];
};

/** Beyond this, operators are told; the rule in `src/ops/alerts.yaml` has the same limit. */
const FAR_BEHIND_MS = 300_000;

export const isFarBehind = ({ behindMs = 0 }: SitePair): boolean => behindMs > FAR_BEHIND_MS;

/** Whether the link between nodes of the sites `a` and `b` is cut because a site is cut off. */
export const isCutBySite = (
  cutSites: readonly string[],
  a: string | undefined,
  b: string | undefined,
): boolean => a !== b && cutSites.some((site) => site === a || site === b);

export const siteNotes = (
  status: Status,
  { sites, replication }: AllSiteFigures,
): readonly string[] => {
  const unreached = sites
    .filter(({ up }) => up === 0)
    .map(
      ({ name }) =>
        `${status.node} reaches no node of the site ${name}. Until that site is back, its writes are delayed, tombstones are not purged, and requests with scope 'all' fail. Check its nodes and the network.`,
    );
  const behind = replication
    .filter(isFarBehind)
    .map(
      ({ from, to, behindMs }) =>
        `the site ${to} is up to ${ageText(behindMs)} behind ${from}. If ${from} is destroyed, the writes of that period may be lost. Check the link between the sites.`,
    );
  return [...unreached, ...behind];
};

/** The sites and nodes are those of `status`. */
export const siteFigures = (status: Status, reports: readonly NodeLinks[]): AllSiteFigures => {
  const homes = new Map(status.nodes.map(({ id, site }) => [id, site]));
  const reportsIn = (site: string): readonly NodeLinks[] =>
    reports.filter(({ node }) => homes.get(node) === site);
  const linksOf = (site: string, other: string): readonly SiteLinkReport[] =>
    reportsIn(site).flatMap(({ siteLinks }) => siteLinks.filter((link) => link.site === other));
  const sites = status.sites
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map((site) => ({
      ...site,
      up: status.nodes.filter((node) => node.site === site.name && node.health !== 'down').length,
      reporting: reportsIn(site.name).length,
    }));
  const replication = sites.flatMap(({ name: from }) =>
    sites
      .filter(({ name }) => name !== from)
      .map(({ name: to }) => ({
        from,
        to,
        ...lagOf(linksOf(to, from)),
        sentBytes: bytesOf(linksOf(from, to)),
      })),
  );
  return { sites, replication };
};

/** Each node knows only of the partitions that it leads, so the one that is furthest behind counts. */
const lagOf = (links: readonly SiteLinkReport[]): Pick<SitePair, 'state' | 'behindMs'> => {
  if (links.length === 0) return { state: 'unreachable', behindMs: undefined };
  const behindMs = Math.max(...links.map((link) => link.behindMs ?? Infinity));
  return behindMs === Infinity
    ? { state: 'not-compared', behindMs: undefined }
    : { state: 'known', behindMs };
};

const bytesOf = (links: readonly SiteLinkReport[]): number | undefined =>
  links.length === 0 ? undefined : links.reduce((sum, { sentBytes }) => sum + sentBytes, 0);
