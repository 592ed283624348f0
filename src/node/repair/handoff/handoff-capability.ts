/** Hinted handoff: delivers the writes that a node missed once it is back (paper § 4.6). */
import { ageText } from '../../../core/base/age-text.ts';
import type { DeskParts } from '../../requests/background/desk-parts.ts';
import type { Capability, NodeBasics } from '../../runtime/capability/capability.ts';
import type { PeerClocks } from '../../cluster/peers/peer-clocks.ts';
import type { BehindOwners } from '../../requests/replica/behind-owners.ts';
import { counter, gauge } from '../../runtime/telemetry/metric-kinds.ts';
import { handHintsOver } from './hand-over.ts';
import { HandoffService } from './handoff-service.ts';

type Dependencies = DeskParts &
  Pick<NodeBasics, 'send' | 'tell' | 'state'> & {
    readonly behind: BehindOwners;
    readonly clocks: PeerClocks;
    /** `hand-over`: a stopping node first delivers the hints that it can. */
    readonly stopping?: 'at-once' | 'hand-over' | undefined;
  };

/** The rule in `src/ops/alerts.yaml` has the same limit. */
const OLD_HINT_MS = 1_800_000;

export const handoff = (dependencies: Dependencies): Capability => {
  const { behind, config, clock, clocks, ring, store, tell, state, stopping } = dependencies;
  const service = new HandoffService({ ...dependencies, tell: (event) => tell('handoff', event) });
  const hurry = (): void => tell('handoff', { type: 'peer.recovered' });
  return {
    actors: { handoff: { ports: service, scanIntervalMs: config.hintScanIntervalMs } },
    messages: { delivered: (from, { batch }) => service.delivered(from, batch) },
    on: { peerLost: (node) => service.lost(node), peerRecovered: hurry },
    drain: (done) => {
      if (stopping !== 'hand-over') return done();
      handHintsOver({ clock, store, ring, hurry, isAwaited: () => state() === 'draining' }, done);
    },
    notes: () => ({
      'hints-old': store.hints
        .gauges(clocks.nowMs())
        .map(
          ({ target, oldestMs }) =>
            oldestMs > OLD_HINT_MS &&
            ring.healthOf(target) === 'healthy' &&
            `${target} is up, but has not accepted its hinted writes for over ${ageText(OLD_HINT_MS)}. Check its disk.`,
        ),
    }),
    metrics: () => {
      const hints = store.hints.gauges(clocks.nowMs());
      return [
        gauge(
          'coterie_hints',
          'Hinted handoff backlog: writes that this node stores for a node that missed them.',
          hints.map(({ target, count }) => ({ labels: { target }, value: count })),
        ),
        gauge(
          'coterie_hint_oldest_age_seconds',
          'Age of the oldest hint that awaits hinted handoff to a node.',
          hints.map(({ target, oldestMs }) => ({ labels: { target }, value: oldestMs / 1000 })),
        ),
        counter(
          'coterie_hints_refused_total',
          'Writes that a node missed, and for which this node had no capacity to store a hint.',
          [...behind.refusedHints].map(([target, value]) => ({ labels: { target }, value })),
        ),
      ];
    },
  };
};
