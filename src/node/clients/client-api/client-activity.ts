/** What both ports record of their clients, and the admin commands that show it. */
import type { NodeId } from '../../../core/base/ids.ts';
import type { Watch } from '../../../ports/watch.ts';
import { uintArgument } from '../../runtime/capability/admin-commands.ts';
import type { AdminCommands } from '../../runtime/capability/admin-commands.ts';
import type { Config } from '../../runtime/config/config.ts';
import type { Incidents } from '../../runtime/telemetry/incidents.ts';
import { busiestOf } from './connections.ts';
import type { ClientIdentity, Connected, Traffic } from './connections.ts';
import { RequestTimer } from './request-timer.ts';
import type { RequestTimerParts } from './request-timer.ts';
import { SlowLog } from './slow-log.ts';
import type { SlowEntry, SlowLogParts } from './slow-log.ts';

export type ClientActivity = {
  readonly connections: Set<Connected>;
  readonly timer: RequestTimer;
  readonly slowLog: SlowLog;
  readonly incidents: Pick<Incidents, 'refusedToken'>;
  readonly watch?: Pick<Watch, 'asked' | 'commanded' | 'shared'> | undefined;
};

export const clientActivity = (
  parts: SlowLogParts &
    Omit<RequestTimerParts, 'slowLog'> &
    Pick<ClientActivity, 'incidents' | 'watch'>,
): ClientActivity => {
  const slowLog = new SlowLog(parts);
  const timer = new RequestTimer({ ...parts, slowLog });
  return { connections: new Set(), timer, slowLog, incidents: parts.incidents, watch: parts.watch };
};

export type ClientsShown = {
  readonly node: NodeId;
  /** All open connections and rows of in-process clients, listed or not. */
  readonly total: number;
  readonly clients: readonly (ClientIdentity & Pick<Traffic, keyof Traffic>)[];
};

export type SlowShown = {
  readonly node: NodeId;
  readonly slowRequestMs: number;
  readonly requests: readonly SlowEntry[];
};

const rowOf = ({ identity, traffic }: Connected): ClientsShown['clients'][number] => {
  const { ageMs, requests, bytesIn, bytesOut } = traffic;
  return { ...identity, ageMs, requests, bytesIn, bytesOut };
};

export const activityCommands = (
  node: NodeId,
  config: Pick<Config, 'slowRequestMs'>,
  { connections, slowLog }: ClientActivity,
): AdminCommands => ({
  'clients.show': (args, answer) => {
    const clients = busiestOf(connections).slice(0, uintArgument(args, 'many')).map(rowOf);
    answer({ node, total: connections.size, clients } satisfies ClientsShown);
  },
  'slow.show': (args, answer) => {
    const requests = slowLog.newest(uintArgument(args, 'many'));
    answer({ node, slowRequestMs: config.slowRequestMs, requests } satisfies SlowShown);
  },
});
