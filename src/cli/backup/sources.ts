/** The nodes that a backup reads, and what each says that it holds. */
import { CoterieError } from '../../client/index.ts';
import type { Client } from '../../client/index.ts';
import type { Status } from '../../index.ts';
import { reachNode } from '../admin/node-clients.ts';
import { ask, statusOf } from '../admin/operator.ts';
import type { ConnectionFlags } from '../data/data.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';
import { note } from '../shared/terminal.ts';
import { nodesOfSite } from './asked-site.ts';

type Plan = {
  readonly node: string;
  readonly cluster: string;
  readonly n: number;
  readonly w: number;
  readonly partitions: number;
  readonly owned: readonly number[];
  readonly held: readonly number[];
  readonly complete: readonly number[];
  /** Whether it knows `backup.tree` and `backup.page`. Earlier releases do not say. */
  readonly hasPages?: boolean;
};

export type Source = {
  readonly plan: Plan;
  readonly client: Client;
  /** The size of the next page that it is asked for, of whichever partition. */
  pageBytes?: number;
};

export const closeAll = async (sources: readonly Source[]): Promise<void> => {
  await Promise.all(sources.map(({ client }) => client.close('now')));
};

/** The first status that comes. The node that the command was given may have died meanwhile. */
export const statusAmong = (client: Client, sources: readonly Source[]): Promise<Status> => {
  const own = statusOf(client);
  return Promise.any([own, ...sources.map((each) => statusOf(each.client))]).catch(() => own);
};

/** A client of each node of the site that answers, with what it holds. */
export const sourcesOf = async (
  client: Client,
  flags: ConnectionFlags,
  status: Status,
): Promise<readonly Source[]> => {
  const asked = await Promise.all(
    nodesOfSite(status).map(async (node): Promise<Source | string> => {
      const { id } = node;
      const reached = await reachNode(client, flags, status.cluster, node);
      if ('unreachable' in reached) return `${id}: ${reached.unreachable}`;
      const own = reached.client;
      try {
        return { plan: await ask<Plan>(own, 'backup.plan'), client: own };
      } catch (error) {
        await own.close('now');
        if (!(error instanceof CoterieError)) throw error;
        return `${id}: ${error.message}`;
      }
    }),
  );
  for (const silent of asked) if (typeof silent === 'string') note(`skipped a node: ${silent}`);
  const sources = asked.filter((each) => typeof each === 'object');
  if (sources.length === 0) throw new CommandFailure('no node answered', EXIT.refused);
  return sources;
};
