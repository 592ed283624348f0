/** Checks every row on disk at intervals, and reports damage. */
import type { Storage } from '../../../ports/storage.ts';
import type { DeskParts } from '../../requests/background/desk-parts.ts';
import type { Capability, NodeBasics } from '../../runtime/capability/capability.ts';
import type { PeerClocks } from '../../cluster/peers/peer-clocks.ts';
import { counter, total } from '../../runtime/telemetry/metric-kinds.ts';
import { damageNote } from './disk-damage.ts';
import { ScrubService } from './scrub-service.ts';

type Dependencies = DeskParts &
  Pick<NodeBasics, 'random' | 'trace' | 'incidents' | 'tell' | 'commands'> & {
    readonly clocks: PeerClocks;
    readonly storage: Storage;
  };

const FINDINGS = ['damaged', 'misplaced', 'miscounted', 'logged', 'hints'] as const;

export const scrub = (dependencies: Dependencies): Capability => {
  const { self, store, incidents, tell, commands } = dependencies;
  const service = new ScrubService({ ...dependencies, tell: (event) => tell('scrub', event) });
  return {
    actors: { scrub: { ports: service } },
    on: {
      housekeeping: () => service.continueLargeLeaf(),
      recordMissed: (key) => service.checkMiss(key),
      leavesSuspected: (partition, leaves) => service.suspect(partition, leaves),
    },
    commands: {
      /** Checks every row now, as fast as clients allow, and answers as `repair.status` does. */
      'repair.scrub': (_, answer, timeoutMs) => {
        service.hurry();
        commands()['repair.status']!({}, answer, timeoutMs);
      },
    },
    status: () => ({ scrub: service.report() }),
    notes: () => ({
      'disk-damaged': damageNote(self, {
        readsFailed: incidents.counts.readsFailed,
        damaged: store.corruptFound,
        scrub: service.report(),
      }),
    }),
    metrics: () => {
      const report = service.report();
      return [
        total('coterie_scrub_rows_total', 'Rows checked by the scrub.', report.rows),
        counter(
          'coterie_scrub_found_total',
          'Faults found by the scrub: damaged or misplaced rows, wrong Merkle leaves (miscounted), damaged log rows (logged) and damaged hints.',
          FINDINGS.map((kind) => ({ labels: { kind }, value: report[kind] })),
        ),
      ];
    },
  };
};
