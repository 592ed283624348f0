/** Replicates between sites: relays, requests for all sites, and their anti-entropy (RULES E2–E4). */
import type { AdmissionDesk } from '../../requests/background/admission-desk.ts';
import { handling } from '../../runtime/capability/capability.ts';
import type { Capability, NodeBasics } from '../../runtime/capability/capability.ts';
import type { Peers } from '../../cluster/peers/peers.ts';
import type { CatchUp } from '../../repair/anti-entropy/catch-up.ts';
import type { SiteLinkReport } from '../../runtime/telemetry/status.ts';
import { answerSiteQuestion } from './site-answers.ts';
import type { SiteAnswersDependencies } from './site-answers.ts';
import { SiteExchange } from './site-exchange.ts';
import type { SiteExchangeDependencies } from './site-exchange.ts';
import { passOn } from './site-relays.ts';
import type { SiteRelaysDependencies } from './site-relays.ts';
import { siteLinkMetrics, siteLinkReports } from './site-reports.ts';
import type { SiteRequests } from './site-requests.ts';

type Dependencies = Pick<NodeBasics, 'state' | 'takesPart'> &
  SiteAnswersDependencies &
  SiteExchangeDependencies &
  SiteRelaysDependencies & {
    readonly admission: Pick<AdmissionDesk, 'served'>;
    readonly catchUp: Pick<CatchUp, 'demands'>;
    readonly peers: Pick<Peers, 'sentBytes'>;
    readonly sites: SiteRequests;
  };

export const otherSites = (dependencies: Dependencies): Capability => {
  const { self, state, takesPart, admission, catchUp, ring, rounds, sites } = dependencies;
  const exchange = new SiteExchange(dependencies);
  const reports = (): readonly SiteLinkReport[] => siteLinkReports(dependencies, exchange);
  return {
    messages: {
      relay: (_, message) => {
        admission.served();
        if (takesPart()) passOn(dependencies, message);
      },
      ...handling(['site.read', 'site.write'], (_, question, reply) => {
        const isServing = state() === 'serving' && !ring.isSiteGone;
        if (isServing) answerSiteQuestion(dependencies, question, reply);
        else reply({ type: 'site.answer', request: question.request, round: rounds.current });
      }),
      'site.answer': (from, answer) => sites.answered(from, answer),
      roots: (from, answer) => exchange.answered(from, answer),
      pulled: (from, message) => exchange.pulledBy(from, message),
    },
    on: {
      housekeeping: () => {
        if (takesPart()) exchange.step();
      },
      peerRecovered: (node) => {
        if (ring.otherSiteOf(node) !== undefined) exchange.want(node);
      },
    },
    commands: {
      'sites.links': (_, answer) => answer({ node: self, siteLinks: reports() }),
      'sites.compare': (_, answer) => {
        catchUp.demands.compareWithOtherSites();
        answer({ node: self });
      },
    },
    status: () => ({ siteLinks: reports() }),
    metrics: () => siteLinkMetrics(ring.inForce.site.name, reports()),
  };
};
