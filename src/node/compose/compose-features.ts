/** Builds those parts of sites, pub/sub and operations that the router and the ports need. */
import { Flushes } from '../features/operations/flushes.ts';
import { Mailboxes } from '../features/pubsub/mailboxes.ts';
import { Recipients } from '../features/pubsub/recipients.ts';
import { TopicTable } from '../features/pubsub/topic-table.ts';
import { relayWrite } from '../features/sites/site-relays.ts';
import { SiteRequests } from '../features/sites/site-requests.ts';
import type { CoordinatorPortsParts } from '../requests/coordinator/coordinator-ports.ts';
import type { ClusterComponents } from './compose-cluster.ts';
import type { RequestComponents } from './compose-requests.ts';
import type { RuntimeComponents } from './compose-runtime.ts';

export type FeatureComponents = {
  readonly sites: SiteRequests;
  /** Sends a put that has its dot to the other sites. */
  readonly relay: CoordinatorPortsParts['minted'];
  readonly recipients: Recipients;
  readonly topics: TopicTable;
  readonly mailboxes: Mailboxes;
  readonly flushes: Flushes;
};

type Dependencies = Pick<
  RuntimeComponents,
  'self' | 'config' | 'clock' | 'random' | 'turns' | 'state'
> &
  Pick<ClusterComponents, 'map' | 'ring' | 'peers'> &
  Pick<RequestComponents, 'nursery' | 'budget' | 'replica' | 'rounds' | 'send'>;

export const composeFeatures = (dependencies: Dependencies): FeatureComponents => {
  const { config, ring, rounds } = dependencies;
  const recipients = new Recipients(dependencies);
  return {
    sites: new SiteRequests(dependencies),
    relay: (request, put, minted) => {
      if (ring.inForce.otherSites.length === 0) return;
      relayWrite(dependencies, put, minted, rounds.ofRequest(request));
    },
    recipients,
    topics: new TopicTable({ config, ring, recipients }),
    mailboxes: new Mailboxes(dependencies),
    flushes: new Flushes(dependencies),
  };
};
