/**
 * Runs the commands of one connection: concurrently across keys, and in order for each key. A key
 * has one operation in flight, and the commands that wait for it travel together in the next,
 * as far as `batches.ts` allows.
 */
import { marksOf } from '../../core/base/errors.ts';
import type { Key } from '../../core/base/ids.ts';
import type { Command } from '../../core/datatypes/operation.ts';
import type { Result } from '../../core/datatypes/results.ts';
import { COLLECTIONS, TRANSACTIONS } from '../../core/ring/features.ts';
import { resultBytesMaxOf } from '../../node/runtime/config/datatype-limits.ts';
import type { FlowControl } from '../../node/requests/memory/flow-control.ts';
import type { OperationReply } from '../../wire/operation-messages.ts';
import type { FailedReply } from '../../wire/peer-messages.ts';
import { batchLengthOf, isTransaction, resendsOf } from './batches.ts';
import type { Member } from './batches.ts';
import { bytesOf, hasLargeReply, isWrite, sumOf } from './command-costs.ts';
import { WAITED_TOO_LONG, failureOf } from './failures.ts';
import type { NodeRequests } from './node-requests.ts';

/** Commands for one key that run with nothing in between. */
export type KeyCommands = { readonly key: Key; readonly commands: readonly Command[] };

/** The queues ask their node for these facts. */
export type KeyFacts = {
  hasFeature(feature: string): boolean;
  hasDefaultTtl(key: Key): boolean;
};

/** This is what the queues know of the sender of some commands. */
type Sender = Pick<Member, 'arrival'> & {
  /** Whether these are all its commands, so that refusing them leaves no write half done. */
  readonly isWhole: boolean;
  /** Takes a result for each command. After that, `start` has more to do. */
  readonly done: (results: readonly Result[]) => void;
};

type Entry = (Member & Sender) & {
  readonly weight: number;
  readonly reservedBytes: number;
};

type Queue = { readonly key: Key; readonly entries: Entry[] };

export type KeyQueuesLimits = {
  readonly inFlightMax: number;
  readonly valueBytesMax: number;
  readonly replica: { readonly recordBytesMax: number };
  readonly links: { readonly clientFrameBytesMax: number };
};

/** So many commands with small replies count as one request in flight. */
export const COMMANDS_PER_REQUEST = 8;

export class KeyQueues {
  readonly #requests: NodeRequests;
  readonly #limits: KeyQueuesLimits;
  readonly #flow: FlowControl;
  readonly #node: KeyFacts;
  /** The keys that have commands waiting or in flight. */
  readonly #queues = new Map<Key, Queue>();
  /** Those of them that have none in flight. */
  #ready: Queue[] = [];
  #weight = 0;
  /** The node has refused a command for overload, so writes of many keys are not whole anyway. */
  #isOverloaded = false;

  constructor(requests: NodeRequests, limits: KeyQueuesLimits, node: KeyFacts, flow: FlowControl) {
    this.#flow = flow;
    this.#requests = requests;
    this.#limits = limits;
    this.#node = node;
  }

  get isFull(): boolean {
    const { inFlightMax, links } = this.#limits;
    return (
      this.#queues.size >= inFlightMax ||
      this.#weight >= inFlightMax * COMMANDS_PER_REQUEST ||
      this.#flow.requestBytes >= 2 * links.clientFrameBytesMax
    );
  }

  /** Each value to come reserves the largest size. */
  add({ key, commands }: KeyCommands, { arrival, isWhole, done }: Sender): void {
    const { valueBytesMax, replica } = this.#limits;
    const largeReplies = sumOf(commands, (command) => Number(hasLargeReply(command)));
    const entry: Entry = {
      commands,
      done,
      arrival,
      isWhole,
      weight: commands.length + largeReplies * (COMMANDS_PER_REQUEST - 1),
      bytes: bytesOf(commands),
      largeReplies,
      sharing: 'any',
      reservedBytes: Math.min(largeReplies * valueBytesMax, replica.recordBytesMax + valueBytesMax),
    };
    this.#weight += entry.weight;
    this.#flow.requestBytes += entry.bytes;
    this.#flow.reservedBytes += entry.reservedBytes;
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
    this.#flow.inStage('route', () => ready.forEach((queue) => this.#send(queue)));
  }

  #send(queue: Queue): void {
    const { key, entries } = queue;
    if (this.#flow.isTooLate(entries[0]!.arrival)) this.#refuseWrites(entries);
    if (entries.length === 0) return void this.#queues.delete(key);
    const sent = entries.splice(0, this.#batchLengthOf(queue));
    const commands = sent.length === 1 ? sent[0]!.commands : sent.flatMap((each) => each.commands);
    const hear = (reply: OperationReply): void => {
      const results = reply.type === 'failed' ? failuresOf(commands, reply) : reply.results;
      if (reply.type === 'failed' && hasWaitedInVain(reply)) {
        this.#isOverloaded = true;
        this.#flow.waits.expire();
      }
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
    this.#requests.operate({ key, commands, abortsAtLimit }, sent[0]!.arrival, (reply) =>
      this.#flow.inStage('answer', () => hear(reply)),
    );
  }

  #refuseWrites(entries: Entry[]): void {
    for (const entry of entries.splice(0)) {
      const { isWhole, commands } = entry;
      if (!(isWhole || this.#isOverloaded) || !commands.some(isWrite)) entries.push(entry);
      else
        this.#answer(
          entry,
          commands.map(() => WAITED_TOO_LONG),
        );
    }
  }

  #answer({ done, weight, bytes, reservedBytes }: Entry, results: readonly Result[]): void {
    this.#weight -= weight;
    this.#flow.requestBytes -= bytes;
    this.#flow.reservedBytes -= reservedBytes;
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

/** `NodeRequests` passes on a refusal for overload only once the request's time is up. */
const hasWaitedInVain = ({ code, details }: FailedReply): boolean =>
  code === 'OVERLOADED' && marksOf(code, details).outcome === 'refused';

const failuresOf = (commands: readonly Command[], reply: FailedReply): Result[] =>
  commands.map((command) => failureOf(reply, isWrite(command) ? 'write' : 'read'));
