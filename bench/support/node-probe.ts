/** `Probes` loads this into a node. On each SIGUSR2 it writes what it measured since the last. */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { GCProfiler, getHeapStatistics } from 'node:v8';
import type { Measure } from './probes.ts';

/** Each function starts a measurement, and returns a function that ends it. */
const MEASURES: Readonly<Record<Measure, () => () => number>> = {
  longestStallMs: () => {
    const delays = monitorEventLoopDelay({ resolution: 10 });
    delays.enable();
    return () => {
      delays.disable();
      return delays.max / 1e6;
    };
  },
  allocatedBytes: () => {
    const profiler = new GCProfiler();
    const usedBefore = getHeapStatistics().used_heap_size;
    profiler.start();
    return () =>
      profiler
        .stop()
        .statistics.reduce(
          (bytes, { beforeGC, afterGC }) =>
            bytes + beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize,
          getHeapStatistics().used_heap_size - usedBefore,
        );
  },
};

const begin = MEASURES[process.env['PROBE_MEASURE'] as Measure];
let end = begin();

process.on('SIGUSR2', () => {
  const path = join(process.env['PROBE_DIR']!, String(process.pid));
  writeFileSync(`${path}.part`, String(end()));
  end = begin();
  renameSync(`${path}.part`, path);
});
