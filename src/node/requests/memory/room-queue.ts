/** Grants memory to one kind of request or reply, oldest first (RULES A20). */
import { knob } from '../../../core/base/knobs.ts';
import type { Clock } from '../../../ports/clock.ts';

/** A room is a reservation of memory for one request or reply, granted or still pending. */
export type Room = { readonly isGranted: boolean; release(): void };

export type RoomTerms = {
  /** Returns whether one more claim is granted while this queue has reserved `reservedBytes`. */
  fits(reservedBytes: number): boolean;
  /** If no room was granted for `ms`, the queue calls `makeRoom` and grants its oldest claim. */
  readonly patience?: { readonly ms: number; makeRoom(granted: Iterable<Room>): void };
};

type Claim = Room & { isGranted: boolean; readonly bytes: number; readonly granted?: () => void };

/** The queue checks this often whether holders have freed memory. */
const POLL_MS = 10;
const CONTENDED_MS = knob('flow.contendedMs', 5000, [0]);

export class RoomQueue {
  /** The number of claims that have had to wait so far. */
  waits = 0;
  readonly #clock: Clock;
  readonly #terms: RoomTerms;
  readonly #waiting = new Set<Claim>();
  readonly #granted = new Set<Claim>();
  #reservedBytes = 0;
  #sinceMs = -Infinity;
  #isPolling = false;

  constructor(clock: Clock, terms: RoomTerms) {
    this.#clock = clock;
    this.#terms = terms;
  }

  /** The number of claims that are granted or waiting. */
  get size(): number {
    return this.#granted.size + this.#waiting.size;
  }

  /** Whether a claim waits, or has waited lately and may be followed by others. */
  get isContended(): boolean {
    return this.#waiting.size > 0 || this.#clock.monotonicMs() - this.#sinceMs < CONTENDED_MS.value;
  }

  /** Returns undefined if the room cannot be granted at once. */
  tryReserve(bytes: number): Room | undefined {
    if (this.#waiting.size > 0 || !this.#terms.fits(this.#reservedBytes)) return undefined;
    const claim = { bytes, isGranted: false, release: (): void => this.#release(claim) };
    this.#grant(claim);
    return claim;
  }

  /** `granted` is called only if the room is not granted at once. The caller bounds the wait. */
  reserve(bytes: number, granted: () => void): Room {
    return this.tryReserve(bytes) ?? this.#wait(bytes, granted);
  }

  #wait(bytes: number, granted: () => void): Room {
    const claim = { bytes, granted, isGranted: false, release: (): void => this.#release(claim) };
    if (this.#waiting.size === 0) this.#sinceMs = this.#clock.monotonicMs();
    this.waits += 1;
    this.#waiting.add(claim);
    if (!this.#isPolling) this.#poll();
    return claim;
  }

  #grant(claim: Claim): void {
    claim.isGranted = true;
    this.#granted.add(claim);
    this.#reservedBytes += claim.bytes;
  }

  #release(claim: Claim): void {
    if (!this.#granted.delete(claim)) return void this.#waiting.delete(claim);
    this.#reservedBytes -= claim.bytes;
    if (this.#waiting.size > 0) this.#clock.endOfTurn(this.#advance);
  }

  #poll(): void {
    this.#isPolling = this.#waiting.size > 0;
    if (!this.#isPolling) return;
    this.#clock.setTimeout(() => {
      this.#advance();
      this.#poll();
    }, POLL_MS);
  }

  readonly #advance = (): void => {
    const nowMs = this.#clock.monotonicMs();
    const { fits, patience } = this.#terms;
    for (const claim of this.#waiting) {
      if (!fits(this.#reservedBytes)) {
        if (patience === undefined || nowMs - this.#sinceMs < patience.ms) return;
        patience.makeRoom(this.#granted);
      }
      this.#sinceMs = nowMs;
      // Making room may have ended the connection of this very claim.
      if (!this.#waiting.delete(claim)) continue;
      this.#grant(claim);
      claim.granted?.();
    }
  };
}
