/** The metric on the TLS certificate, which only the process around a node knows. */
import type { Metric } from '../../../ports/metric.ts';
import { one } from './metric-kinds.ts';

const HELP =
  'Expiry of the TLS certificate of this node, or of its chain if that is earlier, as a Unix timestamp.';

/** Empty for a node without a certificate. */
export const certificateMetrics = (endsMs: number | undefined): readonly Metric[] =>
  endsMs === undefined
    ? []
    : [one('coterie_certificate_expiry_timestamp_seconds', HELP, endsMs / 1000)];
