/**
 * Clients that read, modify, write, delete and write blindly on a few keys. Every value is unique,
 * and the outcome of each write is kept for the oracle.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { CoterieError } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import { percentile } from '../support/numbers.ts';
import type { FinalValues, WriteFate } from './oracle.ts';

const KEYS = 48;
/** With this many siblings a key gets no more blind puts, or one would be refused some day. */
const SIBLINGS_WANTED = 8;

export class Workload {
  readonly writes: WriteFate[] = [];
  readonly counts = { reads: 0, readsFailed: 0, applied: 0, refused: 0, unknown: 0 };
  /** How often each error code was heard. */
  readonly errors = new Map<string, number>();
  readonly #latenciesMs: number[] = [];
  readonly #random: () => number;
  readonly #n: number;

  /** `n`: copies of each key. */
  constructor(random: () => number, n = 3) {
    this.#random = random;
    this.#n = n;
  }

  /** Runs one client until `signal`; it rests `restMs` before each operation. */
  async run(client: Client, name: string, signal: AbortSignal, restMs = 0): Promise<void> {
    for (let i = 0; !signal.aborted; i++) {
      if (restMs > 0) await sleep(restMs);
      const key = `k${Math.floor(this.#random() * KEYS)}`;
      const began = performance.now();
      const dice = this.#random();
      try {
        if (dice < 0.25) await this.#write(client, key, `${name}.${i}`, 'put', undefined);
        else {
          const read = await client.get(key, { timeoutMs: 3000 });
          this.counts.reads += 1;
          const saw = read.values.map((value) => Buffer.from(value).toString());
          if (dice < 0.4 && saw.length < SIBLINGS_WANTED) continue;
          const kind = dice < 0.5 && saw.length > 0 ? 'delete' : 'put';
          await this.#write(client, key, `${name}.${i}`, kind, { context: read.context, saw });
        }
        this.#latenciesMs.push(performance.now() - began);
      } catch (error) {
        if (!(error instanceof CoterieError)) throw error;
        this.counts.readsFailed += 1;
        this.#heard(error);
      }
    }
  }

  /** What reads of all replicas return in calm. */
  async finalValues(client: Client): Promise<FinalValues> {
    const values = new Map<string, readonly string[]>();
    for (let i = 0; i < KEYS; i++) {
      const read = await client.get(`k${i}`, { r: this.#n, strict: true, timeoutMs: 30_000 });
      values.set(
        `k${i}`,
        read.values.map((value) => Buffer.from(value).toString()),
      );
    }
    return values;
  }

  get keys(): readonly string[] {
    return Array.from({ length: KEYS }, (_, i) => `k${i}`);
  }

  /** Operations that succeeded. */
  get done(): number {
    return this.counts.reads + this.counts.applied;
  }

  percentileMs(percent: number): number {
    return percentile(this.#latenciesMs, percent);
  }

  #heard({ code }: CoterieError): void {
    this.errors.set(code, (this.errors.get(code) ?? 0) + 1);
  }

  async #write(
    client: Client,
    key: string,
    name: string,
    kind: 'put' | 'delete',
    seen: { readonly context: Uint8Array; readonly saw: readonly string[] } | undefined,
  ): Promise<void> {
    const dw = 1 + Math.floor(this.#random() * Math.min(2, this.#n));
    const fate: WriteFate = { name, key, kind, saw: seen?.saw ?? [], outcome: 'open' };
    this.writes.push(fate);
    const options = { dw, timeoutMs: 3000, context: seen?.context };
    try {
      if (kind === 'put') await client.put(key, name, options);
      else await client.delete(key, options);
      fate.outcome = 'applied';
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      fate.outcome = error.outcome;
      this.#heard(error);
    }
    this.counts[fate.outcome] += 1;
  }
}
