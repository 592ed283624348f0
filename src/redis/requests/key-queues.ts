/**
 * Runs the commands of one connection: concurrently across keys, and in order for each key. A key
 * has one operation in flight, and the commands that wait for it travel together in the next.
 * The client has not asked for such a batch, so no command may fail for the size of one.
 */
import type { Key } from '../../core/base/ids.ts';
import { COMMANDS } from '../../core/datatypes/commands/table.ts';
import { isNotRun } from '../../core/datatypes/operation.ts';
import type { Command } from '../../core/datatypes/operation.ts';
import type { Result } from '../../core/datatypes/results.ts';
import type { OperationReply } from '../../wire/operation-messages.ts';
import type { FailedReply } from '../../wire/peer-messages.ts';
import { failureOf } from './failures.ts';
import type { NodeRequests } from './node-requests.ts';

/** Commands for one key that run with nothing in between. */
export type KeyCommands = { readonly key: Key; readonly commands: readonly Command[] };

type Entry = {
  readonly commands: readonly Command[];
  readonly done: (results: readonly Result[]) => void;
  /** Tells whether it has waited through a stall of the node. */
  readonly mark: number | undefined;
  readonly weight: number;
  readonly bytes: number;
  readonly largeReplies: number;
  readonly reservedBytes: number;
};

type Queue = { readonly key: Key; readonly entries: Entry[] };

export type KeyQueuesLimits = {
  readonly inFlightMax: number;
  readonly valueBytesMax: number;
  readonly collections: { readonly bytesMax: number };
  readonly replica: { readonly recordBytesMax: number };
  readonly links: { readonly clientFrameBytesMax: number };
};

/** So many commands with small replies count as one request in flight. */
export const COMMANDS_PER_REQUEST = 8;
/** Commands whose reply may be as large as a whole collection. */
const LISTINGS: ReadonlySet<string> = new Set(
  `hgetall hkeys hvals smembers lrange zrange zrangebylex zrangebyscore
  zrevrange zrevrangebylex zrevrangebyscore
  hmget hrandfield srandmember zrandmember lpop rpop spop zpopmax zpopmin`.split(/\s+/),
);
/** Commands whose reply may be as large as a value, or larger. Each counts as a request in flight. */
const LARGE_REPLIES: ReadonlySet<string> = new Set([
  ...LISTINGS,
  ...`get getdel getex getrange getset substr eval evalro lindex lpos
  hget hscan sscan zscan`.split(/\s+/),
]);
export const OPERATION_COMMANDS_MAX = 1000;
/** This bounds the work of one operation, and how much is sent again if its reply is full. */
const OPERATION_LARGE_REPLIES_MAX = 8;
/** What an argument takes in a message between nodes, besides its bytes. */
const ARGUMENT_BYTES = 4;
/** No command's name takes more than this in a message, nor does a small result or an error. */
const COMMAND_BYTES = 256;

export class KeyQueues {
  readonly #requests: NodeRequests;
  readonly #limits: KeyQueuesLimits;
  /** The keys that have commands waiting or in flight. */
  readonly #queues = new Map<Key, Queue>();
  /** Those of them that have none in flight. */
  #ready: Queue[] = [];
  #weight = 0;
  #bytes = 0;
  #reservedBytes = 0;

  constructor(requests: NodeRequests, limits: KeyQueuesLimits) {
    this.#requests = requests;
    this.#limits = limits;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isFull(): boolean {
    const { inFlightMax, links } = this.#limits;
    return (
      this.#queues.size >= inFlightMax ||
      this.#weight >= inFlightMax * COMMANDS_PER_REQUEST ||
      this.#bytes >= 2 * links.clientFrameBytesMax
    );
  }

  /** The room that the replies to come may need: a value of the largest size for each large one. */
  get reservedBytes(): number {
    return this.#reservedBytes;
  }

  /**
   * `done` gets a result for each command. After each call of it, `start` has more to do. A listing
   * is taken to be as large as the last large reply, which had `lastBytes`.
   */
  add({ key, commands }: KeyCommands, lastBytes: number, done: Entry['done']): void {
    const { valueBytesMax, collections, replica } = this.#limits;
    const isListing = lastBytes > valueBytesMax && commands.some(({ name }) => LISTINGS.has(name));
    const largeReplies = sumOf(commands, (command) => Number(hasLargeReply(command)));
    const entry: Entry = {
      commands,
      done,
      mark: this.#requests.stalls?.mark(),
      weight: commands.length + largeReplies * (COMMANDS_PER_REQUEST - 1),
      bytes: bytesOf(commands),
      largeReplies,
      reservedBytes: Math.max(
        Math.min(largeReplies * valueBytesMax, replica.recordBytesMax + valueBytesMax),
        isListing ? Math.min(lastBytes, collections.bytesMax) : 0,
      ),
    };
    this.#weight += entry.weight;
    this.#bytes += entry.bytes;
    this.#reservedBytes += entry.reservedBytes;
    const known = this.#queues.get(key);
    if (known !== undefined) return void known.entries.push(entry);
    const queue = { key, entries: [entry] };
    this.#queues.set(key, queue);
    this.#ready.push(queue);
  }

  /** Sends an operation for each key that has commands waiting and none in flight. */
  start(): void {
    const ready = this.#ready;
    if (ready.length === 0) return;
    this.#ready = [];
    for (const queue of ready) this.#send(queue);
  }

  #send(queue: Queue): void {
    const { key, entries } = queue;
    const sent = entries.splice(0, this.#fitting(entries));
    const commands = sent.length === 1 ? sent[0]!.commands : sent.flatMap((each) => each.commands);
    const hear = (reply: OperationReply): void => {
      const results = reply.type === 'failed' ? failuresOf(commands, reply) : reply.results;
      // Commands that were not run because the reply was full go first in the next operation.
      const ran = results.findLastIndex((result) => !isNotRun(result)) + 1;
      let end = commands.length;
      while (sent.length > 1 && (end -= sent.at(-1)!.commands.length) >= ran) {
        entries.unshift(sent.pop()!);
      }
      if (entries.length === 0) this.#queues.delete(key);
      else this.#ready.push(queue);
      let at = 0;
      for (const { commands: own, done, weight, bytes, reservedBytes } of sent) {
        this.#weight -= weight;
        this.#bytes -= bytes;
        this.#reservedBytes -= reservedBytes;
        done(own === commands ? results : results.slice(at, (at += own.length)));
      }
    };
    this.#requests.operate({ key, commands }, hear, sent[0]!.mark);
  }

  /** How many of the first entries make one operation: one at least. */
  #fitting(entries: readonly Entry[]): number {
    if (entries.length === 1) return 1;
    // Small results take at most twice the bytes counted here, so they alone never fill a reply.
    const bytesMax = this.#limits.replica.recordBytesMax / 2;
    let [count, large, bytes] = [0, 0, 0];
    const beyond = entries.findIndex((entry) => {
      const { commands } = entry;
      count += commands.length;
      large += entry.largeReplies;
      bytes += entry.bytes + commands.length * COMMAND_BYTES;
      // A transaction cannot go on in the next operation, so the reply must not fill up within it.
      const mayBeSplit = commands.length > 1 && large > Number(hasLargeReply(commands.at(-1)!));
      return (
        mayBeSplit ||
        entry.mark !== entries[0]!.mark ||
        count > OPERATION_COMMANDS_MAX ||
        large > OPERATION_LARGE_REPLIES_MAX ||
        bytes > bytesMax
      );
    });
    return beyond < 0 ? entries.length : Math.max(1, beyond);
  }
}

export const isWrite = ({ name }: Command): boolean => COMMANDS.get(name)?.isWrite === true;

export const bytesOf = (commands: readonly Command[]): number => sumOf(commands, bytesOfCommand);

const bytesOfCommand = ({ args }: Command): number => sumOf(args, bytesOfArgument);

const bytesOfArgument = ({ length }: Uint8Array): number => ARGUMENT_BYTES + length;

/** SET has one with the option GET. */
export const hasLargeReply = ({ name, args }: Command): boolean =>
  LARGE_REPLIES.has(name) || (name === 'set' && args.some(isGetOption));

const isGetOption = (arg: Uint8Array): boolean =>
  arg.length === 3 && String.fromCharCode(...arg).toLowerCase() === 'get';

const sumOf = <T>(items: readonly T[], numberOf: (item: T) => number): number => {
  let sum = 0;
  for (const item of items) sum += numberOf(item);
  return sum;
};

const failuresOf = (commands: readonly Command[], reply: FailedReply): Result[] =>
  commands.map((command) => failureOf(reply, isWrite(command) ? 'write' : 'read'));
