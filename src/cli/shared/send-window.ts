/**
 * Keeps no more bytes under way than the link carries in about a second. With more, requests and
 * heartbeats would run into their timeouts while they wait behind each other.
 */
import { CoterieError } from '../../core/base/errors.ts';
import type { Clock } from '../../ports/clock.ts';

const BYTES_MIN = 64 * 1024;
const BYTES_MAX = 64 * 1024 * 1024;
/** What a request takes besides its data, about. */
const REQUEST_BYTES = 128;
const AIM_MS = 1000;
/** What is left of 1 Mbit/s after headers and losses. */
const SLOWEST_BYTES_PER_MS = 100;
/** The client's default and its limit. */
const [TIMEOUT_MS, TIMEOUT_MS_MAX] = [5000, 600_000];

export class SendWindow {
  /** The deadline of a request that fits the window. */
  readonly timeoutMs: number;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #waiting: { readonly bytes: number; readonly admit: () => void }[] = [];
  #bytes = BYTES_MIN;
  #underWay = 0;
  /** The bytes of all requests that have been answered. */
  #delivered = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>, timeoutMs: number = TIMEOUT_MS) {
    this.#clock = clock;
    this.timeoutMs = timeoutMs;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Runs `request` once there is room. One that exceeds the window goes alone, and gets more time.
   * `workMs` is added for what the node has to do besides receiving it.
   */
  async send<T>(
    dataBytes: number,
    request: (timeoutMs: number) => Promise<T>,
    workMs = 0,
  ): Promise<T> {
    const bytes = dataBytes + REQUEST_BYTES;
    await new Promise<void>((admit) => {
      this.#waiting.push({ bytes, admit });
      this.#admit();
    });
    const extraMs = Math.ceil(Math.max(0, bytes - this.#bytes) / SLOWEST_BYTES_PER_MS);
    const [sentAtMs, deliveredBefore] = [this.#clock.monotonicMs(), this.#delivered];
    try {
      const answer = await request(Math.min(TIMEOUT_MS_MAX, this.timeoutMs + extraMs + workMs));
      this.#delivered += bytes;
      this.#resize(bytes, this.#delivered - deliveredBefore, this.#clock.monotonicMs() - sentAtMs);
      return answer;
    } catch (error) {
      if (error instanceof CoterieError && error.code === 'TIMEOUT') this.#bytes = BYTES_MIN;
      throw error;
    } finally {
      this.#underWay -= bytes;
      this.#admit();
    }
  }

  /** A request of `bytes` took `tookMs`, in which time `delivered` bytes arrived in all. */
  #resize(bytes: number, delivered: number, tookMs: number): void {
    const aimMs = Math.min(AIM_MS, this.timeoutMs / 4);
    // It at most doubles with each round trip, since a link may let a first burst through.
    const carried = Math.min(this.#bytes + bytes, (delivered * aimMs) / tookMs, BYTES_MAX);
    // A low rate with a quick answer only shows that little was sent.
    this.#bytes = Math.max(carried, tookMs > aimMs ? BYTES_MIN : this.#bytes);
  }

  #admit(): void {
    for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
      if (this.#underWay > 0 && this.#underWay + next.bytes > this.#bytes) return;
      this.#underWay += next.bytes;
      this.#waiting.shift()!.admit();
    }
  }
}
