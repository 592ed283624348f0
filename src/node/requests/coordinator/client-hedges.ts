/**
 * Decides whether to accept a hedged request, which a client sends when another node is slow to
 * answer (RULES D8).
 */
import type { Metric } from '../../../ports/metric.ts';
import type { GetRequest, HandledRequest, PutRequest } from '../../../wire/client-messages.ts';
import type { FailedReply } from '../../../wire/peer-messages.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import type { Config } from '../../runtime/config/config.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import { counter } from '../../runtime/telemetry/metric-kinds.ts';
import { defaultsOf } from './prefix-defaults.ts';
import type { PrefixDefaults } from './prefix-defaults.ts';
import { failed } from './refusals.ts';
import type { RequestLoad } from './request-load.ts';
import type { Router } from './router.ts';
import type { WaitingLine } from './waiting-line.ts';

export type ClientHedgesDependencies = {
  readonly self: NodeId;
  readonly config: Config;
  readonly ring: RingView;
  readonly prefixDefaults: PrefixDefaults;
  readonly router: Router;
  readonly load: RequestLoad;
  readonly line: WaitingLine;
};

export class ClientHedges {
  readonly #dependencies: ClientHedgesDependencies;
  readonly #counts = { accepted: 0, refused: 0 };

  constructor(dependencies: ClientHedgesDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Returns a refusal if `request` is a hedge that this node rejects. The code is CANCELLED, since
   * OVERLOADED would slow the client down and trigger the node's alerts.
   */
  refusalOf(request: HandledRequest): FailedReply | undefined {
    if ((request.type !== 'get' && request.type !== 'put') || request.hedge === undefined) return;
    const reason = this.#objectionTo(request);
    this.#counts[reason === undefined ? 'accepted' : 'refused'] += 1;
    if (reason === undefined) return undefined;
    return failed('CANCELLED', `the hedged request was rejected because ${reason}`, {
      outcome: 'refused',
    });
  }

  metric(): Metric {
    return counter(
      'coterie_client_hedges_total',
      'Requests that clients sent to this node because another node was silent.',
      Object.entries(this.#counts).map(([outcome, value]) => ({ labels: { outcome }, value })),
    );
  }

  #objectionTo(request: GetRequest | PutRequest): string | undefined {
    const { self, config, ring, prefixDefaults, router, load, line } = this.#dependencies;
    const { type, key } = request;
    if (!router.hedges.isOn) return 'hedgesPercentMax is 0';
    const mustQueue = line.size > 0 || load.isBusy;
    if (mustQueue || (type === 'get' && load.blockingReads(key) > 0)) return 'this node is busy';
    if (type === 'put' && load.isHot(key)) return 'the key is hot';
    const owners = ring.ownersOf(key);
    if (!owners.includes(self)) return 'this node does not own the key';
    const usual = { r: config.defaultR, w: config.defaultW, ...defaultsOf(prefixDefaults, key) };
    const r = (type === 'get' ? request.r : undefined) ?? usual.r;
    const w = (type === 'put' ? request.w : undefined) ?? usual.w;
    // Unless R + W > N, a client reads its own writes only while it stays with one node.
    return r + w <= owners.length ? 'R + W is at most N' : undefined;
  }
}
