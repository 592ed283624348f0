/** Time and the network enter a backup's reading and a restore's delivery here, so both can be simulated. */
import { systemClock } from '../../adapters/system-clock.ts';
import type { Client } from '../../client/index.ts';
import type { Status } from '../../index.ts';
import type { Clock } from '../../ports/clock.ts';
import { reachNode } from '../admin/node-clients.ts';
import type { Reached } from '../admin/node-clients.ts';
import type { ConnectionFlags } from '../shared/connection.ts';

export type NodeAddress = Pick<Status['nodes'][number], 'id' | 'address'>;

export type ClusterAccess = {
  /** The client of the node that the command was given. */
  readonly client: Client;
  readonly clock: Clock;
  /** Connects to one node of the cluster with that id. */
  reach(cluster: string, node: NodeAddress): Promise<Reached>;
};

export const accessThrough = (client: Client, flags: ConnectionFlags): ClusterAccess => ({
  client,
  clock: systemClock,
  reach: (cluster, node) => reachNode(client, flags, cluster, node),
});
