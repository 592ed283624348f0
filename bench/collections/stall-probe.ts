/** Loaded into each node: on SIGUSR2 it notes the longest delay of the event loop since the last one. */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';

const delays = monitorEventLoopDelay({ resolution: 10 });
delays.enable();

process.on('SIGUSR2', () => {
  const path = join(process.env['STALLS_DIR']!, String(process.pid));
  writeFileSync(`${path}.part`, String(delays.max / 1e6));
  renameSync(`${path}.part`, path);
  delays.reset();
});
