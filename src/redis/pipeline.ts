/**
 * Runs the plans of one connection, and keeps their replies in the order of the commands. It takes
 * a plan only when it has room, so a client that sends faster is slowed down, and never refused.
 */
import type { Arrival } from '../core/base/deadline.ts';
import { knob } from '../core/base/knobs.ts';
import { BYTES_PER_STEP, ENTRY_STEPS, isSliced, settled } from '../core/base/slices.ts';
import type { Slices } from '../core/base/slices.ts';
import { Line } from '../core/collections/line.ts';
import { isList } from '../core/datatypes/listing.ts';
import { CommandError, TOO_LARGE, isError } from '../core/datatypes/results.ts';
import type { Result } from '../core/datatypes/results.ts';
import { STALLED } from '../node/coordinator/refusals.ts';
import { LARGE_REPLY_BYTES } from '../node/memory/flow-control.ts';
import type { FlowControl } from '../node/memory/flow-control.ts';
import type { Room } from '../node/memory/room-queue.ts';
import type { Clock } from '../ports/clock.ts';
import { arrayOf } from './commands/plan.ts';
import type { Plan, RedisServer } from './commands/plan.ts';
import { changesData } from './commands/table.ts';
import { NO_ROOM, ReplySizes } from './reply-sizes.ts';
import { hasLargeReply } from './requests/command-costs.ts';
import { UNKNOWN, errorOf, failureOf } from './requests/failures.ts';
import { COMMANDS_PER_REQUEST, KeyQueues } from './requests/key-queues.ts';
import { sizeOf } from './resp/reply-writer.ts';
import type { Protocol, ReplyWriter } from './resp/reply-writer.ts';

export type PipelineParts = RedisServer & {
  readonly clock: Clock;
  /** Told of each reply that is an error. */
  readonly failed: (text: string) => void;
};

type KeysPlan = Plan & { readonly type: 'keys' };

/** The place of one command's reply. */
type Slot = {
  readonly name: string;
  readonly arrival: Arrival;
  readonly beganMs: number;
  readonly isSubscribing: boolean;
  /** The command's plan, until it begins. */
  plan: Plan | undefined;
  room: Room | undefined;
  /** Reads the key again, if the first result was dropped for lack of room. */
  repeat: (() => void) | undefined;
  result: Result | undefined;
  /** The memory of the results that have come so far, and the most that they have taken. */
  bytes: number;
  peakBytes: number;
  before: Slot | undefined;
  after: Slot | undefined;
};

/** A plan for keys, of which the first `begun` parts are in their queues. */
type Batch = {
  readonly plan: KeysPlan;
  readonly slot: Slot;
  readonly results: (readonly Result[])[];
  begun: number;
  /** How many parts are answered, or taken by the plan's `fold`, and whether that is taking one. */
  done: number;
  isFolding: boolean;
  /** The size of the results so far, as a reply. */
  replyBytes: number;
};

/** So many parts may be under way or wait for `fold`, which bounds the results that are held. */
const UNFOLDED_MAX = knob('redis.unfoldedMax', 3, [1]);

export class Pipeline {
  readonly #parts: PipelineParts;
  readonly #flow: FlowControl;
  readonly #queues: KeyQueues;
  readonly #sizes: ReplySizes;
  readonly #slots = new Line<Slot>();
  /** The last slot, while no later command may begin. */
  #blocker: Slot | undefined;
  /** The last plan, while some of its parts wait for room. */
  #batch: Batch | undefined;
  /** How many slots have no result, and how many of them wait to read again. */
  #unanswered = 0;
  #repeats = 0;
  /** The size of the last result that could have been large. */
  #lastValueBytes = Infinity;
  /** The rest of the first slot's reply, once that has been begun. */
  #writing: Slices<void> | undefined;

  constructor(parts: PipelineParts, flow: FlowControl) {
    this.#parts = parts;
    this.#flow = flow;
    this.#queues = new KeyQueues(parts.requests, parts.config, parts.node, flow);
    this.#sizes = new ReplySizes(parts.config, flow);
  }

  /** Whether the last command has yet to begin all its work, or must end before the next one. */
  get isBlocked(): boolean {
    return this.#blocker !== undefined;
  }

  get hasRoom(): boolean {
    const slotsMax = this.#parts.config.inFlightMax * COMMANDS_PER_REQUEST;
    return !this.isBlocked && this.#repeats === 0 && this.#slots.size < slotsMax && this.#mayQueue;
  }

  /** Whether every reply has been written. */
  get isIdle(): boolean {
    return this.#slots.size === 0;
  }

  /** Whether a reply is ready, and has not been written whole. */
  get isWriting(): boolean {
    return this.#slots.first?.result !== undefined;
  }

  /** Call it only while the pipeline has room. */
  add(name: string, plan: Plan, arrival: Arrival): void {
    const slot: Slot = {
      name,
      arrival,
      beganMs: this.#parts.clock.monotonicMs(),
      isSubscribing: plan.type === 'subscribing',
      plan,
      room: undefined,
      repeat: undefined,
      result: undefined,
      bytes: 0,
      peakBytes: 0,
      before: undefined,
      after: undefined,
    };
    this.#slots.add((this.#blocker = slot));
    this.#unanswered += 1;
    this.#begin(slot);
  }

  /** Goes on with what no longer has to wait. */
  resume(): void {
    if (this.#repeats > 0) this.#repeat(this.#slots.first!);
    if (this.#blocker !== undefined) this.#begin(this.#blocker);
    this.#queueParts();
  }

  /** Sends the operations of the plans that have begun. Until then they can still be joined. */
  start(): void {
    this.#queues.start();
  }

  /** Writes the replies that are next in order, or drops them if there is no writer. */
  writeReplies(writer: ReplyWriter | undefined, protocol: Protocol): void {
    try {
      for (let slot = this.#slots.first; slot?.result !== undefined; slot = this.#slots.first) {
        if (writer !== undefined && !this.#write(slot.result, writer, protocol)) break;
        this.#writing = undefined;
        this.#slots.delete(slot);
        this.#flow.holdReply(-slot.bytes);
        const steps = ENTRY_STEPS + (isList(slot.result) ? 0 : slot.bytes / BYTES_PER_STEP);
        if (writer !== undefined && !this.#flow.spend(steps)) break;
      }
    } finally {
      // All writers share one buffer, so bytes that stayed there would reach another client.
      writer?.flush();
    }
  }

  /** Returns whether all of it is written. */
  #write(result: Result, writer: ReplyWriter, protocol: Protocol): boolean {
    if (!isList(result)) {
      writer.write(result, protocol);
      return true;
    }
    const writing = (this.#writing ??= writer.writeList(result, protocol));
    while (this.#slots.first!.bytes <= LARGE_REPLY_BYTES.value || !this.#flow.isBehind) {
      const next = writing.next();
      if (next.done === true) return true;
      if (!this.#flow.spend(next.value)) break;
    }
    return false;
  }

  get #mayQueue(): boolean {
    return !this.#queues.isFull && this.#flow.mayReserve(this.#lastValueBytes);
  }

  /** Begins the plan of the last slot, once the earlier commands and the memory allow it. */
  #begin(slot: Slot): void {
    const { plan, before, arrival } = slot;
    if (plan === undefined || (plan.type === 'ordered' && this.#unanswered > 1)) return;
    if (before && (plan.type === 'barrier' || before.isSubscribing !== slot.isSubscribing)) return;
    slot.room ??= this.#sizes.reserve(slot.name, plan);
    // A pop that began only after its client had given up would lose its elements.
    if (slot.room?.isGranted === false)
      return this.#flow.isClosed ? this.#fill(slot, null) : undefined;
    slot.plan = undefined;
    if (slot.isSubscribing) this.#blocker = undefined;
    if (arrival.hasStalled && changesData(plan)) this.#fill(slot, failureOf(STALLED, 'write'));
    else if (plan.type !== 'keys') {
      this.#answer(slot, () => plan.run({ arrival, hold: (bytes) => this.#gathered(slot, bytes) }));
    } else if (plan.begin === undefined) this.#beginBatch(slot, plan);
    else this.#run(slot, plan.begin, () => this.#beginBatch(slot, plan));
  }

  /** Runs a step of a command, and gives `done` its outcome. If it throws, that answers the command. */
  #run<T>(slot: Slot, step: () => T | Slices<T> | Promise<T>, done: (outcome: T) => void): void {
    const fail = (error: unknown): void =>
      this.#flow.guard(() => this.#fill(slot, this.#resultOf(error)));
    const end = (outcome?: T): void => {
      if (slot.result === undefined) this.#flow.guard(() => done(outcome as T));
      this.#flow.advanceSoon();
    };
    try {
      const outcome = step();
      if (outcome instanceof Promise) outcome.then(end, fail);
      else if (isSliced(outcome)) this.#parts.node.turns.run(outcome, fail, end);
      else done(outcome);
    } catch (error) {
      fail(error);
    }
  }

  #answer(slot: Slot, step: () => Result | Slices<Result> | Promise<Result>): void {
    this.#run<Result>(slot, step, (result) => this.#fill(slot, result));
  }

  #fill(slot: Slot, result: Result): void {
    if (slot.result !== undefined) return;
    const { clock, statistics } = this.#parts;
    statistics.countCall(slot.name, clock.monotonicMs() - slot.beganMs);
    this.#hold(slot, sizeOf(result) - slot.bytes);
    slot.result = result;
    if (slot.room !== undefined && slot.room !== NO_ROOM) this.#flow.release(slot.room);
    this.#unanswered -= 1;
    if (this.#blocker === slot) this.#blocker = this.#batch = undefined;
    if (isError(result)) this.#parts.failed(result.text);
    else if (slot.room !== undefined) this.#sizes.learn(slot.name, slot.peakBytes);
    this.#flow.advanceSoon();
  }

  #hold(slot: Slot, bytes: number): void {
    slot.bytes += bytes;
    slot.peakBytes = Math.max(slot.peakBytes, slot.bytes);
    this.#flow.holdReply(bytes);
  }

  /** Counts a part of a reply. The session records it when it advances. */
  #gathered(slot: Slot, bytes: number): void {
    if (slot.result === undefined) this.#hold(slot, bytes);
    this.#flow.advanceSoon();
  }

  #beginBatch(slot: Slot, plan: KeysPlan): void {
    const batch = { plan, slot, results: [], begun: 0, done: 0, isFolding: false, replyBytes: 0 };
    if (plan.parts.length === 0) return this.#endBatch(batch);
    this.#batch = batch;
    this.#queueParts();
  }

  #queueParts(): void {
    const batch = this.#batch;
    if (batch === undefined) return;
    const { slot, plan } = batch;
    const { length } = plan.parts;
    const end =
      plan.fold === undefined ? length : Math.min(length, batch.done + UNFOLDED_MAX.value);
    const mayRepeat = length === 1 && slot.room === NO_ROOM;
    while (batch.begun < end && this.#mayQueue) {
      const index = batch.begun++;
      this.#queues.add(plan.parts[index]!, this.#lastValueBytes, {
        arrival: slot.arrival,
        putsOff: mayRepeat ? (results, repeat) => this.#putsOff(slot, results, repeat) : undefined,
        done: (results) => this.#gather(batch, index, results),
      });
    }
    if (batch.begun < length) return;
    this.#batch = undefined;
    if (plan.finish === undefined) this.#blocker = undefined;
  }

  /** Returns whether a read is put off, because its results are larger than expected and there is no room. */
  #putsOff(slot: Slot, results: readonly Result[], repeat: () => void): boolean {
    const bytes = sizeOf(arrayOf(results));
    if (slot.room !== NO_ROOM || this.#flow.mayKeep(bytes)) return false;
    [slot.room, slot.repeat, slot.peakBytes] = [undefined, repeat, bytes];
    this.#repeats += 1;
    this.#flow.advanceSoon();
    return true;
  }

  /** Only the first slot reads again, or later replies could take the room that it waits for. */
  #repeat(slot: Slot): void {
    const { repeat } = slot;
    if (repeat === undefined) return;
    slot.room ??= this.#flow.reserve('large reply', slot.peakBytes);
    // The replies of a closed connection are dropped, so they need no room.
    if (!slot.room.isGranted && !this.#flow.isClosed) return;
    slot.repeat = undefined;
    this.#repeats -= 1;
    repeat();
  }

  #gather(batch: Batch, index: number, results: readonly Result[]): void {
    const { plan, slot } = batch;
    try {
      plan.parts[index]!.commands.forEach((command, at) => {
        this.#parts.statistics.countLookup(command.name, results[at]!);
        if (hasLargeReply(command)) this.#lastValueBytes = sizeOf(results[at]!);
      });
      const isWhole = plan.parts.length === 1 || plan.fold !== undefined;
      const kept = (batch.results[index] = isWhole ? results : this.#withinLimit(batch, results));
      for (const result of kept) this.#gathered(slot, sizeOf(result));
      if (plan.fold !== undefined) this.#foldNext(batch, plan.fold);
      else if (++batch.done === plan.parts.length) this.#endBatch(batch);
    } catch (error) {
      this.#fill(slot, this.#resultOf(error));
    }
  }

  #foldNext(batch: Batch, fold: NonNullable<KeysPlan['fold']>): void {
    const { plan, slot } = batch;
    if (batch.done === plan.parts.length) return this.#answer(slot, () => plan.reply([]));
    const results = batch.results[batch.done];
    if (batch.isFolding || results === undefined) return;
    batch.isFolding = true;
    const folded = (heldBytes: number): void => {
      batch.results[batch.done++] = [];
      batch.isFolding = false;
      const waiting = batch.results.slice(batch.done).flat();
      this.#hold(slot, heldBytes + sizeOf(arrayOf(waiting)) - slot.bytes);
      this.#foldNext(batch, fold);
    };
    this.#run(slot, () => fold(results), folded);
  }

  #endBatch({ plan: { finish, reply }, slot, results }: Batch): void {
    if (finish === undefined) return this.#answer(slot, () => reply(results));
    const { turns } = this.#parts.node;
    const run = (): Promise<Result> => finish().then(() => turns.promised(settled(reply(results))));
    slot.plan = { type: 'ordered', run };
  }

  /** A few bytes of MGET or EXEC can ask for any number of large values. */
  #withinLimit(batch: Batch, results: readonly Result[]): readonly Result[] {
    const { clientBufferBytesMax: bytesMax } = this.#parts.config;
    return results.map((result) => {
      const bytes = sizeOf(result, 'bytes');
      if (batch.replyBytes + bytes > bytesMax && isValue(result)) {
        return errorOf(`${TOO_LARGE} the command has run, but its reply is over ${bytesMax} bytes`);
      }
      batch.replyBytes += bytes;
      return result;
    });
  }

  #resultOf(error: unknown): Result {
    if (error instanceof CommandError) return errorOf(error.message);
    this.#parts.trace.log('error', 'client-request.crashed', { error: String(error) });
    return errorOf(`${UNKNOWN} the command crashed`);
  }
}

const isValue = (result: Result): boolean =>
  typeof result === 'object' && result !== null && !('text' in result);
