export { certificateMetrics } from './telemetry/certificate-metrics.ts';
