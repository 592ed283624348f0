/**
 * Enables cluster features, and tells requests whether they may use one (RULES B6).
 *
 *   supported here ──every node announces it──▶ event issued ──event on this disk──▶ enabled
 */
import { CoterieError } from '../../core/base/errors.ts';
import { behindOn, enabledIn, pendingText, unsupported } from '../../core/ring/features.ts';
import type { Behind, FeatureSupport } from '../../core/ring/features.ts';
import type { NodeId } from '../../core/base/ids.ts';
import type { MembershipEvent } from '../../core/ring/members.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { Trace } from '../../ports/trace.ts';
import type { FeaturesReport } from '../telemetry/status.ts';
import type { AnnouncedFeatures } from './announced-features.ts';
import type { ClusterMap } from './cluster-map.ts';

export type ClusterFeaturesDependencies = {
  readonly self: NodeId;
  readonly support: FeatureSupport;
  readonly announced: AnnouncedFeatures;
  readonly clock: Clock;
  readonly trace: Trace;
  readonly map: Pick<ClusterMap, 'book' | 'ring' | 'mayReturn' | 'nextEvent' | 'isIssuing'>;
  readonly linked: () => readonly NodeId[];
  /** Closes the link to a node that lacks an enabled feature, and tells it `reason`. */
  readonly disconnect: (node: NodeId, reason: string) => void;
  readonly issue: (event: MembershipEvent) => void;
  readonly failed: (reason: string) => void;
};

/** Called once: without an argument if the feature may be used, otherwise with the refusal. */
export type FeatureCallback = (refusal?: CoterieError) => void;

type Waiter = { readonly feature: string; readonly done: FeatureCallback; readonly timer: Timer };

/** A request waits this share of its time, so that the refusal reaches its client in time. */
const WAIT_SHARE = 0.9;

export class ClusterFeatures {
  readonly #dependencies: ClusterFeaturesDependencies;
  readonly #waiters = new Set<Waiter>();
  #enabled: readonly string[];
  /** Gossip rounds in a row in which some feature could have been enabled. */
  #readyRounds = 0;

  constructor(dependencies: ClusterFeaturesDependencies) {
    this.#dependencies = dependencies;
    this.#enabled = enabledIn(dependencies.map.book.history);
  }

  /** The features whose enabling event is on this node's disk. */
  get enabled(): readonly string[] {
    return this.#enabled;
  }

  report(): FeaturesReport {
    const pending = this.#pending().map((feature) => ({ feature, behind: this.#behind(feature) }));
    return { enabled: this.#enabled, pending };
  }

  /** Why `node` cannot be in this cluster, if it last announced too few features. */
  refusalOf(node: NodeId): string | undefined {
    const announced = this.#dependencies.announced.of(node);
    if (announced === undefined) return undefined;
    const [lacking] = unsupported(this.#enabled, announced.features);
    return (
      lacking && `this cluster has enabled the feature ${lacking}, which needs a newer release`
    );
  }

  /**
   * Calls `done` once `feature` is enabled. It is refused at once if a node lacks it or holds it
   * back, and within `timeoutMs` if some node stays unreachable.
   */
  whenEnabled(feature: string, timeoutMs: number, done: FeatureCallback): void {
    if (this.#enabled.includes(feature)) return done();
    if (!this.#mayFollow(feature)) return done(this.#refusal(feature));
    const timer = this.#dependencies.clock.setTimeout(() => {
      this.#waiters.delete(waiter);
      done(this.#refusal(feature));
    }, timeoutMs * WAIT_SHARE);
    const waiter: Waiter = { feature, done, timer };
    this.#waiters.add(waiter);
  }

  /** Enables the features that every node supports, including those that are held back. */
  enableHeld(): void {
    this.#issue(this.#pendingWith((behind) => behind.why === 'held'));
  }

  /** Call after each gossip round. */
  round(): void {
    const isReady = this.#pendingWith(() => false).length > 0;
    this.#readyRounds = isReady ? this.#readyRounds + 1 : 0;
    this.update();
  }

  /** Call when the history or the links have changed. */
  update(): void {
    const { self, map, clock } = this.#dependencies;
    this.#adopt(enabledIn(map.book.history));
    // Each member waits one round longer than the one before it, so that one event is the rule.
    const rank = map.ring.inForce.members.findIndex(({ id }) => id === self);
    if (rank >= 0 && this.#readyRounds >= rank) this.#issue(this.#pendingWith(() => false));
    for (const waiter of this.#waiters) {
      const isEnabled = this.#enabled.includes(waiter.feature);
      if (!isEnabled && this.#mayFollow(waiter.feature)) continue;
      this.#waiters.delete(waiter);
      clock.clearTimeout(waiter.timer);
      waiter.done(isEnabled ? undefined : this.#refusal(waiter.feature));
    }
  }

  /** Refuses the requests that still wait. */
  close(): void {
    for (const { feature, done, timer } of this.#waiters) {
      this.#dependencies.clock.clearTimeout(timer);
      done(new CoterieError('GOING_AWAY', `the node stopped before ${feature} was enabled`));
    }
    this.#waiters.clear();
  }

  #adopt(enabled: readonly string[]): void {
    const { support, trace, linked, disconnect, failed } = this.#dependencies;
    const added = unsupported(enabled, this.#enabled);
    if (added.length === 0) return;
    // The event can reach a node that was linked when others enabled a feature without it.
    const unknown = unsupported(added, support.features);
    if (unknown.length > 0) {
      return failed(`the cluster has enabled ${unknown.join(', ')}: start a newer release here`);
    }
    this.#enabled = enabled;
    trace.log('info', 'cluster.enabled', { features: added.join(',') });
    for (const node of linked()) {
      const refusal = this.refusalOf(node);
      if (refusal !== undefined) disconnect(node, refusal);
    }
  }

  #issue(features: readonly string[]): void {
    const { map, issue } = this.#dependencies;
    if (features.length === 0 || map.isIssuing('enable')) return;
    issue(map.nextEvent({ type: 'enable', features }));
  }

  #pending(): readonly string[] {
    return unsupported(this.#dependencies.support.features, this.#enabled);
  }

  /** The pending features for which `isExcused` holds of every node that is behind. */
  #pendingWith(isExcused: (behind: Behind) => boolean): readonly string[] {
    if (this.#dependencies.map.book.history.length === 0) return [];
    return this.#pending().filter((feature) => this.#behind(feature).every(isExcused));
  }

  /** Whether `feature` can be enabled without an operator. */
  #mayFollow(feature: string): boolean {
    return (
      this.#dependencies.map.isIssuing('enable') ||
      this.#behind(feature).every(({ why }) => why === 'unreachable')
    );
  }

  #behind(feature: string): readonly Behind[] {
    const { self, support, announced, map, linked } = this.#dependencies;
    const removed = map.mayReturn();
    const members = map.ring.inForce.members.map(({ id }) => id);
    const nodes = new Set([self, ...members, ...map.ring.leavers(), ...removed]);
    // A member that is down may come back with an older release, so it counts only while linked.
    const counted = new Set([...linked(), ...removed]);
    return behindOn(feature, [...nodes].sort(), (node) => {
      if (node === self) return support;
      return counted.has(node) ? announced.of(node) : undefined;
    });
  }

  #refusal(feature: string): CoterieError {
    const behind = this.#behind(feature);
    const details = { feature, behind: behind.map(({ node }) => node), retryable: false };
    return new CoterieError('NOT_READY', pendingText(feature, behind), details);
  }
}
