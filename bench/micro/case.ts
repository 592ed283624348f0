/** One microbenchmark, and how it is timed. */
import { Bench } from 'tinybench';

export type Prepared = {
  readonly call: () => unknown;
  /** Throws unless the calls so far have done what the name of the case says. */
  readonly check?: (calls: number) => void;
  readonly close?: () => void | Promise<void>;
};

export type Case = {
  readonly name: string;
  /** Whether the table of benchmarks.md has it. */
  readonly isInManual?: boolean;
  readonly prepare: () => Prepared | Promise<Prepared>;
};

export const expect = (isMet: boolean, what: string): void => {
  if (!isMet) throw new Error(`expected that ${what}`);
};

/** Another item at each call, so that caches hit no more than in real use. */
export const turning = <T>(items: readonly T[]): (() => T) => {
  let turn = 0;
  return () => items[turn++ % items.length]!;
};

/** Reading the clock takes tens of nanoseconds, so one sample times a batch of about this length. */
const BATCH_MS = 1;
const SAMPLES_MIN = 5;

/** Results are stored here, or the compiler could leave out the work that makes them. */
const kept: { result?: unknown } = {};

/** Runs a case for `timeMs`, after a warm-up as long, and returns samples of one call, ns. */
export const samplesOf = async ({ name, prepare }: Case, timeMs: number): Promise<number[]> => {
  const { call, check, close } = await prepare();
  try {
    let [calls, batch] = [1, 1];
    const first = call();
    await first;
    const inBatch = (): void => {
      for (let i = 0; i < batch; i++) kept.result = call();
      calls += batch;
    };
    const alone = async (): Promise<void> => {
      await call();
      calls += 1;
    };
    const isAsync = first instanceof Promise;
    const sample = isAsync ? alone : inBatch;
    const warmAtMs = performance.now() + timeMs;
    for (let nowMs = performance.now(); nowMs < warmAtMs; nowMs = performance.now()) {
      await sample();
      if (!isAsync && performance.now() - nowMs < BATCH_MS / 2) batch *= 2;
    }
    const options = { time: timeMs, iterations: SAMPLES_MIN, retainSamples: true, throws: true };
    const bench = new Bench({ ...options, warmup: false }).add(name, sample, { async: isAsync });
    const [{ result }] = (await bench.run()) as [(typeof bench.tasks)[number]];
    if (result.state !== 'completed') throw new Error(`it ended as ${result.state}`);
    check?.(calls);
    return result.latency.samples!.map((ms) => (ms * 1e6) / batch);
  } catch (error) {
    throw new Error(`${name}: ${(error as Error).message}`, { cause: error });
  } finally {
    await close?.();
  }
};
