/**
 * What one node believes of its peers (paper § 4.8: failure detection is local). Pure. It judges by
 * how long a peer has left a question unanswered, how slow it is compared with the others, and how
 * late this node's own event loop was: doubt yourself before your peers.
 */
import type { NodeId } from '../base/ids.ts';

/** `suspect`: asked last, and not waited for if others will do. `down`: not asked at all. */
export type Health = 'healthy' | 'suspect' | 'down';

export type PeerSigns = {
  readonly node: NodeId;
  /** Only for a peer in another site. */
  readonly site?: string | undefined;
  /** `idle`: closed because neither side needed it. `none`: broken, refused or not made yet. */
  readonly link: 'open' | 'idle' | 'none';
  /** `in-use`: it owes an answer, or was sent something since its last ping. */
  readonly interest: 'in-use' | 'neighbour' | 'none';
  /** Milliseconds since the first question or dial that was followed by silence; 0 if there is none. */
  readonly silentMs: number;
  /** The same for questions alone: a dial takes several round trips. */
  readonly askedMs: number;
  /** Milliseconds since the last frame from this peer. */
  readonly heardMs: number;
  /** The fastest of its last few answers to a ping, ms; undefined if not measured yet. */
  readonly roundTripMs: number | undefined;
  /** Milliseconds since it was last pinged. */
  readonly pingedMs: number;
};

export type SuspicionLimits = {
  /** A peer that is silent this long after a question becomes suspect, ms. */
  readonly unansweredMs: number;
  /** Silence after which a peer becomes suspect, ms. */
  readonly suspectAfterMs: number;
  /** Silence after which a peer is down, ms. */
  readonly downAfterMs: number;
  /** A peer is slow, and suspect, if its pings take this many times as long as usual … */
  readonly slowFactor: number;
  /** … and longer than this, ms. */
  readonly slowAtLeastMs: number;
};

/** This node's own event loop was late for `ms`, until `agoMs` ago. */
export type Lapse = { readonly ms: number; readonly agoMs: number };

/**
 * This node's lapses as of a look `sinceMs` after the last one, where `tickMs` was meant. A whole
 * tick lies between two of them, so silence from before those kept here is long enough to be down.
 */
export const lapsesAt = (
  earlier: readonly Lapse[],
  sinceMs: number,
  tickMs: number,
  { downAfterMs }: SuspicionLimits,
): readonly Lapse[] => {
  const lapses = earlier.map(({ ms, agoMs }) => ({ ms, agoMs: agoMs + sinceMs }));
  if (sinceMs > tickMs) lapses.push({ ms: sinceMs - tickMs, agoMs: 0 });
  return lapses.slice(-Math.ceil(downAfterMs / tickMs));
};

/** How much of the last `ms` this node was on time for. */
const attentiveMs = (ms: number, lapses: readonly Lapse[]): number =>
  lapses.reduce((left, lapse) => left - clamp(ms - lapse.agoMs, lapse.ms), ms);

const clamp = (ms: number, most: number): number => Math.min(most, Math.max(0, ms));

/**
 * A peer out of reach is down at once: its host refused or closed the link. Otherwise silence decides,
 * and then slowness. A question and its answer take a few turns of the event loop, and each may be
 * late, so all lapses within the silence are subtracted. A dead peer is then down after the same
 * number of ticks, however late they are. `usualRoundTripMs` is that of the peer's site, and a peer in
 * another site is given that much more time (E7).
 */
export const healthOf = (
  signs: PeerSigns,
  ownLapses: readonly Lapse[],
  limits: SuspicionLimits,
  usualRoundTripMs: number | undefined,
): Health => {
  if (signs.link === 'none') return 'down';
  const distanceMs = signs.site === undefined ? 0 : (usualRoundTripMs ?? UNMEASURED_MS);
  const trips = signs.link === 'idle' ? ROUND_TRIPS_OF_DIAL : 1;
  const silentMs = attentiveMs(signs.silentMs, ownLapses) - trips * distanceMs;
  if (silentMs >= limits.downAfterMs) return 'down';
  if (silentMs >= limits.suspectAfterMs) return 'suspect';
  const askedMs = attentiveMs(signs.askedMs, ownLapses) - trips * distanceMs;
  if (askedMs >= limits.unansweredMs) return 'suspect';
  const { roundTripMs } = signs;
  if (roundTripMs === undefined || usualRoundTripMs === undefined) return 'healthy';
  const slowMs = Math.max(limits.slowAtLeastMs, limits.slowFactor * usualRoundTripMs);
  return roundTripMs > slowMs ? 'suspect' : 'healthy';
};

/** What a round trip to another site is taken to last before it is measured, ms. */
const UNMEASURED_MS = 400;
/** For the connection, TLS, the WebSocket and the greeting. */
export const ROUND_TRIPS_OF_DIAL = 5;

/** What a ping usually takes to each site; to this node's own under `undefined`. */
export const usualRoundTrips = (
  signs: readonly PeerSigns[],
): ReadonlyMap<string | undefined, number | undefined> => {
  const sites = [...new Set(signs.map(({ site }) => site))];
  return new Map(
    sites.map((site) => [site, usualRoundTripMs(signs.filter((each) => each.site === site))]),
  );
};

/** What a ping usually takes: the lower median over the measured peers. */
export const usualRoundTripMs = (signs: readonly PeerSigns[]): number | undefined => {
  const measured = signs
    .flatMap(({ roundTripMs }) => (roundTripMs === undefined ? [] : [roundTripMs]))
    .sort((a, b) => a - b);
  return measured[Math.floor((measured.length - 1) / 2)];
};

/** The peers that can never be slow: waiting for one costs no more than waiting for a disk. */
export const nearAmong = (
  signs: readonly PeerSigns[],
  { slowAtLeastMs }: SuspicionLimits,
): ReadonlySet<NodeId> =>
  new Set(
    signs
      .filter(({ link, roundTripMs = Infinity }) => link === 'open' && roundTripMs <= slowAtLeastMs)
      .map(({ node }) => node),
  );

/** The round trip to a peer is measured at most this often while it answers, ms. */
const MEASURE_MS = 1000;

/**
 * Whom to ping on a tick. A peer that is in use is pinged as soon as it is quiet, and less often once
 * it has owed an answer for a second. Of the others one suspect and `budget` neighbours are, in
 * rotation, so that a node's pings grow neither with the cluster nor with its overload.
 */
export const toPing = (
  signs: readonly PeerSigns[],
  table: HealthTable,
  tickMs: number,
  budget: number,
): readonly NodeId[] => {
  const open = signs.filter(({ link }) => link === 'open');
  const urgent = open.filter(({ interest, heardMs, pingedMs, askedMs }) => {
    const isQuiet = heardMs >= tickMs && askedMs < MEASURE_MS;
    return interest === 'in-use' && (isQuiet || pingedMs >= MEASURE_MS);
  });
  const due = open
    .filter(({ interest, pingedMs }) => interest !== 'in-use' && pingedMs >= MEASURE_MS)
    .sort((a, b) => b.pingedMs - a.pingedMs);
  const suspect = due.find(({ node }) => table.get(node) === 'suspect');
  const inTurn = due.filter((each) => each.interest === 'neighbour' && each !== suspect);
  return [...urgent, ...(suspect ? [suspect] : []), ...inTurn.slice(0, budget)].map(
    ({ node }) => node,
  );
};

export type HealthTable = ReadonlyMap<NodeId, Health>;
