/** What operators are told of the replication between this node and each other site. */
import type { Metric } from '../../../ports/metric.ts';
import type { Peers } from '../../cluster/peers/peers.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import { counter, gauge } from '../../runtime/telemetry/metric-kinds.ts';
import type { SiteLinkReport } from '../../runtime/telemetry/status.ts';
import type { SiteExchange } from './site-exchange.ts';

type Sources = { readonly ring: RingView; readonly peers: Pick<Peers, 'sentBytes'> };

export const siteLinkReports = (
  { ring, peers }: Sources,
  exchange: Pick<SiteExchange, 'behindMs'>,
): readonly SiteLinkReport[] =>
  ring.inForce.otherSites.map((other) => {
    const behindMs = exchange.behindMs(other);
    let sentBytes = 0;
    for (const [node, bytes] of peers.sentBytes) {
      if (ring.otherSiteOf(node) === other) sentBytes += bytes;
    }
    const site = other.site.name;
    return { site, behindMs: behindMs === Infinity ? undefined : Math.ceil(behindMs), sentBytes };
  });

export const siteLinkMetrics = (
  own: string,
  links: readonly SiteLinkReport[],
): readonly Metric[] => [
  gauge(
    'coterie_site_behind_seconds',
    'Upper bound on the replication lag from another site; +Inf until this node has compared data with that site.',
    links.map(({ site, behindMs = Infinity }) => ({
      labels: { from: site, to: own },
      value: behindMs / 1000,
    })),
  ),
  counter(
    'coterie_site_sent_bytes_total',
    'Bytes that this node has sent to another site, without those for inspector pages.',
    links.map(({ site, sentBytes }) => ({ labels: { from: own, to: site }, value: sentBytes })),
  ),
];
