/** One line on the job of each actor that the Actors view lists. */
import type { LongLivedActor } from '../../../actors/long-lived.ts';

type Child = 'exchange' | 'catchUp' | 'declaration' | 'shardChange';

const JOBS: Readonly<Record<LongLivedActor | Child | 'node', string>> = {
  node: 'Starts and stops the node, and restarts any actor that crashes.',
  membership: 'Gossips the list of members with a random peer.',
  failureDetector: 'Decides whether each peer is healthy, suspect or down.',
  writeBuffer: 'Batches writes into commits to the disk.',
  handoff: 'Delivers stored writes (hints) to nodes that are reachable again.',
  antiEntropy: 'Compares data with other replicas, and repairs the differences.',
  exchange: 'Compares Merkle trees with one peer, as a routine check.',
  catchUp: 'Compares Merkle trees with one peer, to fetch writes that this node missed.',
  admission: 'Throttles background work when client latency rises.',
  housekeeping: 'Runs periodic upkeep, such as closing idle links.',
  streams: 'Copies the partitions that this node lacks from other replicas.',
  transfer: 'Hands records that this node no longer owns to their new owners.',
  scrub: 'Checks every stored row for corruption.',
  reap: 'Purges tombstones once every member has confirmed the delete.',
  expiry: 'Frees the disk space of expired values.',
  eviction: 'Deletes the oldest cached keys near the size limit.',
  declarations: 'Makes key prefixes strong, and withdraws abandoned proposals.',
  declaration: 'Asks all members to agree that one prefix becomes strong.',
  firstEpochs: 'Has all members agree on the first acceptors of strong keys.',
  epochChanges: 'Replaces the acceptors of strong keys when owners or disks change.',
  shardChange: 'Moves the strong keys of one partition to new acceptors.',
  readiness: 'Tells the peers when this node has caught up, steps aside or stops.',
  aside: 'Routes requests around this node while it is much slower than its peers.',
  handovers: 'Waits for the node that ordered a partition before a join or leave.',
};

/** The name may come from the page's address, or from a node of a later release. */
export const jobOf = (actor: string): string | undefined =>
  Object.hasOwn(JOBS, actor) ? JOBS[actor as keyof typeof JOBS] : undefined;
