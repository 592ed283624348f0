/**
 * Runs the plans of one connection, and keeps their replies in the order of the commands. It takes
 * a plan only when it has room, so a client that sends faster is slowed down, and never refused.
 */
import { BYTES_PER_STEP, ENTRY_STEPS, isSliced, settled } from '../core/base/slices.ts';
import type { Slices } from '../core/base/slices.ts';
import { isList } from '../core/datatypes/listing.ts';
import { CommandError, TOO_LARGE, isError } from '../core/datatypes/results.ts';
import type { Result } from '../core/datatypes/results.ts';
import { Line } from '../core/collections/line.ts';
import type { Config } from '../node/config/config.ts';
import type { Turns } from '../node/turns/turns.ts';
import type { Clock } from '../ports/clock.ts';
import type { Trace } from '../ports/trace.ts';
import { arrayOf } from './commands/plan.ts';
import type { Outcome, Plan } from './commands/plan.ts';
import type { Statistics } from './commands/statistics.ts';
import { hasLargeReply } from './requests/command-costs.ts';
import { UNKNOWN, errorOf } from './requests/failures.ts';
import { COMMANDS_PER_REQUEST, KeyQueues } from './requests/key-queues.ts';
import type { KeyFacts } from './requests/key-queues.ts';
import type { NodeRequests } from './requests/node-requests.ts';
import { Pushes, sizeOf } from './resp/reply-writer.ts';
import type { Protocol, ReplyWriter } from './resp/reply-writer.ts';

export type PipelineParts = {
  readonly config: Config;
  readonly requests: NodeRequests;
  readonly node: KeyFacts & { readonly turns: Turns };
  readonly clock: Clock;
  readonly trace: Trace;
  readonly statistics: Statistics;
  /** Told of each reply that is an error. */
  readonly failed: (text: string) => void;
};

export type PipelineOwner = {
  /** After this, the owner has to call `writeReplies` and `advance`, but not within it. */
  progressed(): void;
  /** How many bytes the pipeline may hold and reserve now. */
  allowance(): number;
  /** Counts the work of writing, and says whether it may go on now. A long list also waits for its reader. */
  mayWriteOn(steps: number, isStreamed: boolean): boolean;
};

/** The place of one command's reply. */
type Slot = {
  readonly name: string;
  readonly beganMs: number;
  result: Result | undefined;
  /** Of the results that have come so far. */
  bytes: number;
  before: Slot | undefined;
  after: Slot | undefined;
};

/** A plan for keys, of which the first `begun` parts are in their queues. */
type Batch = {
  readonly plan: Plan & { readonly type: 'keys' };
  readonly slot: Slot;
  readonly results: (readonly Result[])[];
  begun: number;
  left: number;
  /** How many results the plan's `fold` has taken, and whether it is taking one. */
  folded: number;
  isFolding: boolean;
  /** The size of the results so far, as a reply. */
  replyBytes: number;
};

/** So many parts may be under way or wait for `fold`, which bounds the results that are held. */
const UNFOLDED_MAX = 3;
/** A longer list is written only as fast as the client reads. */
export const STREAMED_FROM_BYTES: number = 256 * 1024;

type Barrier = {
  readonly name: string;
  readonly plan: Plan & { readonly type: 'barrier' | 'ordered' };
  hasBegun: boolean;
};

export class Pipeline {
  readonly #parts: PipelineParts;
  readonly #owner: PipelineOwner;
  readonly #queues: KeyQueues;
  readonly #slots = new Line<Slot>();
  /** The last plan, while some of its parts wait for room. */
  #batch: Batch | undefined;
  /** The last plan, until it is answered. It has no slot before it begins. */
  #barrier: Barrier | undefined;
  /** Slots without a result. */
  #unanswered = 0;
  #heldBytes = 0;
  #lastValueBytes = Infinity;
  /** Whether the slots are those of `subscribing` plans, which never lie beside others. */
  #isSubscribing = false;
  /** Whether the last plan is running in slices, so that no later one may. */
  #isComputing = false;
  /** The rest of the first slot's reply, once that has been begun. */
  #writing: Slices<void> | undefined;

  constructor(parts: PipelineParts, owner: PipelineOwner) {
    this.#parts = parts;
    this.#owner = owner;
    this.#queues = new KeyQueues(parts.requests, parts.config, parts.node);
  }

  get hasRoom(): boolean {
    return (
      this.#batch === undefined &&
      this.#barrier === undefined &&
      !this.#isComputing &&
      this.#slots.size < this.#parts.config.inFlightMax * COMMANDS_PER_REQUEST &&
      this.#mayQueue
    );
  }

  /** Whether every reply has been written. */
  get isIdle(): boolean {
    return this.#slots.size === 0 && this.#barrier === undefined && !this.#isComputing;
  }

  /** Whether a reply is ready, and has not been written whole. */
  get isWriting(): boolean {
    return this.#slots.first?.result !== undefined;
  }

  /** Of results that wait for earlier ones. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** Of the commands that are not answered yet. */
  get queuedBytes(): number {
    return this.#queues.bytes;
  }

  /** The room that the replies in flight may need. */
  get reservedBytes(): number {
    return this.#queues.reservedBytes;
  }

  /** The size of the last result that could have been large, or Infinity before the first. */
  get lastValueBytes(): number {
    return this.#lastValueBytes;
  }

  /** Whether `plan` need not wait until the earlier replies are written. */
  accepts({ type }: Plan): boolean {
    return this.#slots.size === 0 || (type === 'subscribing') === this.#isSubscribing;
  }

  /** Only while it has room. Operations begin with `advance`, so that they can travel together. */
  add(name: string, plan: Plan): void {
    this.#isSubscribing = plan.type === 'subscribing';
    if (plan.type === 'local') this.#runLocal(name, plan.run);
    else if (plan.type === 'subscribing') this.#run(name, plan.run);
    else if (plan.type !== 'keys') {
      this.#barrier = { name, plan, hasBegun: false };
      this.#beginBarrier();
    } else if (plan.begin !== undefined) this.#addAfter(plan.begin(), name, plan);
    else if (plan.finish !== undefined) this.#addInTwoSteps(name, plan, plan.finish);
    else {
      const slot = this.#newSlot(name);
      const left = plan.parts.length;
      if (left === 0) return this.#settle(plan.reply([]), (result) => this.#fill(slot, result));
      this.#batch = {
        plan,
        slot,
        results: [],
        begun: 0,
        left,
        folded: 0,
        isFolding: false,
        replyBytes: 0,
      };
      this.#queueParts();
    }
  }

  /** Begins what no longer has to wait. */
  advance(): void {
    this.#queueParts();
    this.#beginBarrier();
    this.#queues.start();
  }

  /** Writes the replies that are next in order, or drops them if there is no writer. */
  writeReplies(writer: ReplyWriter | undefined, protocol: Protocol): void {
    for (let slot = this.#slots.first; slot?.result !== undefined; slot = this.#slots.first) {
      if (writer !== undefined && !this.#write(slot.result, writer, protocol)) break;
      this.#writing = undefined;
      this.#slots.delete(slot);
      this.#heldBytes -= slot.bytes;
      const steps = ENTRY_STEPS + (isList(slot.result) ? 0 : slot.bytes / BYTES_PER_STEP);
      if (writer !== undefined && !this.#owner.mayWriteOn(steps, false)) break;
    }
    writer?.flush();
  }

  /** Returns whether all of it is written. */
  #write(result: Result, writer: ReplyWriter, protocol: Protocol): boolean {
    if (!isList(result)) {
      writer.write(result, protocol);
      return true;
    }
    const isLong = this.#slots.first!.bytes > STREAMED_FROM_BYTES;
    if (this.#writing !== undefined && !this.#owner.mayWriteOn(0, isLong)) return false;
    const writing = (this.#writing ??= writer.writeList(result, protocol));
    for (let next = writing.next(); next.done !== true; next = writing.next()) {
      if (!this.#owner.mayWriteOn(next.value, isLong)) return false;
    }
    return true;
  }

  /** One large reply may always be in flight, so that no connection waits for another. */
  get #mayQueue(): boolean {
    const { isFull, reservedBytes } = this.#queues;
    if (isFull) return false;
    return reservedBytes === 0 || this.#heldBytes + reservedBytes < this.#owner.allowance();
  }

  #runLocal(name: string, run: () => Outcome): void {
    const slot = this.#newSlot(name);
    this.#isComputing = true;
    this.#settle(this.#guarded(run), (result) => {
      this.#isComputing = false;
      this.#fill(slot, result);
    });
  }

  /** Adds `plan` once `begin` has ended. */
  #addAfter(begin: Slices<void>, name: string, plan: Batch['plan']): void {
    let next: Plan = { ...plan, begin: undefined };
    const failed = (error: unknown): void => {
      next = { type: 'local', run: () => this.#resultOf(error) };
    };
    this.#isComputing = true;
    this.#parts.node.turns.run(begin, failed, () => {
      this.#isComputing = false;
      this.add(name, next);
      this.#owner.progressed();
    });
  }

  #settle<T>(outcome: T | Slices<T>, done: (result: T | Result) => void): void {
    if (!isSliced(outcome)) return done(outcome);
    let failure: Result | undefined;
    const failed = (error: unknown): void => void (failure = this.#resultOf(error));
    this.#parts.node.turns.run(outcome, failed, (result) => done(failure ?? (result as T)));
  }

  /** The first step has no name and writes nothing, so the command counts and answers once. */
  #addInTwoSteps(name: string, plan: Batch['plan'], finish: () => Promise<void>): void {
    let gathered: readonly (readonly Result[])[] = [];
    const reply = (results: typeof gathered): Result => {
      gathered = results;
      return new Pushes([]);
    };
    this.add('', { ...plan, finish: undefined, reply });
    const { turns } = this.#parts.node;
    const run = (): Promise<Result> =>
      finish().then(() => turns.promised(settled(plan.reply(gathered))));
    this.add(name, { type: 'ordered', run });
  }

  #newSlot(name: string): Slot {
    const beganMs = this.#parts.clock.monotonicMs();
    const slot = {
      name,
      beganMs,
      result: undefined,
      bytes: 0,
      before: undefined,
      after: undefined,
    };
    this.#slots.add(slot);
    this.#unanswered += 1;
    return slot;
  }

  #fill(slot: Slot, result: Result): void {
    const { clock, statistics } = this.#parts;
    statistics.countCall(slot.name, clock.monotonicMs() - slot.beganMs);
    this.#hold(slot, sizeOf(result) - slot.bytes);
    slot.result = result;
    this.#unanswered -= 1;
    if (isError(result)) this.#parts.failed(result.text);
    this.#owner.progressed();
  }

  #hold(slot: Slot, bytes: number): void {
    slot.bytes += bytes;
    this.#heldBytes += bytes;
  }

  #queueParts(): void {
    const batch = this.#batch;
    if (batch === undefined) return;
    const { parts, fold } = batch.plan;
    const end =
      fold === undefined ? parts.length : Math.min(parts.length, batch.folded + UNFOLDED_MAX);
    while (batch.begun < end && this.#mayQueue) {
      const index = batch.begun++;
      const gather = (results: readonly Result[]): void => this.#gather(batch, index, results);
      this.#queues.add(parts[index]!, this.#lastValueBytes, gather);
    }
    if (batch.begun === parts.length) this.#batch = undefined;
  }

  #gather(batch: Batch, index: number, results: readonly Result[]): void {
    const { plan, slot } = batch;
    plan.parts[index]!.commands.forEach((command, at) => {
      this.#parts.statistics.countLookup(command.name, results[at]!);
      if (hasLargeReply(command)) this.#lastValueBytes = sizeOf(results[at]!);
    });
    if (plan.fold !== undefined) {
      batch.results[index] = results;
      if (slot.result === undefined) this.#hold(slot, sizeOf(results[0]!));
      return this.#foldNext(batch, plan.fold);
    }
    batch.results[index] = plan.parts.length === 1 ? results : this.#kept(batch, results);
    if (--batch.left > 0) this.#owner.progressed();
    else this.#settle(plan.reply(batch.results), (result) => this.#fill(slot, result));
  }

  #foldNext(batch: Batch, fold: NonNullable<Batch['plan']['fold']>): void {
    const { plan, slot } = batch;
    const results = batch.results[batch.folded];
    this.#owner.progressed();
    if (batch.folded === plan.parts.length) {
      return this.#settle(plan.reply([]), (result) => this.#fill(slot, result));
    }
    if (batch.isFolding || results === undefined) return;
    batch.isFolding = true;
    this.#settle(fold(results), (heldBytes) => {
      if (typeof heldBytes !== 'number') {
        if (this.#batch === batch) this.#batch = undefined;
        return this.#fill(slot, heldBytes);
      }
      batch.results[batch.folded++] = [];
      batch.isFolding = false;
      const waiting = batch.results.slice(batch.folded).flat();
      this.#hold(slot, heldBytes + sizeOf(arrayOf(waiting)) - slot.bytes);
      this.#foldNext(batch, fold);
    });
  }

  /** A few bytes of MGET or EXEC can ask for any number of large values. */
  #kept(batch: Batch, results: readonly Result[]): readonly Result[] {
    const { clientBufferBytesMax: bytesMax } = this.#parts.config;
    return results.map((result) => {
      const bytes = sizeOf(result, 'bytes');
      if (batch.replyBytes + bytes > bytesMax && isValue(result)) {
        return errorOf(`${TOO_LARGE} the command has run, but its reply is over ${bytesMax} bytes`);
      }
      batch.replyBytes += bytes;
      this.#hold(batch.slot, sizeOf(result));
      return result;
    });
  }

  #beginBarrier(): void {
    const barrier = this.#barrier;
    if (barrier === undefined || barrier.hasBegun) return;
    if ((barrier.plan.type === 'barrier' ? this.#slots.size : this.#unanswered) > 0) return;
    barrier.hasBegun = true;
    this.#run(barrier.name, barrier.plan.run, () => (this.#barrier = undefined));
  }

  #run(name: string, run: Barrier['plan']['run'], ended?: () => void): void {
    const slot = this.#newSlot(name);
    const end = (result: Result): void => {
      ended?.();
      this.#fill(slot, result);
    };
    const result = this.#guarded(run);
    if (result instanceof Promise) result.then(end, (error) => end(this.#resultOf(error)));
    else this.#settle(result, end);
  }

  #guarded<T>(run: () => T): T | Result {
    try {
      return run();
    } catch (error) {
      return this.#resultOf(error);
    }
  }

  #resultOf(error: unknown): Result {
    if (error instanceof CommandError) return errorOf(error.message);
    this.#parts.trace.log('error', 'client-request.crashed', { error: String(error) });
    return errorOf(`${UNKNOWN} the command crashed`);
  }
}

const isValue = (result: Result): boolean =>
  typeof result === 'object' && result !== null && !('text' in result);
