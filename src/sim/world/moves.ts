/**
 * Membership changes in the swarm: operators join, retire, remove and replace nodes in the middle
 * of everything else. They take care of one thing only: no more nodes die for good than the
 * durability budget of most writes allows.
 */
import type { MembershipChange } from '../../core/ring/members.ts';
import { DEFAULT_SITE } from '../../core/ring/sites.ts';
import type { GoneResult } from '../../node/cluster/membership/gone-command.ts';
import type { Fault } from './faults.ts';
import type { Strike } from './swarm.ts';
import type { Host, World } from './world.ts';

/** Operators leave at least this many members in a site. */
const MEMBERS_MIN = 3;
const REMOVED_MAX = 1;
const GONE_POLL_MS = 500;
/** Longer than the phase of faults, whose end also ends what waits for this long. */
const FAULTS_MS_MAX = 600_000;

export const MOVES = {
  /** A waiting node becomes a member, sometimes with twice the weight. */
  join: {
    perSecondMax: 0.2,
    strike: (world, { where, other, chance }) => {
      const host = pickOf(spares(world), where);
      if (host === undefined) return;
      const weight = chance < 0.2 ? 2 : 1;
      const place = { zone: world.zoneOf(host), weight };
      const site = host.site === DEFAULT_SITE ? {} : { site: host.site };
      operator(world, other, { type: 'join', node: host.id, ...place, ...site });
    },
  },
  leave: {
    perSecondMax: 0.15,
    strike: (world, { where, other }) => {
      const host = pickOf(members(world), where);
      if (host === undefined || !isSpare(world, host)) return;
      operator(world, other, { type: 'leave', node: host.id });
    },
  },
  /** A node dies for good and is removed a while later; sometimes it only seemed dead. */
  remove: {
    perSecondMax: 0.08,
    strike: (world, strike) => {
      const host = pickOf(members(world), strike.where);
      if (host === undefined || !mayLose(world) || !isSpare(world, host)) return;
      buryLater(world, host, strike, { type: 'remove', node: host.id });
    },
  },
  replace: {
    perSecondMax: 0.08,
    strike: (world, strike) => {
      const host = pickOf(members(world), strike.where);
      const ofItsSite = spares(world).filter(({ site }) => site === host?.site);
      const by = pickOf(ofItsSite, strike.other);
      if (host === undefined || by === undefined || !mayLose(world)) return;
      buryLater(world, host, strike, { type: 'replace', node: host.id, by: by.id });
    },
  },
  /** More copies of everything, or fewer; never fewer than three where there were three at first. */
  'set-n': {
    perSecondMax: 0.15,
    strike: (world, { where, other, size }) => {
      const n = world.n === 3 ? 3 + Math.floor(size * 3) : 1 + Math.floor(size * 5);
      const now = Math.max(...world.hosts.map(({ node }) => node?.ringView.inForce.n ?? 0));
      const { site } = pickOf(world.hosts, where)!;
      if (n !== now)
        operator(world, other, { type: 'set-n', n, ...(site !== DEFAULT_SITE && { site }) });
    },
  },
  weigh: {
    perSecondMax: 0.1,
    strike: (world, { where, other, size }) => {
      const host = pickOf(members(world), where);
      if (host === undefined) return;
      const weight = 1 + Math.floor(size * 3);
      operator(world, other, { type: 'set-weight', node: host.id, weight });
    },
  },
} as const satisfies Readonly<Record<string, Fault>>;

/** Asks a serving node, chosen by the fraction `at`, for a change. */
export const operator = (world: World, at: number, change: MembershipChange): void => {
  const asked = pickOf(
    world.hosts.filter(({ node }) => node?.state === 'serving'),
    at,
  );
  if (asked === undefined) return;
  const refusal = asked.node!.changeMembership(change);
  const goes = change.type === 'leave' || change.type === 'remove' || change.type === 'replace';
  if (goes && refusal === undefined) world.toldToGo.add(change.node);
  if (change.type === 'add-site' && refusal === undefined && !world.siteAddedMs.has(change.site)) {
    world.siteAddedMs.set(change.site, world.clock.nowMs);
  }
  const shown = 'nodes' in change ? { ...change, nodes: change.nodes.map(({ id }) => id) } : change;
  const words = Object.values(shown).join(' ');
  world.say(`operator at ${asked.id}: ${words}${refusal === undefined ? '' : `: ${refusal}`}`);
};

/**
 * Runs `coterie node remove --gone` for a removed node: asks one member after another, and calls
 * `gone` if that is the result. Returns what interrupts it.
 */
export const declareGone = (world: World, { id }: Host, gone: () => void): (() => void) => {
  const random = world.random(`gone ${id}`);
  const args = { node: id, confirmed: true };
  const request = { type: 'admin', command: 'membership.gone', args, timeoutMs: 5000 } as const;
  world.givenUpForGood.add(id);
  let isOver = false;
  const poll = (): void => {
    if (isOver) return;
    world.clock.schedule(poll, GONE_POLL_MS);
    const asked = pickOf(members(world), random.fraction());
    if (asked === undefined) return;
    world.ask(asked, request, (reply) => {
      const state = 'result' in reply && (reply.result as GoneResult).state;
      if (isOver || (state !== 'gone' && state !== 'left')) return;
      isOver = true;
      world.say(`operator at ${asked.id}: ${id} is ${state}`);
      if (state === 'gone') gone();
    });
  };
  poll();
  return () => (isOver = true);
};

/** Starts a node that was given up, with the disk that it had. */
export const bringBack = (world: World, host: Host): void => {
  host.gone = false;
  if (host.node === undefined) world.start(host);
};

/** Whether any node sees it as a member. */
export const isMember = (world: World, host: Host): boolean =>
  world.hosts.some(({ node }) => node?.ringView.members().some(({ id }) => id === host.id));

/** Whether any node sees it as a member, or as an owner that still has to hand over. */
export const isWaitedFor = (world: World, host: Host): boolean =>
  world.hosts.some(({ node }) => node?.ringView.nodes().includes(host.id));

/** Members that stay: not those told to go, though some nodes may not have heard of that. */
const members = (world: World): readonly Host[] =>
  world.hosts.filter((host) => !host.gone && !world.toldToGo.has(host.id) && isMember(world, host));

/** Whether its site has enough members without it. */
const isSpare = (world: World, { site }: Host): boolean =>
  members(world).filter((host) => host.site === site).length > MEMBERS_MIN;

/** Nodes waiting to join; former members may not come back. */
const spares = (world: World): readonly Host[] =>
  world.hosts.filter(
    ({ gone, node, site }) => !gone && node?.state === 'joining' && !world.sitesGivenUp.has(site),
  );

const mayLose = ({ givenUp, sitesGivenUp }: World): boolean =>
  givenUp + sitesGivenUp.size < REMOVED_MAX;

const buryLater = (
  world: World,
  host: Host,
  { other, size, chance }: Strike,
  change: MembershipChange,
): void => {
  world.givenUp += 1;
  if (chance < 0.8) world.killForGood(host);
  // A node removed by mistake counts as a lost disk, also for what it takes until it hears of that.
  else world.lose(host, 'disk', 'from now on');
  world.during(size * 4000, () => operator(world, other, change));
  if (world.random(`gives up ${host.id}`).fraction() < 0.5) return;
  // The operator adds --gone, and the node turns up again while the faults go on.
  const interrupt = declareGone(world, host, () => {
    world.lose(host, 'disk', 'from now on');
    bringBack(world, host);
  });
  world.during(FAULTS_MS_MAX, interrupt);
};

const pickOf = (hosts: readonly Host[], fraction: number): Host | undefined =>
  hosts[Math.floor(fraction * hosts.length)];
