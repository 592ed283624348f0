/**
 * Runs the commands of one connection: concurrently across keys, and in order for each key. A key
 * has one operation in flight, and the commands that wait for it travel together in the next,
 * as far as `batches.ts` allows.
 */
import type { Key } from '../../core/base/ids.ts';
import type { Command } from '../../core/datatypes/operation.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { COLLECTIONS, TRANSACTIONS } from '../../core/ring/features.ts';
import { resultBytesMaxOf } from '../../node/config/datatype-limits.ts';
import type { OperationReply } from '../../wire/operation-messages.ts';
import type { FailedReply } from '../../wire/peer-messages.ts';
import { batchLengthOf, isTransaction, resendsOf } from './batches.ts';
import type { Member } from './batches.ts';
import { bytesOf, hasLargeReply, isListing, isWrite, sumOf } from './command-costs.ts';
import { failureOf } from './failures.ts';
import type { NodeRequests } from './node-requests.ts';

/** Commands for one key that run with nothing in between. */
export type KeyCommands = { readonly key: Key; readonly commands: readonly Command[] };

/** The queues ask their node for these facts. */
export type KeyFacts = {
  hasFeature(feature: string): boolean;
  hasDefaultTtl(key: Key): boolean;
};

type Entry = Member & {
  readonly done: (results: readonly Result[]) => void;
  readonly weight: number;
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

export class KeyQueues {
  readonly #requests: NodeRequests;
  readonly #limits: KeyQueuesLimits;
  readonly #node: KeyFacts;
  /** The keys that have commands waiting or in flight. */
  readonly #queues = new Map<Key, Queue>();
  /** Those of them that have none in flight. */
  #ready: Queue[] = [];
  #weight = 0;
  #bytes = 0;
  #reservedBytes = 0;

  constructor(requests: NodeRequests, limits: KeyQueuesLimits, node: KeyFacts) {
    this.#requests = requests;
    this.#limits = limits;
    this.#node = node;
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
    const hasListing = lastBytes > valueBytesMax && commands.some(isListing);
    const largeReplies = sumOf(commands, (command) => Number(hasLargeReply(command)));
    const entry: Entry = {
      commands,
      done,
      mark: this.#requests.stalls?.mark(),
      weight: commands.length + largeReplies * (COMMANDS_PER_REQUEST - 1),
      bytes: bytesOf(commands),
      largeReplies,
      sharing: 'any',
      reservedBytes: Math.max(
        Math.min(largeReplies * valueBytesMax, replica.recordBytesMax + valueBytesMax),
        hasListing ? Math.min(lastBytes, collections.bytesMax) : 0,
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
    const sent = entries.splice(0, this.#batchLengthOf(queue));
    const commands = sent.length === 1 ? sent[0]!.commands : sent.flatMap((each) => each.commands);
    const hear = (reply: OperationReply): void => {
      const results = reply.type === 'failed' ? failuresOf(commands, reply) : reply.results;
      const resends = sent.length === 1 ? undefined : resendsOf(sent, reply);
      if (resends !== undefined) entries.unshift(...sent.filter((_, index) => resends[index]));
      if (entries.length === 0) this.#queues.delete(key);
      else this.#ready.push(queue);
      if (resends === undefined) return this.#answer(sent[0]!, results);
      let at = 0;
      sent.forEach((entry, index) => {
        const own = results.slice(at, (at += entry.commands.length));
        if (resends[index] === undefined) this.#answer(entry, own);
        else entry.sharing = resends[index];
      });
      // The caller starts the queues only after an answer.
      if (!resends.includes(undefined)) this.start();
    };
    const abortsAtLimit = sent.some(isTransaction) && this.#node.hasFeature(TRANSACTIONS);
    this.#requests.operate({ key, commands, abortsAtLimit }, hear, sent[0]!.mark);
  }

  #answer({ done, weight, bytes, reservedBytes }: Entry, results: readonly Result[]): void {
    this.#weight -= weight;
    this.#bytes -= bytes;
    this.#reservedBytes -= reservedBytes;
    done(results);
  }

  #batchLengthOf({ key, entries }: Queue): number {
    if (entries.length === 1) return 1;
    return batchLengthOf(entries, {
      resultBytesMax: resultBytesMaxOf(this.#limits.replica),
      hasDefaultTtl: this.#node.hasDefaultTtl(key),
      hasCollections: this.#node.hasFeature(COLLECTIONS),
    });
  }
}

const failuresOf = (commands: readonly Command[], reply: FailedReply): Result[] =>
  commands.map((command) => failureOf(reply, isWrite(command) ? 'write' : 'read'));
