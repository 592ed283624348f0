/** Grants memory to large requests or replies a few at a time, oldest first (RULES A20). */
import { knob } from '../../core/base/knobs.ts';
import type { Clock } from '../../ports/clock.ts';

/** A room is a reservation of memory for one request or reply, granted or still pending. */
export type Room = { readonly isGranted: boolean; release(): void };

export type RoomTerms = {
  /** Room is granted while less than this part of the total is held, or reserved in this queue. */
  readonly share: number;
  /** Room is always granted while granted replies take less than this part of the total. */
  readonly shareMin: number;
  /** If no room was granted for this long, the oldest waiter gets it in any case. */
  readonly patienceMs: number;
  /** If true, a grant after `patienceMs` releases earlier ones, which clients may never use. */
  readonly lapses: boolean;
};

type Total = Readonly<Record<'bytesMax' | 'heldBytes' | 'grantedBytes', number>>;
type Claim = { isGranted: boolean; readonly bytes: number; readonly granted: () => void };

/** The queue checks this often whether holders have freed memory. */
const POLL_MS = 10;
/** A waiter needs at most this part of the total to be free, so that the largest gets room too. */
const NEEDED_MAX = 1 / 8;
/** Simulated clients hold little, so their queues see a smaller total. */
const TOTAL_SCALE = knob('flow.totalScale', 1, [1e-4]);

export class RoomQueue {
  /** This many reservations have had to wait so far. */
  waits = 0;
  readonly #clock: Clock;
  readonly #total: Total;
  readonly #terms: RoomTerms;
  readonly #waiting = new Set<Claim>();
  readonly #granted = new Set<Claim>();
  #reservedBytes = 0;
  #sinceMs = 0;
  #isPolling = false;

  constructor(clock: Clock, total: Total, terms: RoomTerms) {
    this.#clock = clock;
    this.#total = total;
    this.#terms = terms;
  }

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  /** `granted` is called only if the room is not granted at once. */
  reserve(bytes: number, granted: () => void): Room {
    const claim = { bytes, granted, isGranted: false, release: (): void => this.#release(claim) };
    if (this.hasWaiters || !this.#fits(claim)) this.#wait(claim);
    else this.#grant(claim);
    return claim;
  }

  #fits({ bytes }: Claim): boolean {
    const bytesMax = TOTAL_SCALE.value * this.#total.bytesMax;
    if (this.#total.grantedBytes + this.#reservedBytes < this.#terms.shareMin * bytesMax)
      return true;
    const needed = Math.min(bytes, NEEDED_MAX * bytesMax);
    return this.#total.heldBytes + this.#reservedBytes + needed <= this.#terms.share * bytesMax;
  }

  #wait(claim: Claim): void {
    if (!this.hasWaiters) this.#sinceMs = this.#clock.monotonicMs();
    this.waits += 1;
    this.#waiting.add(claim);
    if (!this.#isPolling) this.#poll();
  }

  #grant(claim: Claim): void {
    claim.isGranted = true;
    this.#granted.add(claim);
    this.#reservedBytes += claim.bytes;
  }

  #release(claim: Claim): void {
    if (!this.#granted.delete(claim)) return void this.#waiting.delete(claim);
    this.#reservedBytes -= claim.bytes;
    if (this.hasWaiters) this.#clock.endOfTurn(this.#advance);
  }

  #poll(): void {
    this.#isPolling = this.hasWaiters;
    if (!this.#isPolling) return;
    this.#clock.setTimeout(() => {
      this.#advance();
      this.#poll();
    }, POLL_MS);
  }

  readonly #advance = (): void => {
    const nowMs = this.#clock.monotonicMs();
    for (const claim of this.#waiting) {
      if (!this.#fits(claim)) {
        if (nowMs - this.#sinceMs < this.#terms.patienceMs) return;
        if (this.#terms.lapses) for (const earlier of this.#granted) this.#release(earlier);
      }
      this.#sinceMs = nowMs;
      this.#waiting.delete(claim);
      this.#grant(claim);
      claim.granted();
    }
  };
}
