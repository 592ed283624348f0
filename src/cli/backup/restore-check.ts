/** Stops an unconfirmed merge of a backup into a cluster that is in use. */
import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '../../adapters/system-clock.ts';
import { CoterieError } from '../../client/index.ts';
import type { Client } from '../../client/index.ts';
import { ALL_LEAVES } from '../../core/merkle/leaf-runs.ts';
import { ask, askEveryNode, refuseSilence } from '../admin/operator.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';
import type { ConnectionFlags } from '../shared/connection.ts';
import { note } from '../shared/terminal.ts';
import { Holder, rowsIn } from './holder.ts';
import type { Source } from './sources.ts';
import { isLive } from './usage-tally.ts';

const CHECK_SECONDS = 5;

/** Throws a failure if any node holds a live key. A check that fails must not prevent a recovery. */
export const refuseClusterInUse = async (client: Client, flags: ConnectionFlags): Promise<void> => {
  const search = new AbortController();
  let isInUse = false;
  const look = async (own: Client): Promise<void> => {
    if (!(await holdsLiveKey(own, search.signal))) return;
    isInUse = true;
    search.abort();
  };
  // A long --timeout would keep the command waiting for a frozen node after the check.
  const { timeout: _, ...connection } = flags;
  try {
    const nodes = await Promise.race([
      askEveryNode(client, connection, look),
      sleep(1000 * CHECK_SECONDS, undefined, { signal: search.signal }),
    ]);
    if (nodes === undefined) throw new Error(`no result within ${CHECK_SECONDS} seconds`);
    refuseSilence(nodes);
  } catch (error) {
    const why = (error as Error).message;
    if (!isInUse) note(`could not check whether the cluster holds keys (${why}); restoring anyway`);
  } finally {
    search.abort();
  }
  if (!isInUse) return;
  throw new CommandFailure(
    'nothing was restored, because the cluster holds keys. A merge can bring back deleted keys, such as a used token, ' +
      'and give a reset counter its old increments. To merge anyway, or to continue a restore, add --yes',
    EXIT.refused,
  );
};

/** Reads as a backup does, which covers all databases and groups, and needs no quorum. */
const holdsLiveKey = async (client: Client, signal: AbortSignal): Promise<boolean> => {
  const source: Source = { client, plan: await ask(client, 'backup.plan') };
  for (const partition of source.plan.held) {
    const holder = new Holder(source, partition, systemClock);
    for await (const page of holder.pages(ALL_LEAVES)) {
      if (signal.aborted) return false;
      if (rowsIn(page).some(({ record }) => isLive(record, client.nowMs()))) return true;
    }
    if (holder.isSilent) throw new CoterieError('UNREACHABLE', 'its records could not be read');
  }
  return false;
};
