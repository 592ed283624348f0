/** A backup reads one site and a restore writes to one: that of the node which the command asks. */
import type { Client } from '../../client/index.ts';
import type { Status } from '../../index.ts';
import type { RingShown } from '../../node/clients/admin/operator-commands.ts';
import { ask, nodesIn } from '../admin/operator.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';

/** Its name; undefined in a cluster of one site. Throws a failure if it is still being filled. */
export const filledSiteOf = async (client: Client): Promise<string | undefined> => {
  const { site, unfilled } = await ask<RingShown>(client, 'ring.show');
  if (unfilled !== true) return site;
  throw new CommandFailure(
    `the site ${site} is still being filled. Ask a node of another site, or wait until coterie transfers --watch ends.`,
    EXIT.refused,
  );
};

export const nodesOfSite = (status: Status): Status['nodes'] =>
  nodesIn(status).filter(({ site }) => site === status.site);
