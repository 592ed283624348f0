/**
 * Which nodes own which partition: a fold over the membership history, guided by scores, that moves
 * as little as possible (RULES B). It is the paper's strategy 3 (§ 6.2) with a deterministic claim.
 *
 *   previous owners ─drop─▶ holes ─fill─▶ full ─steal─▶ nearly level ─settle─▶ level ─order─▶ table
 */
import { fnv1a } from '../base/fnv.ts';
import type { NodeId } from '../base/ids.ts';
import { applyEvent } from './history-fold.ts';
import type { History, Member, Membership } from './members.ts';
import { planOf } from './quota.ts';
import type { Plan, Quota } from './quota.ts';
import type { Site } from './sites.ts';

/** Owners of each partition, in rank order; index = partition. */
export type OwnerTable = readonly (readonly NodeId[])[];

/** The same by seat, as the fold keeps it: a seat's new node owns what the old one did. */
export type SeatTable = readonly (readonly string[])[];

/** Each site is placed by itself, over its own members (E1). */
export type SitePlacement = {
  readonly site: Site;
  readonly members: readonly Member[];
  readonly seats: SeatTable;
  readonly table: OwnerTable;
  /** The table after the creation event; empty for a site that was added later. */
  readonly founded: OwnerTable;
};

/** The tables beside `sites` are those of the first site. */
export type Placement = SitePlacement & {
  readonly history: History;
  readonly membership: Membership;
  readonly sites: readonly SitePlacement[];
};

/**
 * The placement after a whole history; undefined before its creation event. `earlier`: the
 * placement of a prefix of `history`, so that only the new events are folded.
 */
export const placeHistory = (history: History, earlier?: Placement): Placement | undefined => {
  let placed = earlier;
  for (const event of history.slice(earlier?.history.length ?? 0)) {
    const membership = applyEvent(placed?.membership, event);
    if (membership === placed?.membership || membership === undefined) continue;
    const before = placed;
    const sites = membership.sites.map((site) => placeSite(site, membership, before));
    placed = { ...sites[0]!, history, membership, sites };
  }
  return placed && { ...placed, history };
};

const placeSite = (
  site: Site,
  { members: all, homes, partitions }: Membership,
  earlier: Placement | undefined,
): SitePlacement => {
  const members = all.filter(({ id }) => homes.get(id) === site.id);
  const before = earlier?.sites.find((each) => each.site.id === site.id);
  const hasSameMembers =
    before?.members.length === members.length &&
    members.every((member, at) => member === before.members[at]);
  if (hasSameMembers && before.site.n === site.n) return before;
  const seats = placeSeats(before?.seats, { members, n: site.n, partitions });
  const table = tableOf(seats, members);
  const founded = earlier === undefined ? table : (before?.founded ?? []);
  return { site, members, seats, table, founded };
};

const tableOf = (seats: SeatTable, members: readonly Member[]): OwnerTable => {
  const nodeIn = new Map(members.map(({ seat, id }) => [seat, id]));
  return seats.map((owners) => owners.map((seat) => nodeIn.get(seat)!));
};

/** One step of the fold: what these members own, after `previous`. */
export const placeSeats = (
  previous: SeatTable | undefined,
  { members, n, partitions }: Pick<Membership, 'members' | 'n' | 'partitions'>,
): SeatTable => {
  const draft = new Draft(members, planOf(members, n, partitions), partitions);
  for (let p = 0; p < partitions; p++) draft.keep(p, previous?.[p] ?? []);
  for (let p = 0; p < partitions; p++) draft.fill(p);
  draft.steal();
  draft.settle();
  return ranked(draft.owners, draft.seats.length).map((owners) =>
    owners.map((seat) => draft.seats[seat]!),
  );
};

/** B3: the maximum of an integer mix over the seat's weight slots; the same on every machine. */
const scoreOf = (seatHash: number, weight: number, partition: number): number => {
  let best = 0;
  for (let slot = 0; slot < weight; slot++) {
    let mix = seatHash ^ Math.imul(slot + 1, 0x9e3779b1) ^ Math.imul(partition + 1, 0x85ebca77);
    mix = Math.imul(mix ^ (mix >>> 16), 0x85ebca6b);
    mix = Math.imul(mix ^ (mix >>> 13), 0xc2b2ae35);
    best = Math.max(best, (mix ^ (mix >>> 16)) >>> 0);
  }
  return best;
};

/** A seat while a table is made: its index among all seats in order, which settles ties. */
type Seat = number;

/** A table in the making: the owners of each partition, and how many partitions each seat holds. */
class Draft {
  readonly seats: readonly string[];
  readonly n: number;
  readonly owners: Seat[][];
  readonly #zoneCap: number;
  readonly #places: ReadonlyMap<string, Seat>;
  readonly #zones: readonly string[];
  readonly #weights: readonly number[];
  readonly #hashes: readonly number[];
  readonly #quotas: readonly Quota[];
  readonly #held: number[];

  constructor(members: readonly Member[], plan: Plan, partitions: number) {
    const inOrder = [...members].sort((a, b) => (a.seat < b.seat ? -1 : 1));
    this.seats = inOrder.map(({ seat }) => seat);
    this.n = plan.n;
    this.owners = Array.from({ length: partitions }, () => []);
    this.#zoneCap = plan.zoneCap;
    this.#places = new Map(this.seats.map((seat, place) => [seat, place]));
    this.#zones = inOrder.map(({ zone }) => zone);
    this.#weights = inOrder.map(({ weight }) => weight);
    this.#hashes = this.seats.map((seat) => fnv1a(seat));
    this.#quotas = this.seats.map((seat) => plan.quotas.get(seat)!);
    this.#held = this.seats.map(() => 0);
  }

  /** Keeps the previous owners that are still members and fit; in a full zone the best-scored. */
  keep(p: number, previous: readonly string[]): void {
    const staying: Seat[] = [];
    for (const name of previous) {
      const seat = this.#places.get(name);
      if (seat !== undefined) staying.push(seat);
    }
    // Usually all of them can stay, and no scores are needed.
    const zones = new Set(staying.map((seat) => this.#zones[seat]));
    const isRoomy = staying.length <= this.n && zones.size === staying.length;
    for (const seat of isRoomy ? staying : this.#byScore(p, staying)) {
      if (this.owners[p]!.length < this.n && this.#fits(p, seat)) this.#add(p, seat);
    }
  }

  /** Fills holes: the best-scored below its floor, else below its ceiling, else any that fits. */
  fill(p: number): void {
    while (this.owners[p]!.length < this.n) {
      const others = [...this.#held.keys()].filter((seat) => !this.owners[p]!.includes(seat));
      const fitting = others.filter((seat) => this.#fits(p, seat));
      const candidates = fitting.length > 0 ? fitting : others;
      const below = (bound: keyof Quota) =>
        candidates.filter((seat) => this.#above(seat, bound) < 0);
      const wanted = [below('floor'), below('ceil')].find(({ length }) => length > 0) ?? candidates;
      this.#add(p, this.#byScore(p, wanted)[0]!);
    }
  }

  /** The neediest seats take partitions, by score, from the owner furthest above its quota. */
  steal(): void {
    const need = (seat: Seat) => -this.#above(seat, 'floor');
    const needy = [...this.#held.keys()].filter((seat) => need(seat) > 0);
    for (const seat of needy.sort((a, b) => need(b) - need(a) || a - b)) {
      const scores = this.owners.map((_, p) => this.#score(seat, p));
      const walk = [...scores.keys()].sort((a, b) => scores[b]! - scores[a]! || a - b);
      for (const bound of ['ceil', 'floor'] as const) {
        for (const p of walk) {
          if (need(seat) <= 0) break;
          const victim = this.#victim(p, seat, bound);
          if (victim !== undefined) this.#swap(p, victim, seat);
        }
      }
    }
  }

  /** Evens out what stealing left uneven, by the shortest chains of swaps. */
  settle(): void {
    for (const seat of this.#held.keys()) {
      while (this.#above(seat, 'ceil') > 0) {
        if (!this.#passOn(seat, (to) => this.#above(to, 'ceil') < 0)) break;
      }
    }
    for (const seat of this.#held.keys()) {
      while (this.#above(seat, 'floor') < 0) {
        const givers = [...this.#held.keys()].filter((from) => this.#above(from, 'floor') > 0);
        if (!givers.some((from) => this.#passOn(from, (to) => to === seat))) break;
      }
    }
  }

  #passOn(from: Seat, isGoal: (seat: Seat) => boolean): boolean {
    const path = shortestPath(from, isGoal, (seat) => this.#moves(seat));
    for (const { via, from: giver, to } of path ?? []) this.#swap(via, giver, to);
    return path !== undefined;
  }

  /** The partitions that `seat` could hand over, and to whom. */
  *#moves(seat: Seat): Iterable<Step> {
    for (let p = 0; p < this.owners.length; p++) {
      const owners = this.owners[p]!;
      if (!owners.includes(seat)) continue;
      for (const to of this.#held.keys()) {
        if (!owners.includes(to) && this.#fitsInstead(p, seat, to))
          yield { from: seat, to, via: p };
      }
    }
  }

  #victim(p: number, thief: Seat, bound: keyof Quota): Seat | undefined {
    const owners = this.owners[p]!;
    if (owners.includes(thief)) return undefined;
    let victim: Seat | undefined;
    let most = 0;
    for (const seat of owners) {
      const above = this.#above(seat, bound);
      const isWorse = above > most || (above === most && seat < victim!);
      if (above > 0 && isWorse && this.#fitsInstead(p, seat, thief)) [victim, most] = [seat, above];
    }
    return victim;
  }

  #add(p: number, seat: Seat): void {
    this.owners[p]!.push(seat);
    this.#held[seat]! += 1;
  }

  #swap(p: number, from: Seat, to: Seat): void {
    const owners = this.owners[p]!;
    owners[owners.indexOf(from)] = to;
    this.#held[from]! -= 1;
    this.#held[to]! += 1;
  }

  #fits(p: number, seat: Seat): boolean {
    const zone = this.#zones[seat];
    let held = 0;
    for (const owner of this.owners[p]!) if (this.#zones[owner] === zone) held += 1;
    return held < this.#zoneCap;
  }

  #fitsInstead(p: number, leaver: Seat, comer: Seat): boolean {
    return this.#zones[leaver] === this.#zones[comer] || this.#fits(p, comer);
  }

  #byScore(p: number, seats: readonly Seat[]): readonly Seat[] {
    const scored = seats.map((seat) => ({ seat, score: this.#score(seat, p) }));
    return scored.sort((a, b) => b.score - a.score || a.seat - b.seat).map(({ seat }) => seat);
  }

  #score(seat: Seat, p: number): number {
    return scoreOf(this.#hashes[seat]!, this.#weights[seat]!, p);
  }

  #above(seat: Seat, bound: keyof Quota): number {
    return this.#held[seat]! - this.#quotas[seat]![bound];
  }
}

/** B5: orders each partition's owners so that every rank is spread evenly over the seats. */
const ranked = (owners: readonly (readonly Seat[])[], seats: number): readonly Seat[][] => {
  const table = owners.map((each) => [...each].sort((a, b) => a - b));
  const n = table[0]?.length ?? 0;
  for (let rank = 0; rank < n; rank++) {
    const picks = pickLevel(table, rank, seats);
    for (const [p, row] of table.entries()) {
      // The others keep their order.
      let at = row.indexOf(picks[p]!, rank);
      for (; at > rank; at--) row[at] = row[at - 1]!;
      row[rank] = picks[p]!;
    }
  }
  return table;
};

/**
 * Picks one owner of each partition for `rank`, among those without a lower rank, so that each seat
 * is picked as often as its share says, within one.
 */
const pickLevel = (table: readonly (readonly Seat[])[], rank: number, seats: number): Seat[] => {
  const held = new Array<number>(seats).fill(0);
  for (const row of table) for (let at = rank; at < row.length; at++) held[row[at]!]! += 1;
  const shares = held.map((count) => count / (table[0]!.length - rank));
  const picked = new Array<number>(seats).fill(0);
  const picks = table.map((row) => {
    let least = row[rank]!;
    for (let at = rank + 1; at < row.length; at++) {
      const seat = row[at]!;
      if (picked[seat]! - shares[seat]! < picked[least]! - shares[least]!) least = seat;
    }
    picked[least]! += 1;
    return least;
  });
  function* moves(seat: Seat): Iterable<Step> {
    for (let p = 0; p < picks.length; p++) {
      if (picks[p] !== seat) continue;
      for (const to of table[p]!.slice(rank)) if (to !== seat) yield { from: seat, to, via: p };
    }
  }
  const pass = (from: Seat, isGoal: (seat: Seat) => boolean): boolean => {
    const path = shortestPath(from, isGoal, moves);
    for (const { via, to } of path ?? []) picks[via] = to;
    if (path === undefined) return false;
    picked[from]! -= 1;
    picked[path.at(-1)!.to]! += 1;
    return true;
  };
  const ceilOver = (seat: Seat) => picked[seat]! - Math.ceil(shares[seat]! - 1e-9);
  const floorUnder = (seat: Seat) => Math.floor(shares[seat]! + 1e-9) - picked[seat]!;
  for (const seat of held.keys()) {
    while (ceilOver(seat) > 0 && pass(seat, (to) => ceilOver(to) < 0));
  }
  for (const seat of held.keys()) {
    while (floorUnder(seat) > 0) {
      const givers = [...held.keys()].filter((from) => floorUnder(from) < 0);
      if (!givers.some((from) => pass(from, (to) => to === seat))) break;
    }
  }
  return picks;
};

type Step = { readonly from: Seat; readonly to: Seat; readonly via: number };

/** The shortest chain of steps from `start` to a goal, breadth first; undefined if there is none. */
const shortestPath = (
  start: Seat,
  isGoal: (seat: Seat) => boolean,
  stepsFrom: (seat: Seat) => Iterable<Step>,
): readonly Step[] | undefined => {
  const cameBy = new Map<Seat, Step | undefined>([[start, undefined]]);
  const queue = [start];
  for (const seat of queue) {
    for (const step of stepsFrom(seat)) {
      if (cameBy.has(step.to)) continue;
      cameBy.set(step.to, step);
      if (!isGoal(step.to)) {
        queue.push(step.to);
        continue;
      }
      const path: Step[] = [];
      for (let last = cameBy.get(step.to); last !== undefined; last = cameBy.get(last.from)) {
        path.unshift(last);
      }
      return path;
    }
  }
  return undefined;
};
