/** Brings the tables of log events and metrics in metrics.md up to date. */
import { writeFileSync } from 'node:fs';
import { METRICS_PAGE, currentMetricsPage } from './metrics-table.ts';

writeFileSync(METRICS_PAGE, await currentMetricsPage());
