/** Lets clients watch keys and groups (RULES W). */
import { WATCH } from '../../../core/ring/features.ts';
import { handling } from '../../runtime/capability/capability.ts';
import type { Capability } from '../../runtime/capability/capability.ts';
import { roleOn } from '../../runtime/capability/client-requests.ts';
import { counter, one, total } from '../../runtime/telemetry/metric-kinds.ts';
import { Watches } from './watches.ts';
import type { WatchesDependencies } from './watches.ts';

export const watching = (dependencies: WatchesDependencies): Capability => {
  const watches = new Watches(dependencies);
  const opening = { feature: () => WATCH, handle: watches.open.bind(watches) };
  const { publisher, subscriptions } = watches;
  return {
    requests: {
      watch: { ...opening, needs: ({ key }) => roleOn('read', key) },
      'watch-group': { ...opening, needs: ({ group }) => roleOn('read', group) },
    },
    messages: handling(['watch.ask', 'watch.tell', 'watch.closed'], (from, message, reply) =>
      watches.receive(from, message, reply),
    ),
    on: {
      recordChanged: (key) => publisher.changed(key, 'written'),
      valuesExpired: (key) => publisher.changed(key, 'expired'),
      recordsLost: (partitions) => publisher.lost(partitions),
      ringChanged: () => {
        publisher.ringChanged();
        subscriptions.followRing();
      },
      healthChanged: () => subscriptions.followRing(),
      peerLost: (node) => {
        publisher.forget(node);
        subscriptions.closed(node, `the link to ${node} was lost`);
      },
      housekeeping: () => watches.round(),
      stopping: () => watches.stop(),
    },
    status: () => ({ watches: watches.report() }),
    metrics: () => {
      const { open, topics, sent } = watches.report();
      return [
        one('coterie_watches', 'Watches that clients have open at this node.', open),
        one(
          'coterie_watch_topics',
          'Keys and groups that this node owns and that are watched at some node.',
          topics,
        ),
        total(
          'coterie_watch_notifications_total',
          'Change notifications that this node, as an owner, has sent to nodes with watchers.',
          publisher.notified,
        ),
        total('coterie_watch_states_total', 'States of keys and rows sent to watchers.', sent),
        counter(
          'coterie_watches_lost_total',
          'Watches that this node closed, forcing their clients to restart them: the source replica was lost, the other replicas became unreachable or recovered, the client was too slow, the clock moved backwards, or the node was shutting down.',
          Object.entries(watches.lost).map(([cause, value]) => ({ labels: { cause }, value })),
        ),
      ];
    },
  };
};
