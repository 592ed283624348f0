/** Brings the table of metrics in monitoring.md up to date. */
import { writeFileSync } from 'node:fs';
import { MONITORING_PAGE, currentMonitoringPage } from './metrics-table.ts';

writeFileSync(MONITORING_PAGE, await currentMonitoringPage());
