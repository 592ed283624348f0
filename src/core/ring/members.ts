/**
 * The membership history (paper § 4.8): joins and removals are explicit, persisted with time and
 * issuer, and reconciled by gossip. Every node folds the same history into the same members (B1).
 */
import { isNodeId, nodeId } from '../base/ids.ts';
import type { NodeId, StartId } from '../base/ids.ts';
import { DEFAULT_SITE, SITE_NAME_SHAPE, isSiteName, nameOfSite, newSite } from './sites.ts';
import type { Homes, Site } from './sites.ts';

/** A founder, as named in the bootstrap list. */
export type Founder = {
  readonly id: NodeId;
  readonly zone: string;
  readonly weight: number;
  /** Absent: `default`. */
  readonly site?: string;
};

type EventHead = {
  /** 1 + the highest lamport its issuer had seen. */
  readonly lamport: number;
  readonly issuer: NodeId;
  /**
   * The life of the issuer, so that a node that lost its disk cannot give a new event the name of
   * an old one. Absent in the creation event, which is the same for all founders.
   */
  readonly life?: StartId;
  /** Counts the events of this life of the issuer, from 1. */
  readonly sequence: number;
  /** Wall clock of the issuer, for people to read; never used for ordering. */
  readonly issuedAtMs: number;
};

export type MembershipEvent = EventHead &
  (
    | {
        readonly type: 'create';
        readonly clusterName: string;
        readonly n: number;
        readonly partitions: number;
        /** The version of the placement fold that this cluster runs. */
        readonly placement: 1;
        readonly founders: readonly Founder[];
        /** Sorted by name; absent if all founders are in `default`. */
        readonly sites?: readonly Pick<Site, 'name' | 'n'>[];
      }
    | {
        readonly type: 'join';
        readonly node: NodeId;
        readonly zone: string;
        readonly weight: number;
        /** Absent: `default`. */
        readonly site?: string;
      }
    | { readonly type: 'leave' | 'remove'; readonly node: NodeId }
    /** Issued by the leaving node itself: it holds nothing and will never accept anything again. */
    | { readonly type: 'left'; readonly node: NodeId }
    /** A removed node has had its time to come back: from now on nobody accepts anything from it. */
    | { readonly type: 'gone'; readonly node: NodeId }
    | { readonly type: 'replace'; readonly node: NodeId; readonly by: NodeId }
    | { readonly type: 'set-weight'; readonly node: NodeId; readonly weight: number }
    | { readonly type: 'set-zone'; readonly node: NodeId; readonly zone: string }
    /** Without `site`: of all sites. */
    | { readonly type: 'set-n'; readonly n: number; readonly site?: string }
    | {
        readonly type: 'add-site';
        readonly site: string;
        readonly n: number;
        readonly nodes: readonly Omit<Founder, 'site'>[];
      }
    /** All nodes of the site leave, or are removed. */
    | { readonly type: 'leave-site' | 'remove-site'; readonly site: string }
    /** Every node has announced these cluster features: from now on they may be used (B6). */
    | { readonly type: 'enable'; readonly features: readonly string[] }
  );

type LeftEvent = Extract<MembershipEvent, { type: 'left' }>;
type WithoutHead<T> = T extends unknown ? Omit<T, keyof EventHead> : never;
/** What an operator asks for: an event not yet issued. */
export type MembershipChange = WithoutHead<
  Exclude<MembershipEvent, { type: 'create' | 'left' | 'gone' | 'enable' }>
>;
/** Any event but the first, before its issuer has numbered it. */
export type UnissuedEvent = WithoutHead<Exclude<MembershipEvent, { type: 'create' }>>;
/** The end of a membership: `left` is said by the node itself, `gone` by others of one long removed. */
export type Farewell = { readonly type: 'left' | 'gone'; readonly node: NodeId };

/** Sorted by (lamport, issuer, life, sequence); the creation event first. */
export type History = readonly MembershipEvent[];

/** A node in its seat: `replace` gives the seat to another node, and the ring stays the same. */
export type Member = {
  readonly id: NodeId;
  readonly seat: string;
  readonly zone: string;
  readonly weight: number;
};

export type Membership = {
  /** Of all sites. */
  readonly members: readonly Member[];
  /** The sites that have members, oldest first. */
  readonly sites: readonly Site[];
  readonly homes: Homes;
  /** The N of a site that is given none. */
  readonly n: number;
  readonly partitions: number;
  /** Ids that can never be members again. */
  readonly retired: readonly NodeId[];
  /** Those of them that are no longer read from. */
  readonly removed: readonly { readonly id: NodeId; readonly how: Removal }[];
};

/**
 * `may-return`: declared dead, but may still hand over what it holds if it comes back. `gone`: its
 * time to do so is over. `left`: it went by itself, with nothing to hand over.
 */
export type Removal = 'may-return' | 'gone' | 'left';

/**
 * Where a member says it can be reached; the highest incarnation counts. Two announcements of one
 * incarnation exist only after a backup was restored: either will do until the node announces
 * itself anew.
 */
export type Announcement = {
  readonly node: NodeId;
  readonly incarnation: number;
  readonly address: string;
};

/** The creation event: equal settings give equal events. Throws RangeError without founders. */
export const creationEvent = (settings: {
  readonly clusterName: string;
  readonly n: number;
  readonly partitions: number;
  readonly founders: readonly Founder[];
  /** The N of the sites in which it is not `n`. */
  readonly siteN?: Readonly<Record<string, number>> | undefined;
}): MembershipEvent => {
  const founders = [...settings.founders].sort((a, b) => (a.id < b.id ? -1 : 1));
  const issuer = founders[0]?.id;
  if (issuer === undefined) throw new RangeError('a cluster needs at least one founder');
  const names = [...new Set(founders.map(({ site = DEFAULT_SITE }) => site))].sort();
  const siteN = new Map(Object.entries(settings.siteN ?? {}));
  const sites = names.map((name) => ({ name, n: siteN.get(name) ?? settings.n }));
  const hasSites = names.some((name) => name !== DEFAULT_SITE);
  return {
    type: 'create',
    lamport: 1,
    issuer,
    sequence: 1,
    issuedAtMs: 0,
    clusterName: settings.clusterName,
    n: hasSites ? settings.n : sites[0]!.n,
    partitions: settings.partitions,
    placement: 1,
    founders,
    ...(hasSites && { sites }),
  };
};

/** B1: by lamport, issuer, its life, sequence; never by wall time. */
const compareEvents = (a: MembershipEvent, b: MembershipEvent): number => {
  const [one, other] = [issuingLife(a), issuingLife(b)];
  return a.lamport - b.lamport || (one < other ? -1 : one > other ? 1 : a.sequence - b.sequence);
};

/** The union of two histories, in order; `a` itself if `b` adds nothing. */
export const mergeHistories = (a: History, b: History): History => {
  const known = new Set(a.map(nameOf));
  const added = b.filter((event) => !known.has(nameOf(event)));
  return added.length === 0 ? a : [...a, ...added].sort(compareEvents);
};

/** For each life of an issuer, the highest sequence up to which no event is missing. */
export type Known = Readonly<Record<string, number>>;

/** The events of `history` that are not in `known`. */
export const eventsMissing = (history: History, known: Known): readonly MembershipEvent[] =>
  history.filter((event) => event.sequence > (known[issuingLife(event)] ?? 0));

export const knownOf = (history: History): Known => {
  const known: Record<string, number> = {};
  for (const event of [...history].sort((a, b) => a.sequence - b.sequence)) {
    const life = issuingLife(event);
    if (event.sequence === (known[life] ?? 0) + 1) known[life] = event.sequence;
  }
  return known;
};

/** `n1 5f3a…`. The space keeps it apart from inherited property names, whatever nodes are called. */
const issuingLife = ({ issuer, life }: Pick<EventHead, 'issuer' | 'life'>): string =>
  `${issuer} ${life ?? ''}`;

/** The newest announcement of each node, sorted by node. */
export const mergeAnnouncements = (
  a: readonly Announcement[],
  b: readonly Announcement[],
): readonly Announcement[] => {
  const newest = new Map(a.map((announcement) => [announcement.node, announcement]));
  for (const announcement of b) {
    if (!isCredible(announcement)) continue;
    const held = newest.get(announcement.node);
    if (held === undefined || isNewer(announcement, held)) {
      newest.set(announcement.node, announcement);
    }
  }
  return [...newest.values()].sort((x, y) => (x.node < y.node ? -1 : 1));
};

/** No node starts this often. The limit lets a node outbid any false announcement in its name. */
const INCARNATION_MAX = 2 ** 48;

export const isCredible = ({ incarnation }: Announcement): boolean =>
  incarnation <= INCARNATION_MAX;

const isNewer = (a: Announcement, b: Announcement): boolean =>
  a.incarnation > b.incarnation || (a.incarnation === b.incarnation && a.address > b.address);

/** A text that is equal for two nodes exactly if they know the same. */
export const digestText = (history: History, announcements: readonly Announcement[]): string =>
  JSON.stringify([
    history.map(nameOf),
    announcements.map(({ node, incarnation, address }) => [node, incarnation, address]),
  ]);

/** Undefined before the creation event is known. */
export const foldHistory = (history: History): Membership | undefined => {
  let membership: Membership | undefined;
  for (const event of history) membership = applyEvent(membership, event);
  return membership;
};

/** The membership after one more event; an event that is invalid at its place changes nothing. */
export const applyEvent = (
  before: Membership | undefined,
  event: MembershipEvent,
): Membership | undefined => {
  if (event.type === 'create') {
    if (before !== undefined) return before;
    const { n, partitions, founders } = event;
    const named = event.sites ?? [{ name: DEFAULT_SITE, n }];
    const sites = named.map((site) => ({ ...site, id: site.name }));
    const homes = new Map(founders.map(({ id, site = DEFAULT_SITE }) => [id, site]));
    const members = founders.map(seated);
    return { members, sites, homes, n, partitions, retired: [], removed: [] };
  }
  if (before === undefined || event.type === 'enable') return before;
  if (event.type === 'set-n') return withN(before, event.n, event.site);
  if (event.type === 'add-site') return withSite(before, event);
  if ('site' in event && event.type !== 'join') return withoutSite(before, event);
  if (event.type === 'left') return withoutLeaver(before, event);
  if (event.type === 'gone') return withoutReturn(before, event.node);
  const held = before.members.find(({ id }) => id === event.node);
  if (event.type === 'join') {
    if (before.homes.has(event.node)) return before;
    const { node: id, zone, weight, site: name = DEFAULT_SITE } = event;
    const site = siteNamed(before, name);
    if (site !== undefined) return withMembers(before, [{ id, zone, weight }], site);
    // Its site has gone meanwhile, on the other side of a split.
    const former = [...before.homes.values()].findLast((home) => nameOfSite(home) === name);
    return former === undefined ? before : withoutLoser(before, id, former);
  }
  const home = before.homes.get(event.node) ?? before.sites[0]!.id;
  if (held === undefined) {
    if (event.type === 'replace') return withoutLoser(before, event.by, home);
    // A leaving node may be declared dead before it has handed over what it holds.
    const leaves = before.retired.includes(event.node) && !isRemoved(before, event.node);
    if (event.type !== 'remove' || !leaves) return before;
    const { removed } = without(before, event.node);
    return { ...before, removed };
  }
  const others = before.members.filter((member) => member !== held);
  // The last member of a site stays: somebody has to own the keys.
  const isLast = !others.some(({ id }) => before.homes.get(id) === home);
  if (isLast && (event.type === 'leave' || event.type === 'remove')) return before;
  switch (event.type) {
    case 'leave':
      return { ...before, members: others, retired: [...before.retired, held.id] };
    case 'remove':
      return { ...before, members: others, ...without(before, held.id) };
    case 'replace': {
      // Nor by itself: it would be a member and removed at once.
      if (before.homes.has(event.by)) return before;
      const members = sorted([...others, { ...held, id: event.by }]);
      const homes = new Map(before.homes).set(event.by, home);
      return { ...before, members, homes, ...without(before, held.id) };
    }
    case 'set-weight':
      return { ...before, members: sorted([...others, { ...held, weight: event.weight }]) };
    case 'set-zone':
      return { ...before, members: sorted([...others, { ...held, zone: event.zone }]) };
  }
};

/**
 * Parses a bootstrap list, `[site/]id[@zone][*weight]` separated by commas. Throws RangeError that
 * names the entry and what was expected.
 */
export const parseFounders = (text: string): readonly Founder[] => {
  const founders = text.split(',').map((entry): Founder => {
    const [, site = DEFAULT_SITE, id, zone = 'default', units = 1] =
      /^(?:([^/]*)\/)?([^@*]+)(?:@([A-Za-z0-9._-]+))?(?:\*([0-9]+))?$/.exec(entry.trim()) ?? [];
    const weight = Number(units);
    if (!isSiteName(site) || !isNodeId(id) || weight < 1 || weight > 100) {
      const found = JSON.stringify(entry);
      const why = isSiteName(site) ? '' : `: the name of a site is ${SITE_NAME_SHAPE}`;
      throw new RangeError(`expected [site/]id[@zone][*weight 1-100], found ${found}${why}`);
    }
    return { id: nodeId(id), zone, weight, ...(site !== DEFAULT_SITE && { site }) };
  });
  const ids = new Set(founders.map(({ id }) => id));
  if (ids.size !== founders.length) throw new RangeError(`duplicate id in ${text}`);
  return founders;
};

export const isRemoved = ({ removed }: Pick<Membership, 'removed'>, node: NodeId): boolean =>
  removed.some(({ id }) => id === node);

export const siteNamed = ({ sites }: Pick<Membership, 'sites'>, name: string): Site | undefined =>
  sites.find((site) => site.name === name);

/** Whether only a release with the cluster feature for sites can read `event`. */
export const namesSite = (event: UnissuedEvent | MembershipEvent): boolean =>
  'site' in event || 'sites' in event;

const seated = ({ id, zone, weight }: Founder): Member => ({ id, zone, weight, seat: id });

const withMembers = (before: Membership, nodes: readonly Founder[], site: Site): Membership => ({
  ...before,
  members: sorted([...before.members, ...nodes.map(seated)]),
  homes: new Map([...before.homes, ...nodes.map(({ id }) => [id, site.id] as const)]),
});

const withN = (before: Membership, n: number, name: string | undefined): Membership => {
  if (name !== undefined && siteNamed(before, name) === undefined) return before;
  const sites = before.sites.map((site) =>
    (name ?? site.name) === site.name ? { ...site, n } : site,
  );
  return { ...before, sites, n: name === undefined ? n : before.n };
};

/** If both sides of a split have added the site, the nodes of the later event join it. */
const withSite = (
  before: Membership,
  { site: name, n, nodes }: Extract<MembershipEvent, { type: 'add-site' }>,
): Membership => {
  const unknown = nodes.filter(({ id }) => !before.homes.has(id));
  if (unknown.length === 0) return before;
  const open = siteNamed(before, name);
  if (open !== undefined) return withMembers(before, unknown, open);
  const site = newSite(name, n, before.homes);
  return withMembers({ ...before, sites: [...before.sites, site] }, unknown, site);
};

/** The last site stays. A site that is leaving can still be removed. */
const withoutSite = (
  before: Membership,
  { type, site: name }: Extract<MembershipEvent, { type: 'leave-site' | 'remove-site' }>,
): Membership => {
  const open = siteNamed(before, name);
  if (open !== undefined && before.sites.length === 1) return before;
  const isOfSite = (node: NodeId): boolean => {
    const home = before.homes.get(node)!;
    return open === undefined ? nameOfSite(home) === name : home === open.id;
  };
  const retired = [...before.retired, ...before.members.map(({ id }) => id).filter(isOfSite)];
  const dead =
    type === 'leave-site' ? [] : retired.filter((id) => isOfSite(id) && !isRemoved(before, id));
  if (open === undefined && dead.length === 0) return before;
  return {
    ...before,
    members: before.members.filter(({ id }) => !isOfSite(id)),
    sites: before.sites.filter((site) => site !== open),
    retired,
    removed: [...before.removed, ...dead.map((id) => ({ id, how: 'may-return' as const }))],
  };
};

/** Retires a dead node; nobody waits for its data. */
const without = ({ retired, removed }: Membership, id: NodeId) => ({
  retired: [...retired, id],
  removed: [...removed, { id, how: 'may-return' as const }],
});

/** Changes nothing if the node could not return anyway, since two members may issue `gone` at once. */
const withoutReturn = (before: Membership, node: NodeId): Membership => {
  const { removed } = before;
  if (!removed.some(({ id, how }) => id === node && how === 'may-return')) return before;
  return {
    ...before,
    removed: removed.map((each) => (each.id === node ? { id: node, how: 'gone' } : each)),
  };
};

/**
 * A seat was given to two nodes, or replaced and removed, on two sides of a split. The node named
 * too late may hold records by then: it hands them over like one that was told to leave, and is
 * read from until it has.
 */
const withoutLoser = (before: Membership, id: NodeId, home: string): Membership => {
  if (before.homes.has(id)) return before;
  return {
    ...before,
    retired: [...before.retired, id],
    homes: new Map(before.homes).set(id, home),
  };
};

/** Only the node itself can say that it holds nothing, even after it was declared dead. */
const withoutLeaver = (before: Membership, { node: id, issuer }: LeftEvent): Membership => {
  const { retired, removed } = before;
  const isKnown = removed.some((each) => each.id === id && each.how === 'left');
  if (issuer !== id || !retired.includes(id) || isKnown) return before;
  const others = removed.filter((each) => each.id !== id);
  return { ...before, removed: [...others, { id, how: 'left' }] };
};

const sorted = (members: readonly Member[]): readonly Member[] =>
  [...members].sort((a, b) => (a.seat < b.seat ? -1 : 1));

const nameOf = (event: MembershipEvent): string =>
  `${event.lamport} ${issuingLife(event)} ${event.sequence}`;
