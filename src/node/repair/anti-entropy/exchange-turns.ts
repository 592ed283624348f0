/**
 * Chooses the peer that anti-entropy compares with next, and the rest before that (paper § 4.7).
 * Every peer has its turn; some are asked before it, the longest unasked first:
 *
 *   an operator or a recovery wants it       at once, three times in a row at most
 *   a refill needs it                        at once, every other time
 *   differences wait for a second look       soon, every other time
 *   nothing special                          in turn, in an order drawn each round
 *
 * A peer that had nothing to give is not hurried back to for a while.
 */
import type { NodeId, PartitionId } from '../../../core/base/ids.ts';
import type { Random } from '../../../ports/random.ts';
import type { DeskParts } from '../../requests/background/desk-parts.ts';
import type { Rebuild } from '../streaming/rebuild.ts';
import type { ExchangeLog } from './exchange-log.ts';

type ExchangeTurnsParts = Pick<DeskParts, 'self' | 'ring' | 'clock' | 'config'> & {
  readonly rebuild: Pick<Rebuild, 'wants' | 'sparesExchanges'>;
  readonly random: Random;
};

/** One peer may fall and recover all the time, and the others are to have their turns. */
const WANTED_IN_A_ROW = 3;

export class ExchangeTurns {
  readonly #parts: ExchangeTurnsParts;
  readonly #log: ExchangeLog;
  readonly #wanted = new Set<NodeId>();
  /** Until when each peer is not to be asked out of turn, by the monotonic clock. */
  readonly #passedOver = new Map<NodeId, number>();
  #round: NodeId[] = [];
  /** Exchanges since the last one that came in turn. */
  #outOfTurn = 0;

  constructor(parts: ExchangeTurnsParts, log: ExchangeLog) {
    this.#parts = parts;
    this.#log = log;
  }

  /** Compare with these soon. */
  want(peers: readonly NodeId[]): void {
    for (const peer of peers) {
      this.#wanted.add(peer);
      this.#passedOver.delete(peer);
    }
  }

  /** Leaves this peer to its turn for a while, since it has nothing to give now. */
  passOver(peer: NodeId): void {
    const { begunAtMs } = this.#log.of(peer);
    this.#passedOver.set(peer, begunAtMs + this.#parts.config.lookAgainMs);
  }

  restMs(): number {
    const { config, random } = this.#parts;
    const peers = this.coOwners();
    if (peers.some((peer) => this.#isUrgent(peer) && !this.#isPassedOver(peer))) return 0;
    const soon = peers.some((peer) => this.#isUrgent(peer) || this.#hasLooks(peer));
    return soon ? config.lookAgainMs : config.exchangeIntervalMs * (0.5 + random.fraction());
  }

  /** The peer of the next exchange; undefined if there is nobody. */
  next(): NodeId | undefined {
    const { random } = this.#parts;
    const peers = this.coOwners();
    this.#round = this.#round.filter((peer) => peers.includes(peer));
    if (this.#round.length === 0) this.#round = shuffled(peers, random);
    const isWanted = peers.some((peer) => this.#wanted.has(peer));
    const isDue = this.#outOfTurn >= (isWanted ? WANTED_IN_A_ROW : 1);
    // Refills may make no progress, and under steady writes there is always something to look at.
    const reason = isDue ? undefined : this.#mostPressing(peers);
    const chosen = reason ?? this.#round.pop();
    if (chosen === undefined) return undefined;
    this.#outOfTurn = reason === undefined ? 0 : this.#outOfTurn + 1;
    this.#round = this.#round.filter((other) => other !== chosen);
    this.#wanted.delete(chosen);
    return chosen;
  }

  /** Co-owners within reach, also suspect ones: a node that is only far away is always suspect. */
  coOwners(): readonly NodeId[] {
    const { ring } = this.#parts;
    return this.allCoOwners().filter((peer) => ring.healthOf(peer) !== 'down');
  }

  /** All other nodes that hold a partition together with this one; `only`: this partition. */
  allCoOwners(only?: PartitionId): readonly NodeId[] {
    const { ring, self } = this.#parts;
    if (only === undefined) return ring.coOwners();
    return ring.isHolder(only) ? ring.holdersOf(only).filter((peer) => peer !== self) : [];
  }

  #mostPressing(peers: readonly NodeId[]): NodeId | undefined {
    const refills = peers.filter((peer) => this.#isUrgent(peer) && !this.#isPassedOver(peer));
    const looks = peers.filter((peer) => this.#hasLooks(peer));
    return this.#longestUnasked(refills) ?? this.#longestUnasked(looks);
  }

  #isUrgent(peer: NodeId): boolean {
    const { rebuild } = this.#parts;
    return this.#wanted.has(peer) || (!rebuild.sparesExchanges && rebuild.wants(peer));
  }

  #hasLooks(peer: NodeId): boolean {
    return this.#log.of(peer).looks.size > 0;
  }

  #isPassedOver(peer: NodeId): boolean {
    return (this.#passedOver.get(peer) ?? -Infinity) > this.#parts.clock.monotonicMs();
  }

  #longestUnasked(peers: readonly NodeId[]): NodeId | undefined {
    const begun = (peer: NodeId): number => this.#log.of(peer).begunAtMs;
    return peers.reduce<NodeId | undefined>(
      (found, peer) => (found === undefined || begun(peer) < begun(found) ? peer : found),
      undefined,
    );
  }
}

const shuffled = <T>(list: readonly T[], random: Random): T[] => {
  const result = [...list];
  for (let i = result.length - 1; i > 0; i--) {
    const j = random.integer(i + 1);
    [result[i], result[j]] = [result[j]!, result[i]!];
  }
  return result;
};
