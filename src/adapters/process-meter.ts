/** The meter of a real process. It begins with its first reading. */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import type { IntervalHistogram } from 'node:perf_hooks';
import type { ProcessMeter } from '../ports/process-meter.ts';

const SAMPLE_MS = 10;
const NS_PER_MS = 1e6;

const startHistogram = (): IntervalHistogram | undefined => {
  try {
    const histogram = monitorEventLoopDelay({ resolution: SAMPLE_MS });
    histogram.enable();
    return histogram;
  } catch {
    // Other runtimes may lack it.
    return undefined;
  }
};

export const processMeter = (): ProcessMeter => {
  let gaps: IntervalHistogram | undefined;
  let usage = process.cpuUsage();
  return {
    take: () => {
      const { user, system } = process.cpuUsage(usage);
      usage = process.cpuUsage();
      gaps ??= startHistogram();
      const { mean = NaN, stddev = NaN } = gaps ?? {};
      gaps?.reset();
      // This is the mean of the gaps between samples, each weighted by its length.
      const gapMs = (mean + stddev ** 2 / mean) / NS_PER_MS;
      return { cpuMs: (user + system) / 1000, delayMs: Math.max(0, gapMs - SAMPLE_MS) || 0 };
    },
    close: () => void gaps?.disable(),
  };
};
