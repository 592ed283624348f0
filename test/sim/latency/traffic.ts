/** Sends requests at given times, and records how each ends. */
import type { Random } from '../../../src/ports/random.ts';
import { randomStream } from '../../../src/sim/runtime/random.ts';
import type { Testbed } from './testbed.ts';

/** What became of the requests of one row that began after the warm-up. */
export type Samples = { served: number; failed: number; readonly latenciesMs: number[] };

export type Request = (random: Random) => Promise<unknown>;

/** A caller whose request has failed waits this long before its next. */
const BACKOFF_MS = 100;

export class Traffic {
  readonly rows = new Map<string, Samples>();
  readonly #testbed: Testbed;
  readonly #fromMs: number;
  readonly #untilMs: number;

  constructor(testbed: Testbed, warmUpMs: number, measuredMs: number) {
    this.#testbed = testbed;
    this.#fromMs = this.#nowMs + warmUpMs;
    this.#untilMs = this.#fromMs + measuredMs;
  }

  /** An open loop: requests arrive as a Poisson process, however long earlier ones take. */
  arrivals(row: string, perSecond: number, request: Request): Promise<void> {
    const gapMs = (random: Random) => (-Math.log(1 - random.fraction()) * 1000) / perSecond;
    return this.#openLoop(row, gapMs, 1, request);
  }

  /** An open loop in which `size` requests arrive at once. */
  bursts(row: string, size: number, everyMs: number, request: Request): Promise<void> {
    return this.#openLoop(row, () => everyMs, size, request);
  }

  /**
   * A closed loop: each caller awaits its request, and then sends the next. Latencies are not kept,
   * since callers send less just when the cluster is slow.
   */
  async callers(row: string, count: number, request: Request): Promise<void> {
    const random = this.#begin(row);
    const call = async (): Promise<void> => {
      while (this.#nowMs < this.#untilMs) {
        if (!(await this.#counted(row, request(random)))) await this.#testbed.sleep(BACKOFF_MS);
      }
    };
    await Promise.all(Array.from({ length: count }, call));
  }

  /** Sends `requests` one after another, from the end of the warm-up. */
  async series(row: string, requests: readonly Request[]): Promise<void> {
    const random = this.#begin(row);
    await this.#testbed.sleep(this.#fromMs - this.#nowMs);
    for (const request of requests) await this.#timed(row, request(random));
  }

  async #openLoop(
    row: string,
    gapMs: (random: Random) => number,
    size: number,
    request: Request,
  ): Promise<void> {
    const random = this.#begin(row);
    const sent: Promise<void>[] = [];
    while (this.#nowMs < this.#untilMs) {
      for (let i = 0; i < size; i++) sent.push(this.#timed(row, request(random)));
      await this.#testbed.sleep(gapMs(random));
    }
    await Promise.all(sent);
  }

  /** The load is the same in every seed, so that only the cluster and its clients vary. */
  #begin(row: string): Random {
    this.rows.set(row, { served: 0, failed: 0, latenciesMs: [] });
    return randomStream(0, row);
  }

  async #timed(row: string, reply: Promise<unknown>): Promise<void> {
    const sentMs = this.#nowMs;
    if ((await this.#counted(row, reply)) && sentMs >= this.#fromMs)
      this.rows.get(row)!.latenciesMs.push(this.#nowMs - sentMs);
  }

  /** Returns whether the request was served. */
  async #counted(row: string, reply: Promise<unknown>): Promise<boolean> {
    const isWarm = this.#nowMs >= this.#fromMs;
    const [{ status }] = await Promise.allSettled([reply]);
    const isServed = status === 'fulfilled';
    if (isWarm) this.rows.get(row)![isServed ? 'served' : 'failed'] += 1;
    return isServed;
  }

  get #nowMs(): number {
    return this.#testbed.world.clock.nowMs;
  }
}
