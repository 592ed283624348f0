/** Purges tombstones once every member agrees (RULES A9), and drops the bytes of expired values. */
import type { DeskParts } from '../background/desk-parts.ts';
import { handling } from '../capability/capability.ts';
import type { Capability, NodeBasics } from '../capability/capability.ts';
import type { ClusterMap } from '../membership/cluster-map.ts';
import type { PeerClocks } from '../peers/peer-clocks.ts';
import { ReapService } from './reap-service.ts';
import { ReapWatch } from './reap-watch.ts';

type Dependencies = DeskParts &
  Pick<NodeBasics, 'trace' | 'send' | 'tell' | 'state'> & {
    readonly map: ClusterMap;
    readonly clocks: PeerClocks;
  };

export const reap = (dependencies: Dependencies): Capability => {
  const { config, store, tell, state } = dependencies;
  const watch = new ReapWatch({
    ...dependencies,
    store: () => store,
    limits: config.reap,
    restMs: config.replica.retryHorizonMs + config.replica.writtenAtAheadMs,
  });
  const service = new ReapService({ ...dependencies, watch, tell: (event) => tell('reap', event) });
  return {
    actors: {
      reap: {
        ports: service,
        intervalMs: config.reap.intervalMs,
        fenceDelayMs: config.reap.fenceDelayMs,
        answerTimeoutMs: config.exchangeRepairTimeoutMs,
      },
    },
    messages: {
      ...handling(['round.open', 'fence', 'forget'], (from, message, reply) => {
        // A node that has left and started again must still confirm that it holds nothing.
        if (state() !== 'removed') service.asked(from, message, reply);
      }),
      ...handling(['round.entered', 'fence.up'], (from, message) =>
        service.answered(from, message),
      ),
    },
    on: { recordChanged: (key, place) => watch.changed(key, place) },
    status: () => ({ reaping: service.report() }),
  };
};
