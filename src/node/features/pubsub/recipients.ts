/**
 * Lists the nodes that messages and announcements go to, and their health (RULES P2). Any node that
 * serves clients may have subscribers. The list therefore includes nodes that the failure detector
 * does not track: leaving nodes that own nothing, and removed nodes that may not know of their
 * removal yet.
 */
import type { NodeId } from '../../../core/base/ids.ts';
import { healthOf } from '../../../core/ring/suspicion.ts';
import type { Health } from '../../../core/ring/suspicion.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { ClusterMap } from '../../cluster/membership/cluster-map.ts';
import type { Peers } from '../../cluster/peers/peers.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import { SettlingClock } from './settling-clock.ts';

export type RecipientsDependencies = Pick<NodeBasics, 'self' | 'clock' | 'config' | 'state'> & {
  readonly map: Pick<ClusterMap, 'mayReturn' | 'isTooLate' | 'isBehind'>;
  readonly peers: Pick<Peers, 'hasMet' | 'isInReach' | 'signsOf' | 'probe'>;
  readonly ring: RingView;
};

export class Recipients {
  readonly settling: SettlingClock;
  readonly #dependencies: RecipientsDependencies;
  /** When this node was last seen starting or joining, by the settling clock. */
  #joiningAtMs = 0;

  constructor(dependencies: RecipientsDependencies) {
    this.#dependencies = dependencies;
    this.settling = new SettlingClock(dependencies);
  }

  /** Returns the other nodes in all sites, whatever their health. */
  all(): readonly NodeId[] {
    const { self, ring } = this.#dependencies;
    return [...new Set([...ring.nodes(), ...this.#departing()])].filter((node) => node !== self);
  }

  inSite(): readonly NodeId[] {
    return this.all().filter((node) => this.#dependencies.ring.otherSiteOf(node) === undefined);
  }

  /** If the failure detector has no verdict, as for a new member, the state of the link decides. */
  healthOf(node: NodeId): Health {
    const { config, map, peers, ring } = this.#dependencies;
    if (ring.isJudged(node)) return ring.healthOf(node);
    if (map.isTooLate(node) || ring.isSiteGoneOf(node)) return 'down';
    return healthOf(peers.signsOf([node])[0]!, [], config.suspicion, undefined);
  }

  isDown(node: NodeId): boolean {
    return this.healthOf(node) === 'down';
  }

  /**
   * Returns whether this node is new, and may not reach its whole site yet. It may still be dialling
   * a node, or have missed a join while it was down.
   */
  mayMissNodes(): boolean {
    const { config, map, peers, ring } = this.#dependencies;
    const waitMs = config.redialMaxMs + config.detectorTickMs;
    if (this.settling.nowMs() - this.#joiningAtMs >= waitMs) return false;
    return (
      map.isBehind || this.inSite().some((node) => !peers.hasMet(node) && !ring.isRemoved(node))
    );
  }

  /** Call on each tick of the failure detector. */
  review(): void {
    const nowMs = this.settling.nowMs();
    if (this.#dependencies.state() === 'joining') this.#joiningAtMs = nowMs;
  }

  /** Pings departing nodes, since a frozen node is noticed only when it fails to answer. */
  probeDeparting(): void {
    const { peers, ring } = this.#dependencies;
    for (const node of this.#departing()) if (!ring.isJudged(node)) peers.probe(node);
  }

  #departing(): readonly NodeId[] {
    const { map, peers, ring } = this.#dependencies;
    return [...ring.leavers(), ...map.mayReturn().filter((node) => peers.isInReach(node))];
  }
}
