/** What a node can do. Each entry is a folder here; `capability/capability.ts` says what it exports. */
import { admin } from './admin/admin-capability.ts';
import { antiEntropy } from './anti-entropy/anti-entropy-capability.ts';
import { background } from './background/background-capability.ts';
import { backup } from './backup/backup-capability.ts';
import type { Capability } from './capability/capability.ts';
import { clientApi } from './client-api/client-api-capability.ts';
import type { Components } from './components.ts';
import type { Clients } from './compose-clients.ts';
import { coordinator } from './coordinator/coordinator-capability.ts';
import { failureDetector } from './failure-detector/failure-detector-capability.ts';
import { handoff } from './handoff/handoff-capability.ts';
import { membership } from './membership/membership-capability.ts';
import { memoryUse } from './memory/memory-capability.ts';
import type { NodeParts } from './node-parts.ts';
import { operating } from './operations/operations-capability.ts';
import { peerLinks } from './peers/peers-capability.ts';
import { pubsub } from './pubsub/pubsub-capability.ts';
import { readiness } from './readiness/readiness-capability.ts';
import { reap } from './reap/reap-capability.ts';
import { replication } from './replica/replica-capability.ts';
import { scrub } from './scrub/scrub-capability.ts';
import { segmentExchange } from './segments/segments-capability.ts';
import { otherSites } from './sites/sites-capability.ts';
import { localStorage } from './storage/storage-capability.ts';
import { streaming } from './streaming/streaming-capability.ts';
import { strongKeysCapability } from './strong/strong-capability.ts';
import { transfer } from './transfer/transfer-capability.ts';
import { watching } from './watch/watch-capability.ts';

/** Everything that a capability can name among the things it needs. */
type Dependencies = Omit<NodeParts, keyof Components> & Components & Clients;

/** Their handlers run, and their notes are shown, in this order. */
export const CAPABILITIES: readonly ((dependencies: Dependencies) => Capability)[] = [
  peerLinks,
  failureDetector,
  localStorage,
  scrub,
  replication,
  streaming,
  segmentExchange,
  coordinator,
  operating,
  strongKeysCapability,
  clientApi,
  watching,
  pubsub,
  memoryUse,
  background,
  readiness,
  handoff,
  transfer,
  antiEntropy,
  otherSites,
  reap,
  membership,
  backup,
  admin,
];
