/** Judges each peer healthy, suspect or down, by this node's own links (paper § 4.8). */
import type { NodeId } from '../../core/base/ids.ts';
import type { Health } from '../../core/ring/suspicion.ts';
import type { Capability, NodeBasics } from '../capability/capability.ts';
import type { Peers } from '../peers/peers.ts';
import type { RingView } from '../ring/ring-view.ts';
import { gauge } from '../telemetry/metric-kinds.ts';

type Dependencies = Pick<NodeBasics, 'self' | 'config' | 'clock' | 'trace' | 'tell' | 'events'> & {
  readonly peers: Peers;
  readonly ring: RingView;
};

const UP: Readonly<Record<Health, number>> = { healthy: 1, suspect: 0.5, down: 0 };

export const failureDetector = (dependencies: Dependencies): Capability => {
  const { self, config, clock, trace, tell, events, peers, ring } = dependencies;
  const others = (): readonly NodeId[] => ring.nodes().filter((id) => id !== self);
  return {
    actors: {
      failureDetector: {
        tickMs: config.detectorTickMs,
        limits: config.suspicion,
        ports: {
          // A removed node answers only pings, so it counts as down.
          signs: () => peers.signsOf(others().filter((id) => !ring.isRemoved(id))),
          monotonicMs: () => clock.monotonicMs(),
          ping: (node) => peers.send(node, { type: 'ping' }),
          publish: (table, near) => {
            ring.replaceHealth(table, near);
            events.healthChanged();
          },
          recovered: (node) => {
            trace.log('info', 'peer.recovered', { peer: node });
            events.peerRecovered(node);
          },
          fell: (node) => trace.log('warn', 'peer.down', { peer: node }),
        },
      },
    },
    on: { linksChanged: () => tell('failureDetector', { type: 'links.changed' }) },
    metrics: () => [
      gauge(
        'coterie_peer_up',
        'How this node sees a peer: 1 healthy, 0.5 suspect, 0 down.',
        others().map((peer) => ({ labels: { peer }, value: UP[ring.healthOf(peer)] })),
      ),
    ],
  };
};
