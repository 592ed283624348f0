/**
 * The load generator: a process of its own, so that its CPU and pauses are not the servers'. It
 * takes orders over IPC (jobs.ts) and answers each with one message.
 */
import { createHistogram, monitorEventLoopDelay } from 'node:perf_hooks';
import type { RecordableHistogram } from 'node:perf_hooks';
import { Redis } from 'ioredis';
import type * as Library from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import { stolenSeconds } from '../support/processes.ts';
import { chooserOf, exponential, seeded } from '../support/random.ts';
import type { Chance } from '../support/random.ts';
import { answerQuestions } from '../support/worker.ts';
import { OPERATIONS, PERCENTILES, keyOf, rowOf } from './jobs.ts';
import type {
  ClientLimits,
  Coordination,
  Job,
  JobResult,
  Latencies,
  Operation,
  Order,
  Second,
  SeededJob,
} from './jobs.ts';

const { CoterieError, connect } = (await import(process.argv[2]!)) as typeof Library;

/** Latencies in whole microseconds. */
class Meter {
  readonly #histogram: RecordableHistogram = createHistogram();

  record(ms: number): void {
    this.#histogram.record(Math.max(1, Math.round(ms * 1000)));
  }

  get latencies(): Latencies {
    const histogram = this.#histogram;
    if (histogram.count === 0) return { count: 0, meanMs: 0, percentilesMs: [] };
    return {
      count: histogram.count,
      meanMs: histogram.mean / 1000,
      percentilesMs: PERCENTILES.map((percent) => histogram.percentile(percent) / 1000),
    };
  }

  get second(): Pick<Second, 'meanMs' | 'p99Ms' | 'p999Ms'> {
    const histogram = this.#histogram;
    if (histogram.count === 0) return { meanMs: 0, p99Ms: 0, p999Ms: 0 };
    return {
      meanMs: histogram.mean / 1000,
      p99Ms: histogram.percentile(99) / 1000,
      p999Ms: histogram.percentile(99.9) / 1000,
    };
  }
}

const READY_SECONDS = { open: 0.5, closed: 0.2 };
/** Fewer leave too little garbage for a collection to be worth the code that it discards. */
const REQUESTS_BETWEEN_COLLECTIONS = 20_000;
/** After a collection the compiler is busiest some 500 requests later, and done after about so many. */
const RECOMPILED = { requests: 3000, secondsMax: 4 };
/** How often the delay of the generator's event loop is sampled. */
const LOOK_MS = 5;
/** As in YCSB's workload E. */
const RANGE_ROWS_MAX = 100;
const ROWS_IN_FLIGHT = 64;

class Generator {
  /**
   * As byte strings. Array buffers that grow old count as external memory, and for 64 MiB of that V8
   * makes a full collection, however much room the heap has.
   */
  readonly #contexts = new Map<number, string>();
  readonly #redis = new Map<string, Redis>();
  #clients: readonly Client[] = [];
  /** How many keys, from 0 on, were begun, and how many of them have all been answered. */
  #keys = 0;
  #written = 0;
  readonly #writtenAhead = new Set<number>();
  #valueBytes = 0;
  #keyOf: (index: number) => string | readonly [string, string] = keyOf;
  /** Requests so far, and at the last collection. */
  #turn = 0;
  #collectedAt = 0;
  #siblingsMax = 0;

  async open(
    addresses: readonly string[],
    connections: number,
    coordination: Coordination,
    limits: ClientLimits,
  ): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    // Each connection starts at another node, which tells it where to go should that node fail.
    this.#clients = Array.from({ length: connections }, (_, i) =>
      connect(addresses[i % addresses.length]!, { coordination, ...limits }),
    );
  }

  /** Writes the missing keys, or all if their values had another size. */
  async fill(keys: number, valueBytes: number, inFlight: number): Promise<void> {
    let next = valueBytes === this.#valueBytes ? this.#keys : 0;
    this.#keys = Math.max(keys, this.#keys);
    this.#valueBytes = valueBytes;
    await Promise.all(
      Array.from({ length: inFlight }, async () => {
        while (next < keys) await this.#fillOne(next++, valueBytes);
      }),
    );
  }

  /** Retries until a node accepts it: later measurements need every key. */
  async #fillOne(index: number, valueBytes: number): Promise<void> {
    for (;;) {
      try {
        return await this.#put(index, { valueBytes, timeoutMs: 30_000, dw: 0 });
      } catch (error) {
        if (!(error instanceof CoterieError) || error.code !== 'OVERLOADED') throw error;
        const pauseMs = Number(error.details['retryAfterMs'] ?? 100);
        await new Promise((resolve) => setTimeout(resolve, pauseMs));
      }
    }
  }

  /**
   * Collects garbage if there is much, then plays a while that is not measured. A collection discards
   * compiled code as well: first the generator is slow, so that the requests of an open loop pile up,
   * then its compiler takes the processors from the servers.
   */
  async ready(job: SeededJob): Promise<void> {
    const { pace } = job;
    let seconds = READY_SECONDS[pace.type];
    if (this.#turn - this.#collectedAt >= REQUESTS_BETWEEN_COLLECTIONS) {
      globalThis.gc?.();
      this.#collectedAt = this.#turn;
      const recompiled = pace.type === 'open' ? RECOMPILED.requests / pace.perSecond : 0;
      seconds = Math.max(seconds, Math.min(recompiled, RECOMPILED.secondsMax));
    }
    await this.run({ ...job, seconds });
  }

  async run(job: SeededJob): Promise<JobResult> {
    if (job.mix.range > 0 && this.#keyOf !== rowOf) await this.#changeToRows(job);
    const run = new Run(job);
    this.#keys = Math.max(this.#keys, job.keys);
    this.#written = Math.max(this.#written, job.keys);
    this.#siblingsMax = 0;
    const delay = monitorEventLoopDelay({ resolution: LOOK_MS });
    delay.enable();
    const chance = seeded(job.seed);
    const choose = chooserOf(job.choice, chance);
    const one = (intendedMs: number): Promise<void> => {
      const operation = run.choose(chance());
      if (operation !== 'insert') {
        // Only among keys that are there for sure; without inserts, those of the job.
        const index = choose(job.mix.insert > 0 ? this.#written : job.keys);
        return run.timed(operation, intendedMs, () => this.#operate(operation, index, job, chance));
      }
      const index = this.#keys++;
      return run
        .timed(operation, intendedMs, () => this.#operate(operation, index, job, chance))
        .then(() => this.#noteWritten(index));
    };
    if (job.pace.type === 'closed') await closedLoop(job.pace.inFlight, run, one);
    else await openLoop(job.pace, run, one, chance);
    delay.disable();
    // It measures from one sample to the next, so the interval is subtracted.
    const ms = (ns: number): number => Math.max(0, ns / 1e6 - LOOK_MS);
    return {
      ...run.result(),
      ...(job.pace.type === 'open' ? { targetPerSecond: job.pace.perSecond } : {}),
      ownDelayMs: {
        p50: ms(delay.percentile(50)),
        p99: ms(delay.percentile(99)),
        max: ms(delay.max),
      },
      siblingsMax: this.#siblingsMax,
    };
  }

  /** Writes the keys again, as rows. All later jobs use those. */
  async #changeToRows({ keys, valueBytes }: Job): Promise<void> {
    this.#keyOf = rowOf;
    this.#keys = this.#written = 0;
    this.#contexts.clear();
    await this.fill(keys, valueBytes, ROWS_IN_FLIGHT);
  }

  #noteWritten(index: number): void {
    this.#writtenAhead.add(index);
    while (this.#writtenAhead.delete(this.#written)) this.#written += 1;
  }

  async #operate(operation: Operation, index: number, job: Job, chance: Chance): Promise<void> {
    switch (operation) {
      case 'read':
        return this.#get(index, job);
      case 'update':
      case 'insert':
        if (job.usesSet)
          return void (await this.#client().set(`set:${index}`, valueOf(job.valueBytes)));
        return job.redis
          ? this.#callRedis(index, job.valueBytes, job.redis)
          : this.#put(index, job);
      case 'readModifyWrite':
        await this.#get(index, job);
        return this.#put(index, job);
      case 'range':
        return this.#range(index, 1 + Math.floor(chance() * RANGE_ROWS_MAX), job);
    }
  }

  async #range(index: number, limit: number, { r, timeoutMs }: Job): Promise<void> {
    const [group, from] = rowOf(index);
    let values = 0;
    for await (const row of this.#client().range(group, { from, limit, r, timeoutMs })) {
      values += row.values.length;
    }
    if (values === 0) throw new NotFound();
  }

  async #get(index: number, { r, timeoutMs }: Pick<Job, 'r' | 'timeoutMs'>): Promise<void> {
    const found = await this.#client().get(this.#keyOf(index), { timeoutMs, r });
    // Every key exists, so finding nothing is a failure, not a quick success.
    if (found.values.length === 0) throw new NotFound();
    this.#siblingsMax = Math.max(this.#siblingsMax, found.values.length);
    this.#remember(index, found.context);
  }

  /** Puts with the newest context that this generator saw of the key, as an application would. */
  async #put(
    index: number,
    job: Pick<Job, 'valueBytes' | 'timeoutMs' | 'w' | 'dw'>,
  ): Promise<void> {
    const { valueBytes, timeoutMs, w, dw } = job;
    const key = this.#keyOf(index);
    const known = this.#contexts.get(index);
    const context = known === undefined ? undefined : Buffer.from(known, 'latin1');
    const value = valueOf(valueBytes);
    const done = await this.#client().put(key, value, { timeoutMs, w, dw, context });
    this.#remember(index, done.context);
  }

  /** These commands have keys of their own, so that they do not outdate the contexts of the puts. */
  async #callRedis(
    index: number,
    valueBytes: number,
    { command, urls }: NonNullable<Job['redis']>,
  ): Promise<void> {
    const url = urls[this.#turn++ % urls.length]!;
    if (!this.#redis.has(url)) this.#redis.set(url, new Redis(url, { retryStrategy: () => null }));
    const args = command === 'SET' ? [Buffer.from(valueOf(valueBytes).buffer)] : [];
    await this.#redis
      .get(url)!
      .call(command, `${command === 'INCR' ? 'count' : 'set'}:${index}`, ...args);
  }

  #remember(index: number, context: Uint8Array): void {
    this.#contexts.set(index, Buffer.from(context).toString('latin1'));
  }

  #client(): Client {
    return this.#clients[this.#turn++ % this.#clients.length]!;
  }
}

class NotFound extends Error {
  readonly code = 'NOT_FOUND';
}

const values = new Map<number, Uint8Array>();
const valueOf = (bytes: number): Uint8Array => {
  const value = values.get(bytes) ?? new Uint8Array(bytes).map((_, i) => (i * 31) & 0xff);
  values.set(bytes, value);
  return value;
};

/** The counts and latencies of one job. */
class Run {
  readonly #stolenBefore = stolenSeconds();
  readonly startMs = performance.now();
  readonly endMs: number;
  readonly #job: Job;
  readonly #fromIntended = new Meter();
  readonly #fromStart = new Meter();
  readonly #startedLate = new Meter();
  readonly #byOperation = new Map<Operation, Meter>();
  readonly #eachMs: Partial<Record<Operation, number[]>> = {};
  readonly #errors: Record<string, number> = {};
  readonly #seconds: { meter: Meter; operations: number; errors: number }[] = [];
  #operations = 0;
  /** Ended within the job: later stragglers do not count for the rate. */
  #inTime = 0;
  /** Of an open loop: had to wait until another had ended. */
  heldBack = 0;

  constructor(job: Job) {
    this.#job = job;
    this.endMs = this.startMs + job.seconds * 1000;
  }

  choose(fraction: number): Operation {
    let left = fraction;
    for (const operation of OPERATIONS) {
      left -= this.#job.mix[operation];
      if (left < 0) return operation;
    }
    return 'read';
  }

  async timed(
    operation: Operation,
    intendedMs: number,
    operate: () => Promise<void>,
  ): Promise<void> {
    const startMs = performance.now();
    this.#startedLate.record(startMs - intendedMs);
    let failure: string | undefined;
    try {
      await operate();
    } catch (error) {
      failure = String((error as { readonly code?: unknown }).code ?? error);
    }
    const endMs = performance.now();
    const second = this.#second(endMs);
    if (failure !== undefined) {
      this.#errors[failure] = (this.#errors[failure] ?? 0) + 1;
      second.errors += 1;
      return;
    }
    this.#operations += 1;
    if (endMs <= this.endMs) this.#inTime += 1;
    second.operations += 1;
    second.meter.record(endMs - intendedMs);
    this.#fromIntended.record(endMs - intendedMs);
    if (this.#job.tellsEach === true) (this.#eachMs[operation] ??= []).push(endMs - intendedMs);
    this.#fromStart.record(endMs - startMs);
    const meter = this.#byOperation.get(operation) ?? new Meter();
    this.#byOperation.set(operation, meter);
    meter.record(endMs - intendedMs);
  }

  result(): Omit<JobResult, 'ownDelayMs' | 'siblingsMax'> {
    const seconds = (performance.now() - this.startMs) / 1000;
    return {
      seconds,
      operations: this.#operations,
      perSecond: this.#inTime / this.#job.seconds,
      errors: this.#errors,
      fromIntended: this.#fromIntended.latencies,
      fromStart: this.#fromStart.latencies,
      startedLate: this.#startedLate.latencies,
      heldBack: this.heldBack,
      stolenShare: (stolenSeconds() - this.#stolenBefore) / seconds,
      eachMs: this.#eachMs,
      byOperation: Object.fromEntries(
        [...this.#byOperation].map(([operation, meter]) => [operation, meter.latencies]),
      ),
      timeline: this.#seconds.map(({ meter, operations, errors }, second) => ({
        ...{ second, operations, errors },
        ...meter.second,
      })),
    };
  }

  #second(nowMs: number): { meter: Meter; operations: number; errors: number } {
    const at = Math.floor((nowMs - this.startMs) / 1000);
    while (this.#seconds.length <= at) {
      this.#seconds.push({ meter: new Meter(), operations: 0, errors: 0 });
    }
    return this.#seconds[at]!;
  }
}

const closedLoop = async (
  inFlight: number,
  run: Run,
  one: (intendedMs: number) => Promise<void>,
): Promise<void> => {
  await Promise.all(
    Array.from({ length: inFlight }, async () => {
      while (performance.now() < run.endMs) await one(performance.now());
    }),
  );
};

/** Starts every millisecond what is due; each operation knows when it should have started. */
const openLoop = (
  pace: Extract<Job['pace'], { type: 'open' }>,
  run: Run,
  one: (intendedMs: number) => Promise<void>,
  chance: () => number,
): Promise<void> =>
  new Promise((resolve) => {
    const meanPauseMs = 1000 / pace.perSecond;
    let dueMs = run.startMs;
    let inFlight = 0;
    const finished = (): void => {
      const wasFull = inFlight === pace.inFlightMax;
      inFlight -= 1;
      if (inFlight === 0 && dueMs >= run.endMs) resolve();
      else launch(wasFull);
    };
    const launch = (wasFull = false): void => {
      const nowMs = performance.now();
      while (dueMs <= nowMs && dueMs < run.endMs && inFlight < pace.inFlightMax) {
        inFlight += 1;
        if (wasFull) run.heldBack += 1;
        void one(dueMs).then(finished);
        dueMs += meanPauseMs * (pace.arrivals === 'fixed' ? 1 : exponential(chance));
      }
    };
    const tick = setInterval(() => {
      launch();
      if (dueMs < run.endMs) return;
      clearInterval(tick);
      if (inFlight === 0) resolve();
    }, 1);
  });

// Refusals are only counted: nobody reads their stacks, which cost more than the request.
Error.stackTraceLimit = 0;
const generator = new Generator();
answerQuestions<Order, JobResult | void>((order) => {
  if (order.type === 'run') return generator.run(order);
  if (order.type === 'ready') return generator.ready(order.job);
  if (order.type === 'fill') return generator.fill(order.keys, order.valueBytes, order.inFlight);
  const { type: _, addresses, connections, coordination, ...limits } = order;
  return generator.open(addresses, connections, coordination, limits);
});
