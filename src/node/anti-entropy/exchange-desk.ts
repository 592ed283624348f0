/**
 * The ports of the two anti-entropy actors (paper § 4.7): chooses a peer, asks it about its Merkle
 * trees, and repairs what differs.
 *
 *   exchange-turns.ts: with whom, and when     exchange-walk.ts: what is asked and answered
 *   exchange-looks.ts: which differences count exchange-repairs.ts: how they are mended
 *   exchange-log.ts: what is remembered        repair-run.ts: what operators asked for
 *
 * An exchange may also take a snapshot for a node that is being filled. Whether it does, and
 * whether the snapshot counts, is decided in ../streaming.
 */
import type { AntiEntropyEvent, AntiEntropyPorts } from '../../../actors/anti-entropy.ts';
import type { ExchangeEvent, ExchangePorts } from '../../../actors/exchange.ts';
import { NOTHING_CARRIED, travelMs } from '../../core/load/admission.ts';
import { stepDone } from '../../core/merkle/exchange.ts';
import type { NodeId, PartitionId } from '../../core/base/ids.ts';
import type { Random } from '../../ports/random.ts';
import type { Handoff, TreeAnswer, TreeQuestion } from '../../wire/peer-messages.ts';
import { ExchangeLog } from './exchange-log.ts';
import type { ExchangeReport } from '../telemetry/status.ts';
import { keepAllLooks, keepOtherLooks, stableDifferences } from './exchange-looks.ts';
import { ExchangeRepairs } from './exchange-repairs.ts';
import { ExchangeTurns } from './exchange-turns.ts';
import {
  compareRecords,
  forgetComplete,
  goDown,
  isLeftToStreams,
  layOut,
  questionOf,
} from './exchange-walk.ts';
import type { Exchange, Numberless, WalkParts } from './exchange-walk.ts';
import { RepairRun } from './repair-run.ts';
import type { ExchangeEnd, RepairProgress, RepairState } from './repair-run.ts';
import {
  answerTreeQuestion,
  commonRoots,
  decodeRoots,
  digestOfRoots,
  makesSense,
} from './tree-answers.ts';
import { SPAN_WORK, compareSpan, spanQuestion } from './large-leaves.ts';

export type ExchangeDeskParts = WalkParts & {
  readonly random: Random;
  readonly send: (to: NodeId, message: TreeQuestion | Handoff) => void;
  readonly tell: (event: AntiEntropyEvent) => void;
  readonly tellExchange: (event: ExchangeEvent) => void;
};

export type ExchangeProgress = {
  readonly peer: NodeId;
  /** Partitions whose roots differed, and those of them not settled yet. */
  readonly differing: number;
  readonly left: number;
};

export class ExchangeDesk implements AntiEntropyPorts, ExchangePorts {
  readonly #parts: ExchangeDeskParts;
  readonly #log: ExchangeLog;
  readonly #turns: ExchangeTurns;
  readonly #repairs: ExchangeRepairs;
  #exchange: Exchange | undefined;
  /** The newest repair that an operator asked for (`coterie repair`). */
  #run: RepairRun | undefined;
  #runs = 0;

  constructor(parts: ExchangeDeskParts) {
    this.#parts = parts;
    this.#log = new ExchangeLog(parts.clock);
    this.#turns = new ExchangeTurns(parts, this.#log);
    this.#repairs = new ExchangeRepairs(
      {
        ...parts,
        ask: (exchange, message) => this.#ask(exchange, message),
        isUnderWay: (exchange) => this.#exchange === exchange,
      },
      this.#log,
    );
  }

  /** Compare with these peers soon. */
  want(peers: readonly NodeId[]): void {
    this.#turns.want(peers);
    this.#parts.tell({ type: 'exchange.wanted' });
  }

  /**
   * Compares one partition, or all, with every co-owner that was not found equal within `sinceMs`.
   * While the same repair is under way this does nothing.
   */
  repair(partition: PartitionId | undefined, sinceMs: number | undefined): void {
    // A co-owner that the last repair still waits for may be gone.
    if (this.repairProgress()?.state === 'running' && this.#run?.partition === partition) return;
    const { clock, config } = this.#parts;
    const reachable = this.#turns.coOwners();
    const nowMs = clock.monotonicMs();
    const stateOf = (peer: NodeId): RepairState => {
      const equalAtMs = this.#log.of(peer).equalAtMs ?? -Infinity;
      if (sinceMs !== undefined && equalAtMs >= nowMs - sinceMs) return 'equal';
      return reachable.includes(peer) ? 'waiting' : 'unreachable';
    };
    const peers = this.#turns.allCoOwners(partition);
    const states = new Map(peers.map((peer) => [peer, stateOf(peer)]));
    this.#run = new RepairRun(++this.#runs, partition, states, config.lookAgainMs);
    this.want(peers.filter((peer) => states.get(peer) === 'waiting'));
  }

  /** The progress of the newest repair. */
  repairProgress(): RepairProgress | undefined {
    this.#run?.reachable(this.#turns.coOwners());
    return this.#run?.progress();
  }

  /** Leaves out former co-owners, with whom there will be no more exchanges. */
  reports(): readonly ExchangeReport[] {
    const peers = this.#turns.allCoOwners();
    return this.#log.reports().filter(({ peer }) => peers.includes(peer));
  }

  /** How far the exchange under way has come. */
  get underWay(): ExchangeProgress | undefined {
    const exchange = this.#exchange;
    if (exchange === undefined) return undefined;
    const left = exchange.walk.filter(({ type }) => type === 'settled').length;
    return { peer: exchange.peer, differing: exchange.differing, left };
  }

  restMs(): number {
    return this.#turns.restMs();
  }

  choosePeer(): void {
    const { tell, clock } = this.#parts;
    const peer = this.#turns.next();
    if (peer === undefined) return tell({ type: 'peer.none' });
    const tally = this.#log.of(peer);
    tally.begunAtMs = clock.monotonicMs();
    this.#exchange = {
      peer,
      run: this.#run?.concerns(peer) === true ? this.#run : undefined,
      begunAtMs: tally.begunAtMs,
      moved: { pulled: tally.pulled, pushed: tally.pushed },
      awaited: 0,
      snapshot: undefined,
      theirRoots: new Map(),
      differing: 0,
      leftToPeer: 0,
      leftOut: 0,
      isPartial: false,
      walk: [],
      carried: NOTHING_CARRIED,
      looksBefore: new Map(),
    };
    tell({ type: 'peer.chosen' });
  }

  askRoots(): void {
    const exchange = this.#exchange;
    if (exchange === undefined) return;
    const { rebuild, digest } = this.#parts;
    const tally = this.#log.of(exchange.peer);
    tally.exchanges += 1;
    exchange.looksBefore = tally.looks;
    tally.looks = new Map();
    if (rebuild.wants(exchange.peer)) {
      exchange.snapshot = rebuild.beginSnapshot(exchange.peer);
      this.#ask(exchange, { type: 'roots.ask' });
      return;
    }
    const roots = commonRoots(this.#parts, exchange.peer);
    this.#ask(exchange, { type: 'roots.ask', digest: digestOfRoots(digest, roots) });
  }

  takeStep(): void {
    const exchange = this.#exchange;
    if (exchange === undefined) return;
    for (;;) {
      const step = exchange.walk.at(-1);
      if (step === undefined) return this.#parts.tellExchange({ type: 'steps.done' });
      if (isLeftToStreams(this.#parts, exchange, step.partition)) {
        // Streams were enabled, or this node learned of it, after the walk was laid out.
        exchange.walk = exchange.walk.filter(({ partition }) => partition !== step.partition);
        exchange.leftToPeer += 1;
      } else if (step.type === 'settled') {
        exchange.snapshot?.received([step.partition]);
        exchange.walk = stepDone(exchange.walk);
      } else if (step.type === 'repair') {
        const tally = this.#log.of(exchange.peer);
        const stable = stableDifferences(this.#parts, exchange, step, tally);
        exchange.walk = stepDone(exchange.walk);
        if (stable.length > 0) {
          return this.#repairs.begin(exchange, { ...step, differences: stable });
        }
      } else if (step.type === 'span') {
        // There may be thousands, so they are paced and timed as repairs are.
        this.#parts.admission.begin('anti-entropy');
        exchange.carried = SPAN_WORK;
        this.#ask(exchange, spanQuestion(this.#parts, step));
        return this.#parts.tellExchange({ type: 'step.repairs' });
      } else {
        this.#ask(exchange, questionOf(step));
        return this.#parts.tellExchange({ type: 'step.asked' });
      }
    }
  }

  finish(): void {
    const exchange = this.#exchange;
    if (exchange === undefined) return;
    const { clock } = this.#parts;
    const tally = this.#log.of(exchange.peer);
    const pending = tally.looks.size + exchange.leftToPeer;
    if (pending === 0 && !exchange.isPartial && exchange.run?.partition === undefined)
      tally.equalAtMs = clock.monotonicMs();
    keepOtherLooks(exchange, tally);
    // Its ring may not show us as co-owners yet: try others first.
    if (this.#parts.rebuild.wants(exchange.peer)) this.#turns.passOver(exchange.peer);
    this.#end(exchange, exchange.isPartial ? 'abandoned' : 'finished', pending);
  }

  abandon(): void {
    const exchange = this.#exchange;
    if (exchange === undefined) return;
    const { peer } = exchange;
    const tally = this.#log.of(peer);
    tally.abandoned += 1;
    keepAllLooks(exchange, tally);
    this.#turns.passOver(peer);
    this.#end(exchange, 'abandoned', tally.looks.size);
  }

  /** For a snapshot the peer first makes durable all that it holds. */
  rootsTimeoutMs(): number {
    const { rebuild, config } = this.#parts;
    const peer = this.#exchange?.peer;
    return peer !== undefined && rebuild.wants(peer)
      ? config.exchangeRepairTimeoutMs
      : config.exchangeAnswerTimeoutMs;
  }

  /** Nobody knows beforehand how large the peer's records are. */
  repairTimeoutMs(): number {
    const { exchangeRepairTimeoutMs, hintBatchBytesMax } = this.#parts.config;
    return exchangeRepairTimeoutMs + travelMs(hintBatchBytesMax);
  }

  paceMs(): number {
    const { admission, config } = this.#parts;
    const carried = this.#exchange?.carried ?? NOTHING_CARRIED;
    return Math.max(config.repairPaceMs, admission.grant('anti-entropy', carried));
  }

  backoffMs(): number {
    return this.#parts.config.lookAgainMs;
  }

  /** Answers a peer, perhaps later; false if its question makes no sense. */
  asked(from: NodeId, question: TreeQuestion, reply: (answer: TreeAnswer) => void): boolean {
    const isSound = makesSense(this.#parts, question);
    if (isSound) answerTreeQuestion(this.#parts, from, question, reply);
    return isSound;
  }

  /** Takes the answer to the question under way and ignores all others. Throws on nonsense. */
  answered(from: NodeId, answer: TreeAnswer): void {
    const exchange = this.#exchange;
    if (exchange?.peer !== from || exchange.awaited !== answer.request) return;
    // First, since telling the actor may ask the next question at once.
    exchange.awaited = 0;
    if (answer.type === 'roots') {
      const roots = answer.roots === undefined ? [] : decodeRoots(answer.roots);
      exchange.snapshot?.offered(roots, answer.views);
      layOut(this.#parts, exchange, roots);
      this.#parts.tellExchange({ type: 'roots.heard' });
    } else if (answer.type === 'hashes') {
      goDown(this.#parts, exchange, answer);
      this.#parts.tellExchange({ type: 'answer.heard' });
    } else if (answer.type === 'records') {
      compareRecords(this.#parts, exchange, answer);
      this.#parts.tellExchange({ type: 'answer.heard' });
    } else if (answer.type === 'span') {
      if (!answer.complete) forgetComplete(exchange, exchange.walk.at(-1)!.partition);
      compareSpan(this.#parts, exchange, answer);
      this.#parts.tellExchange({ type: 'repair.done' });
    } else this.#repairs.fetched(exchange, answer);
  }

  /** The peer has made a batch of records durable. */
  delivered(from: NodeId, batch: number): void {
    const exchange = this.#exchange;
    if (exchange?.peer !== from || exchange.awaited !== batch) return;
    exchange.awaited = 0;
    this.#parts.tellExchange({ type: 'repair.done' });
  }

  /** Tells the exchange that the link to `peer` broke. Also while it rests: its next question would be lost. */
  lost(peer: NodeId): void {
    if (this.#exchange?.peer === peer) this.#parts.tellExchange({ type: 'peer.lost' });
  }

  #end(
    { run, peer, begunAtMs, moved, leftOut }: Exchange,
    how: ExchangeEnd['how'],
    pending: number,
  ): void {
    this.#exchange = undefined;
    const { pulled, pushed } = this.#log.of(peer);
    const next = run?.ended(peer, {
      how,
      pending,
      leftOut,
      begunAtMs,
      endedAtMs: this.#parts.clock.monotonicMs(),
      pulled: pulled - moved.pulled,
      pushed: pushed - moved.pushed,
    });
    if (next === 'again') this.#turns.want([peer]);
  }

  #ask(exchange: Exchange, message: Numberless): void {
    const { nextNumber, send } = this.#parts;
    const number = nextNumber();
    exchange.awaited = number;
    if (message.type === 'deliver') send(exchange.peer, { batch: number, ...message });
    else send(exchange.peer, { request: number, ...message });
  }
}
