/** Keeps connected clients informed of the ring and the time, and reports on their requests. */
import type { Capability, NodeBasics } from '../capability/capability.ts';
import type { ClusterMap } from '../membership/cluster-map.ts';
import type { PeerClocks } from '../peers/peer-clocks.ts';
import { histogram, one } from '../telemetry/metric-kinds.ts';
import type { ClientPort } from './client-port.ts';
import { ringVersionOf } from './ring-answer.ts';
import type { Stalls } from './stalls.ts';

type Dependencies = Pick<NodeBasics, 'config' | 'meters'> & {
  readonly map: ClusterMap;
  readonly clocks: PeerClocks;
  readonly clientPort: ClientPort;
  readonly stalls: Stalls;
};

export const clientApi = ({
  config,
  meters,
  map,
  clocks,
  clientPort,
  stalls,
}: Dependencies): Capability => {
  let announcedVersion = 0;
  return {
    on: {
      ringChanged: () => {
        const version = ringVersionOf(map);
        if (version > announcedVersion) clientPort.announceRing(version);
        announcedVersion = version;
      },
      housekeeping: () => {
        clientPort.closeExpired();
        clientPort.checkTimes(clocks.agreedMs());
      },
      healthChanged: () => stalls.look(),
      stopping: () => {
        clientPort.announceGoingAway();
        stalls.close();
      },
    },
    status: () => ({ clients: clientPort.sessions, valueBytesMax: config.valueBytesMax }),
    metrics: () => [
      one('coterie_client_connections', 'Open client connections.', clientPort.sessions),
      histogram(
        'coterie_request_duration_seconds',
        'Time from a request to its answer at this node, by operation and outcome (ok or an error code).',
        meters.durations,
      ),
      histogram('coterie_value_bytes', 'Sizes of the values written and read.', meters.valueBytes),
      histogram('coterie_get_siblings', 'Concurrent values that a get returned.', meters.siblings),
    ],
  };
};
