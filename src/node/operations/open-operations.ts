/**
 * The operations that this node has not answered yet: where each is, and when one that is held may
 * go on (RULES T1, T7, A17). Those of one key go on in the order in which they came.
 */
import { NO_ATTEMPTS } from '../../../actors/operation.ts';
import type { Attempts, OperationEvent, Route } from '../../../actors/operation.ts';
import { hexOf } from '../../core/base/ids.ts';
import type { Key, NodeId } from '../../core/base/ids.ts';
import { NumberMap } from '../../core/collections/number-map.ts';
import { isPlainSet } from '../../core/datatypes/stamped-set.ts';
import type { Stamp } from '../../core/datatypes/state.ts';
import type { OperationCommand } from '../../wire/operation-messages.ts';
import type { RequestId } from '../../wire/peer-messages.ts';
import type { NodeBasics } from '../capability/capability.ts';
import type { Nursery } from '../coordinator/nursery.ts';
import { failed } from '../coordinator/refusals.ts';
import type { PeerClocks } from '../peers/peer-clocks.ts';
import type { Peers } from '../peers/peers.ts';
import { applierOf } from './appliers.ts';
import type { AppliersDependencies } from './appliers.ts';
import { writeRefusal } from './operation-terms.ts';
import type { TermsDependencies } from './operation-terms.ts';

export type OpenOperationsDependencies = Pick<NodeBasics, 'self' | 'clock' | 'random'> &
  AppliersDependencies &
  TermsDependencies & {
    readonly clocks: Pick<PeerClocks, 'nowMs'>;
    readonly nursery: Nursery;
    readonly peers: Pick<Peers, 'isOverdue' | 'hasMet'>;
  };

/** One that comes from a `peer` is applied here or nowhere. */
export type Origin = 'client' | 'peer';

/** The open operations of one key. */
type OfKey = {
  count: number;
  held: number;
  /** Those that a node which will not answer may still begin. */
  lapsing: number;
  /** A stamped SET may be sent again, so no later operation goes out before its answer. */
  stamped: Open | undefined;
};

type Open = {
  readonly request: RequestId;
  readonly operation: OperationCommand;
  readonly origin: Origin;
  readonly ofKey: OfKey;
  attempts: Attempts;
  sending: Sending | undefined;
  wasSent: boolean;
};

type Sending = {
  /** Each sending has its own, so that a repeated answer to an earlier one finds nothing. */
  readonly number: RequestId;
  readonly open: Open;
  readonly node: NodeId;
  /** On the monotonic clock. */
  readonly lapsesAtMs: number;
  isLost: boolean;
};

type Wait = { readonly left: Set<Sending>; readonly done: () => void };

/** How often held operations are looked at, ms. */
const REVIEW_MS = 5;
/** For so long after a start, a peer without a link may only not have been greeted yet, ms. */
const GREETING_MS = 1000;

const NOBODY_LEFT = failed('GOING_AWAY', 'no node in reach takes the operation', {
  outcome: 'refused',
});

export class OpenOperations {
  readonly #dependencies: OpenOperationsDependencies;
  readonly #open = new NumberMap<Open>();
  readonly #keys = new Map<Key, OfKey>();
  readonly #sendings = new NumberMap<Sending>();
  readonly #held = new Set<Open>();
  readonly #waits = new Set<Wait>();
  readonly #isReviewDue = { soon: false, later: false };
  readonly #startedMs: number;
  #lastStamp: Stamp | undefined;

  constructor(dependencies: OpenOperationsDependencies) {
    this.#dependencies = dependencies;
    this.#startedMs = dependencies.clock.monotonicMs();
  }

  get heldCount(): number {
    return this.#held.size;
  }

  /** Returns where the operation goes at once, or undefined if it is to be held. */
  open(request: RequestId, operation: OperationCommand, origin: Origin): Route | undefined {
    const ofKey = this.#keys.get(operation.key) ?? {
      count: 0,
      held: 0,
      lapsing: 0,
      stamped: undefined,
    };
    if (ofKey.count++ === 0) this.#keys.set(operation.key, ofKey);
    const open = {
      request,
      operation,
      origin,
      ofKey,
      attempts: NO_ATTEMPTS,
      sending: undefined,
      wasSent: false,
    };
    this.#open.set(request, open);
    const route = origin === 'client' && ofKey.held > 0 ? 'wait' : this.#routeOf(open);
    return typeof route === 'string' ? undefined : route;
  }

  hold(request: RequestId, attempts: Attempts): void {
    const open = this.#open.get(request)!;
    open.attempts = attempts;
    open.ofKey.held += 1;
    this.#held.add(open);
    this.#reviewOnce(open.wasSent ? 'soon' : 'later');
    this.#endSending(open);
  }

  /** Notes that `node` may begin the operation within `withinMs`. Returns the number to send. */
  sending(request: RequestId, node: NodeId, withinMs: number): RequestId {
    const { clock, nursery } = this.#dependencies;
    const open = this.#open.get(request)!;
    const number = open.wasSent ? nursery.nextRequest() : request;
    open.wasSent = true;
    open.sending = {
      number,
      open,
      node,
      lapsesAtMs: clock.monotonicMs() + withinMs,
      isLost: false,
    };
    this.#sendings.set(number, open.sending);
    return number;
  }

  /** Passes on what `node` says of the sending with this number. */
  heard(node: NodeId, number: RequestId, event: OperationEvent): void {
    const sending = this.#sendings.get(number);
    if (sending?.node === node) this.#dependencies.nursery.deliver(sending.open.request, event);
  }

  /** Tells the operations at those nodes that no answer is to be expected. */
  giveUpOn(isLost: (node: NodeId) => boolean): void {
    if (this.#sendings.size === 0) return;
    const { clock, nursery } = this.#dependencies;
    for (const sending of this.#sendings.values()) {
      if (sending.isLost || !isLost(sending.node)) continue;
      sending.isLost = true;
      sending.open.ofKey.lapsing += 1;
      const lapseMs = Math.max(1, Math.ceil(sending.lapsesAtMs - clock.monotonicMs()));
      nursery.deliver(sending.open.request, { type: 'operation.lost', lapseMs });
    }
  }

  close(request: RequestId): void {
    const open = this.#open.get(request);
    if (open === undefined) return;
    const { ofKey } = open;
    this.#open.delete(request);
    if (--ofKey.count === 0) this.#keys.delete(open.operation.key);
    if (ofKey.stamped === open) ofKey.stamped = undefined;
    if (ofKey.held > 0) {
      if (this.#held.delete(open)) ofKey.held -= 1;
      this.#reviewOnce('soon');
    }
    this.#endSending(open);
  }

  /** Calls `done` once the operations of `key` that this node is applying have been answered. */
  afterRounds(key: Key, done: () => void): void {
    const { self } = this.#dependencies;
    this.#afterAnswers(({ node, open }) => node === self && open.operation.key === key, done);
  }

  /** Calls `done` once the operations that are at `peer`, or would go there now, have come back. */
  afterHandOver(peer: NodeId, done: () => void): void {
    const wouldGo = ({ operation, attempts }: Open): boolean =>
      applierOf(
        operation.key,
        attempts.passedOver.filter((node) => node !== peer),
        this.#dependencies,
      ) === peer;
    this.#afterAnswers(({ node, open }) => node === peer || wouldGo(open), done);
  }

  #afterAnswers(matches: (sending: Sending) => boolean, done: () => void): void {
    const left = this.#sendings.values().filter(matches);
    if (left.length === 0) done();
    else this.#waits.add({ left: new Set(left), done });
  }

  #endSending(open: Open): void {
    const { sending } = open;
    if (sending === undefined) return;
    open.sending = undefined;
    this.#sendings.delete(sending.number);
    if (sending.isLost) open.ofKey.lapsing -= 1;
    for (const wait of this.#waits) {
      if (!wait.left.delete(sending) || wait.left.size > 0) continue;
      this.#waits.delete(wait);
      wait.done();
    }
  }

  #routeOf(open: Open): Route | 'wait' | 'nowhere' {
    const { self, peers, phases } = this.#dependencies;
    const { operation, ofKey } = open;
    const { passedOver, lost, wasOvertaken } = open.attempts;
    if (ofKey.lapsing > 0) return 'wait';
    if (open.origin === 'peer') {
      return passedOver.length > 0 ? 'nowhere' : { node: self, stamp: undefined };
    }
    if ((ofKey.stamped ?? open) !== open || this.#isGreeting(operation.key)) return 'wait';
    const node = applierOf(operation.key, passedOver, this.#dependencies);
    if (node === undefined) return 'nowhere';
    if (phases.of(node) === 'resuming' || peers.isOverdue(node)) return 'wait';
    const knowsStamps = phases.isAnnouncedBy(node);
    if (lost !== undefined) return knowsStamps ? { node, stamp: lost.stamp } : 'nowhere';
    // The SETs of a busy key would overtake each other, and each would travel twice.
    const isAlone = ofKey.count === 1 && wasOvertaken === undefined;
    // A client that has stamped its SET repeats it itself.
    const needsStamp = node !== self && operation.stamp === undefined && isPlainSet(operation);
    const isStamped = needsStamp && knowsStamps && isAlone;
    ofKey.stamped = isStamped ? open : undefined;
    return { node, stamp: isStamped ? this.#nextStamp() : undefined };
  }

  /** Whether an owner that all others use may look down to this node, which has just started. */
  #isGreeting(key: Key): boolean {
    const { self, clock, peers, phases, ring } = this.#dependencies;
    if (phases.of(self) === 'ready' || clock.monotonicMs() > this.#startedMs + GREETING_MS)
      return false;
    return ring.ownersOf(key).some((owner) => owner !== self && !peers.hasMet(owner));
  }

  #nextStamp(): Stamp {
    const { clocks, random } = this.#dependencies;
    const time = Math.max(0, Math.floor(clocks.nowMs()));
    const count = time === this.#lastStamp?.time ? this.#lastStamp.count + 1 : 0;
    return (this.#lastStamp = { time, count, id: hexOf(random.bytes(8)) });
  }

  #reviewOnce(when: 'soon' | 'later'): void {
    if (this.#isReviewDue[when]) return;
    const { clock, nursery } = this.#dependencies;
    this.#isReviewDue[when] = true;
    const review = (): void => {
      this.#isReviewDue[when] = false;
      if (!nursery.isStopped) this.#review();
    };
    if (when === 'soon') clock.endOfTurn(review);
    else clock.setTimeout(review, REVIEW_MS);
  }

  #review(): void {
    const waiting = new Set<OfKey>();
    for (const open of [...this.#held].toSorted((a, b) => a.request - b.request)) {
      if (open.origin === 'client' && waiting.has(open.ofKey)) continue;
      const route = this.#routeOf(open);
      if (route === 'wait') waiting.add(open.ofKey);
      else this.#release(open, route);
    }
    if (this.#held.size > 0) this.#reviewOnce('later');
  }

  #release(open: Open, route: Route | 'nowhere'): void {
    const { request, operation, attempts, ofKey } = open;
    this.#held.delete(open);
    ofKey.held -= 1;
    // Too few nodes may be left in reach by now.
    const refusal =
      route === 'nowhere' ? attempts.refusal : writeRefusal(operation, this.#dependencies);
    this.#dependencies.nursery.deliver(
      request,
      route === 'nowhere' || refusal !== undefined
        ? { type: 'operation.refused', reply: refusal ?? NOBODY_LEFT }
        : { type: 'operation.routed', route },
    );
  }
}
