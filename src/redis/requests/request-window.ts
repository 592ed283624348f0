/**
 * Limits the requests that all connections of the Redis port have under way, so that none uses up
 * its timeout in a queue (RULES A20). Busy connections get equal shares, and each may always have
 * one request. The limit grows while requests end quickly, and shrinks while they do not.
 */
import { knob } from '../../core/base/knobs.ts';
import type { Config } from '../../node/runtime/config/config.ts';
import type { Clock } from '../../ports/clock.ts';

/** The requests of one connection, or of all, that are under way. */
export type InFlight = { requests: number; bytes: number };

export type WindowConfig = Pick<Config, 'inFlightMax' | 'peerBufferBytesMax' | 'requestTimeoutMs'>;

/** The least and the greatest limit, as multiples of `inFlightMax`. */
const FACTOR_MIN = knob('redis.windowMin', 1, [1 / 128, 1 / 32]);
const FACTOR_MAX = knob('redis.windowMax', 8, [0]);
/** A request is quick if it ends within this share of its timeout. */
const QUICK_SHARE = 1 / 12;
/** The limit thus settles where one request in five is not quick. */
const SHRINK_STEP = 4;
/** The values under way may fill this share of a link's buffer, beyond which messages are dropped. */
const LINK_SHARE = knob('redis.linkShare', 1 / 4, [1e-5]);
/** While large values use all of those bytes, small ones still get this part of their share. */
const SMALL_SHARE = 1 / 8;

export class RequestWindow {
  /** The number of connections that have more than one request to run. They keep it current. */
  busy = 0;
  readonly #clock: Clock;
  readonly #config: WindowConfig;
  readonly #all: InFlight = { requests: 0, bytes: 0 };
  /** By how many requests the limit is above its least value. */
  #growth = 0;
  #lastEndedMs = 0;

  constructor(clock: Clock, config: WindowConfig) {
    this.#clock = clock;
    this.#config = config;
  }

  /** The bytes of values that each busy connection may have under way. */
  get bytesShare(): number {
    return this.#bytesMax / Math.max(1, this.busy);
  }

  mayStart(own: InFlight): boolean {
    if (own.requests === 0) return true;
    const limit = this.#requestsMax;
    // Earlier connections may still use the larger shares that they had.
    if ((own.requests + 1) * this.busy > limit || this.#all.requests >= 2 * limit) return false;
    return own.bytes < this.bytesShare * (this.#all.bytes < this.#bytesMax ? 1 : SMALL_SHARE);
  }

  /** Returns the time to pass to `end`. */
  start(own: InFlight, bytes: number): number {
    const nowMs = this.#clock.monotonicMs();
    // After a pause, the next requests may be of a slower kind.
    if (this.#all.requests === 0 && nowMs - this.#lastEndedMs > this.#config.requestTimeoutMs)
      this.#growth = 0;
    this.#count(own, 1, bytes);
    return nowMs;
  }

  end(own: InFlight, bytes: number, startedMs: number): void {
    this.#lastEndedMs = this.#clock.monotonicMs();
    const limit = this.#requestsMax;
    const mayGrow =
      limit <= 2 * this.#all.requests && limit < FACTOR_MAX.value * this.#config.inFlightMax;
    if (this.#lastEndedMs - startedMs > this.#quickMs)
      this.#growth = Math.max(0, this.#growth - SHRINK_STEP);
    else if (mayGrow) this.#growth += 1;
    this.#count(own, -1, -bytes);
  }

  #count(own: InFlight, requests: number, bytes: number): void {
    own.requests += requests;
    own.bytes += bytes;
    this.#all.requests += requests;
    this.#all.bytes += bytes;
  }

  get #requestsMax(): number {
    return FACTOR_MIN.value * this.#config.inFlightMax + this.#growth;
  }

  get #bytesMax(): number {
    return LINK_SHARE.value * this.#config.peerBufferBytesMax;
  }

  get #quickMs(): number {
    return QUICK_SHARE * this.#config.requestTimeoutMs;
  }
}
