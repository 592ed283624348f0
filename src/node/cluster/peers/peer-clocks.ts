/**
 * The time that most nodes agree on. A wrong wall clock would end values early, refuse puts, and
 * take an old retry for a new put, so a node whose clock is far from most others uses theirs. It
 * asks one peer in each round of gossip, and all peers when its metrics are read.
 */
import type { NodeId } from '../../../core/base/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Heartbeat } from '../../../wire/peer-messages.ts';

/** An origin is what a wall clock showed when our monotonic one was at 0. */
type Heard = {
  readonly originMs: number;
  readonly ownOriginMs: number;
  readonly atMs: number;
  /** The machine may have slept since, and the origin is then behind by as long. */
  mayBeBehind: boolean;
};

export class PeerClocks {
  readonly #clock: Clock;
  readonly #isAlone: () => boolean;
  readonly #heard = new Map<NodeId, Heard>();
  /** The range of origins that most clocks, ours included, agreed on when a peer was last heard. */
  #most = { fromMs: -Infinity, toMs: Infinity, ownOriginMs: 0, atMs: -Infinity };
  /** The latest of those origins that came from a peer. */
  #passedOriginMs: number | undefined;

  /** `isAlone`: whether this node is the whole cluster. */
  constructor(clock: Clock, isAlone: () => boolean) {
    this.#clock = clock;
    this.#isAlone = isAlone;
  }

  /**
   * The time, ms since 1970: by our wall clock, or by most clocks if ours is more than a second
   * off. Ours counts, too, if no peer was heard lately, or if it has jumped ahead since: the machine
   * may have slept.
   */
  nowMs(): number {
    const [wallMs, monotonicMs] = [this.#clock.wallMs(), this.#clock.monotonicMs()];
    const { fromMs, toMs, atMs } = this.#most;
    if (this.#mayHaveSlept(wallMs - monotonicMs) || monotonicMs > atMs + LATELY_MS) return wallMs;
    if (wallMs > toMs + monotonicMs + NEAR_MS) return Math.floor(toMs + monotonicMs);
    if (wallMs < fromMs + monotonicMs - NEAR_MS) return Math.floor(fromMs + monotonicMs);
    return wallMs;
  }

  /** How far our wall clock is ahead of most others, ms; 0 if it is right within a second. */
  get aheadMs(): number {
    const aheadMs = this.#clock.wallMs() - this.nowMs();
    return Math.abs(aheadMs) > NEAR_MS ? aheadMs : 0;
  }

  /**
   * The time for clients whose own clocks may be off; undefined where too few clocks show it, ours
   * being one of them: of two that differ, say, nobody knows which is right.
   */
  agreedMs(): number | undefined {
    const nowMs = this.nowMs();
    const originMs = nowMs - this.#clock.monotonicMs();
    const origins = this.#origins('current');
    if (origins.length === 0) return this.#isAlone() ? nowMs : undefined;
    origins.push(this.#clock.wallMs() - this.#clock.monotonicMs());
    const agree = origins.filter((each) => Math.abs(each - originMs) <= NEAR_MS);
    return agree.length > origins.length / 2 ? nowMs : undefined;
  }

  /**
   * A time that has passed for certain: what ended before it may be dropped for good. Never later than
   * most clocks said, however long ago that was, or than the only other one; none before one was heard.
   */
  passedMs(): number {
    const wallMs = this.#clock.wallMs();
    if (this.#passedOriginMs === undefined) return this.#isAlone() ? wallMs : -Infinity;
    const latestMs = this.#passedOriginMs + this.#clock.monotonicMs();
    return wallMs > latestMs + NEAR_MS ? Math.floor(latestMs) : wallMs;
  }

  /** How far the clocks of `linked` peers are ahead of ours, ms. */
  offsets(linked: readonly NodeId[]): ReadonlyMap<NodeId, number> {
    const ownOriginMs = this.#clock.wallMs() - this.#clock.monotonicMs();
    const heard = [...this.#heard].filter(([node]) => linked.includes(node));
    return new Map(heard.map(([node, { originMs }]) => [node, originMs - ownOriginMs]));
  }

  question(): Heartbeat {
    return { type: 'ping', sentAtMs: this.#clock.wallMs() };
  }

  /** Only a ping with a time is answered with one. */
  answerTo(ping: Extract<Heartbeat, { type: 'ping' }>): Extract<Heartbeat, { type: 'pong' }> {
    if (ping.sentAtMs === undefined) return { ...ping, type: 'pong' };
    return { ...ping, type: 'pong', wallMs: this.#clock.wallMs() };
  }

  /** Assumes that the peer read its clock halfway between the question and now. */
  heard(from: NodeId, { sentAtMs, wallMs }: Extract<Heartbeat, { type: 'pong' }>): void {
    const nowMs = this.#clock.wallMs();
    if (sentAtMs === undefined || wallMs === undefined) return;
    const tookMs = nowMs - sentAtMs;
    // Our own clock was set meanwhile.
    if (tookMs < 0 || tookMs > ROUND_TRIP_MS_MAX) return;
    const atMs = this.#clock.monotonicMs();
    const [originMs, ownOriginMs] = [wallMs + tookMs / 2 - atMs, nowMs - atMs];
    const before = this.#heard.get(from);
    if (haveJumped(before, originMs, ownOriginMs)) this.#heard.clear();
    // Only an origin that has stayed shows that our monotonic clock ran on, and our wall clock was set.
    const hasStayed = before !== undefined && Math.abs(originMs - before.originMs) <= NEAR_MS;
    if (this.#mayHaveSlept(ownOriginMs) && !hasStayed) {
      for (const heard of this.#heard.values()) heard.mayBeBehind = true;
    }
    this.#heard.set(from, { originMs, ownOriginMs, atMs, mayBeBehind: false });
    for (const [node, heard] of this.#heard) {
      if (heard.atMs < atMs - REMEMBERED_MS) this.#heard.delete(node);
    }
    this.#most = { ownOriginMs, atMs, ...rangeOfMost(this.#origins('current')) };
    // An origin that is behind drops nothing too early, so for this all of them count.
    const all = this.#origins('all');
    this.#passedOriginMs = Math.min(rangeOfMost(all).toMs, Math.max(...all));
  }

  /** Whether our wall clock has jumped ahead since a peer was last heard. */
  #mayHaveSlept(ownOriginMs: number): boolean {
    return ownOriginMs - this.#most.ownOriginMs > NEAR_MS;
  }

  /** Of the peers. */
  #origins(which: 'all' | 'current'): number[] {
    const counted = [...this.#heard.values()].filter(
      (each) => which === 'all' || !each.mayBeBehind,
    );
    return counted.map(({ originMs }) => originMs);
  }
}

/** Our clock counts beside `origins`, so that neither of two clocks outvotes the other. */
const rangeOfMost = (origins: readonly number[]) => {
  const sorted = origins.toSorted((a, b) => a - b);
  const middle = Math.floor((sorted.length + 1) / 2);
  const fromMs = sorted[sorted.length - middle - 1] ?? -Infinity;
  return { fromMs, toMs: sorted[middle] ?? Infinity };
};

/**
 * If a peer's clock and ours jumped alike, all origins are old: our monotonic one stood still, or all
 * clocks were wrong and were set.
 */
const haveJumped = (before: Heard | undefined, originMs: number, ownOriginMs: number): boolean => {
  if (before === undefined) return false;
  const movedMs = originMs - before.originMs;
  const ownMs = ownOriginMs - before.ownOriginMs;
  return Math.abs(movedMs) > NEAR_MS && Math.abs(movedMs - ownMs) <= NEAR_MS;
};

const NEAR_MS = 1000;
const ROUND_TRIP_MS_MAX = 2000;
/** A node asks some peer every second: if it hears nothing for this long, it is alone. */
const LATELY_MS = 30_000;
/** In a cluster of 300 each peer is asked every five minutes. */
const REMEMBERED_MS = 900_000;
