/** Decides how much of the node's time background work may take (paper § 6.5). */
import type { Metric } from '../../../ports/metric.ts';
import type { Capability, NodeBasics } from '../../runtime/capability/capability.ts';
import type { RingView } from '../../runtime/ring/ring-view.ts';
import { counter, gauge, one } from '../../runtime/telemetry/metric-kinds.ts';
import type { AdmissionReport } from '../../runtime/telemetry/status.ts';
import type { AdmissionDesk } from './admission-desk.ts';

type Dependencies = Pick<NodeBasics, 'config'> & {
  readonly admission: AdmissionDesk;
  readonly ring: RingView;
};

export const background = ({ config, admission, ring }: Dependencies): Capability => ({
  actors: {
    admission: { ports: admission, tickMs: config.admissionTickMs, limits: config.admission },
  },
  messages: {
    pong: (from, { load }) => {
      if (ring.otherSiteOf(from) === undefined) admission.heard(from, load);
    },
  },
  status: () => ({ admission: admission.report() }),
  metrics: () => metricsOf(admission.report()),
});

const metricsOf = ({
  slices,
  tasks,
  readP99Ms,
  writeP99Ms,
}: AdmissionReport): readonly Metric[] => [
  one('coterie_background_slices', 'Percentage of time that background work may use.', slices),
  counter(
    'coterie_background_seconds_total',
    'Time that each background task spent working or paused.',
    tasks.flatMap(({ task, workedMs, restedMs }) => [
      { labels: { task, spent: 'working' }, value: workedMs / 1000 },
      { labels: { task, spent: 'resting' }, value: restedMs / 1000 },
    ]),
  ),
  gauge(
    'coterie_foreground_p99_seconds',
    'p99 latency of client requests in the last minute; background work is throttled when it rises.',
    Object.entries({ read: readP99Ms, write: writeP99Ms }).flatMap(([op, ms]) =>
      ms === undefined ? [] : [{ labels: { op }, value: ms / 1000 }],
    ),
  ),
];
