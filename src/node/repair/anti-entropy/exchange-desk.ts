/**
 * The ports of routine anti-entropy (paper § 4.7): chooses a peer, compares all partitions with it,
 * and repairs in both directions what a second look finds unchanged.
 *
 *   exchange-turns.ts: with whom, and when     exchange-walk.ts: what is asked and answered
 *   exchange-looks.ts: which differences count exchange-repairs.ts: how they are mended
 *   exchange-log.ts: what is remembered        repair-run.ts: what operators asked for
 *
 * An exchange may also take a snapshot for a node that is being filled. Whether it does, and
 * whether the snapshot counts, is decided in ../streaming.
 */
import type { AntiEntropyEvent, RoutinePorts } from '../../../../actors/anti-entropy.ts';
import type { Difference } from '../../../core/merkle/exchange.ts';
import type { NodeId, PartitionId } from '../../../core/base/ids.ts';
import type { Random } from '../../../ports/random.ts';
import type { CatchUp } from './catch-up.ts';
import type { ExchangeLog } from './exchange-log.ts';
import type { ExchangeReport } from '../../runtime/telemetry/status.ts';
import { keepAllLooks, keepOtherLooks, stableDifferences } from './exchange-looks.ts';
import { ExchangeTurns } from './exchange-turns.ts';
import { layOut, newExchange } from './exchange-walk.ts';
import type { Exchange, RepairStep } from './exchange-walk.ts';
import { Exchanger } from './exchanger.ts';
import type { ExchangerParts, RootsAnswer } from './exchanger.ts';
import { RepairRun } from './repair-run.ts';
import type { ExchangeEnd, RepairProgress, RepairState } from './repair-run.ts';
import { commonRoots, decodeRoots, digestOfRoots } from './tree-answers.ts';

export type ExchangeDeskParts = ExchangerParts & {
  readonly catchUp: Pick<CatchUp, 'demands' | 'partitionsToCompare'>;
  readonly random: Random;
  readonly tell: (event: AntiEntropyEvent) => void;
};

export type ExchangeProgress = {
  readonly peer: NodeId;
  /** Partitions whose roots differed, and those of them not settled yet. */
  readonly differing: number;
  readonly left: number;
};

export class ExchangeDesk extends Exchanger implements RoutinePorts {
  readonly #parts: ExchangeDeskParts;
  readonly #log: ExchangeLog;
  readonly #turns: ExchangeTurns;
  /** The newest repair that an operator asked for (`coterie repair`). */
  #run: RepairRun | undefined;
  #runs = 0;

  constructor(parts: ExchangeDeskParts) {
    super(parts);
    this.#parts = parts;
    this.#log = parts.log;
    this.#turns = new ExchangeTurns(parts, this.#log);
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

  restMs(): number {
    return this.#turns.restMs();
  }

  choosePeer(): void {
    const peer = this.#turns.next();
    this.#parts.tell(peer === undefined ? { type: 'peer.none' } : { type: 'peer.chosen', peer });
  }

  begin(peer: NodeId): void {
    const tally = this.#log.of(peer);
    tally.begunAtMs = this.#parts.clock.monotonicMs();
    const run = this.#run?.concerns(peer) === true ? this.#run : undefined;
    this.exchange = { ...newExchange(peer, tally.begunAtMs), run };
  }

  askRoots(): void {
    const exchange = this.exchange;
    if (exchange === undefined) return;
    const { rebuild, digest } = this.#parts;
    const tally = this.#log.of(exchange.peer);
    tally.exchanges += 1;
    exchange.looksBefore = tally.looks;
    tally.looks = new Map();
    if (rebuild.wants(exchange.peer)) {
      exchange.snapshot = rebuild.beginSnapshot(exchange.peer);
      this.ask(exchange, { type: 'roots.ask' });
      return;
    }
    const roots = commonRoots(this.#parts, exchange.peer);
    this.ask(exchange, { type: 'roots.ask', digest: digestOfRoots(digest, roots) });
  }

  finish(): void {
    const exchange = this.exchange;
    if (exchange === undefined) return;
    const { clock } = this.#parts;
    const tally = this.#log.of(exchange.peer);
    const pending = tally.looks.size + exchange.leftToPeer;
    if (pending === 0 && !exchange.isPartial && exchange.run?.partition === undefined)
      tally.equalAtMs = clock.monotonicMs();
    if (exchange.leftOut === 0) tally.hasOverflowed = false;
    keepOtherLooks(exchange, tally);
    // Its ring may not show us as co-owners yet: try others first.
    if (this.#parts.rebuild.wants(exchange.peer)) this.#turns.passOver(exchange.peer);
    this.#end(exchange, exchange.isPartial ? 'abandoned' : 'finished', pending);
  }

  abandon(): void {
    const exchange = this.exchange;
    if (exchange === undefined) return;
    const { peer } = exchange;
    const tally = this.#log.of(peer);
    tally.abandoned += 1;
    keepAllLooks(exchange, tally);
    this.#turns.passOver(peer);
    this.#end(exchange, 'abandoned', tally.looks.size);
  }

  /** For a snapshot the peer first makes durable all that it holds. */
  override rootsTimeoutMs(): number {
    const { rebuild, config } = this.#parts;
    const peer = this.exchange?.peer;
    return peer !== undefined && rebuild.wants(peer)
      ? config.exchangeRepairTimeoutMs
      : config.exchangeAnswerTimeoutMs;
  }

  protected layOut(exchange: Exchange, answer: RootsAnswer): number {
    const roots = answer.roots === undefined ? [] : decodeRoots(answer.roots);
    exchange.snapshot?.offered(roots, answer.views);
    const open = this.#parts.catchUp.partitionsToCompare(exchange.peer);
    layOut(this.#parts, exchange, roots, new Set(open));
    return exchange.theirRoots.size - exchange.differing;
  }

  /**
   * More differences than there is room to remember show that one side is far behind (C11). That is
   * concluded once while they last, since a peer whose disk is full will go on differing.
   */
  protected toRepair(exchange: Exchange, step: RepairStep): readonly Difference[] {
    const { catchUp, rebuild } = this.#parts;
    const tally = this.#log.of(exchange.peer);
    const { leftOut } = exchange;
    const stable = stableDifferences(this.#parts, exchange, step, tally);
    if (exchange.leftOut === leftOut || tally.hasOverflowed || !rebuild.usesStreams) return stable;
    tally.hasOverflowed = true;
    exchange.walk = [];
    catchUp.demands.parted(exchange.peer);
    return stable;
  }

  protected walked({ snapshot }: Exchange, partition: PartitionId): void {
    snapshot?.received([partition]);
  }

  #end(exchange: Exchange, how: ExchangeEnd['how'], pending: number): void {
    const { run, peer, begunAtMs, leftOut, pulled, pushed } = exchange;
    this.exchange = undefined;
    const endedAtMs = this.#parts.clock.monotonicMs();
    const next = run?.ended(peer, { how, pending, leftOut, begunAtMs, endedAtMs, pulled, pushed });
    if (next === 'again') this.#turns.want([peer]);
    else if (leftOut > 0 && run?.concerns(peer) === true) {
      this.#turns.want([peer]);
      this.#turns.passOver(peer);
    }
  }
}
