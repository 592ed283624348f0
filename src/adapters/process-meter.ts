/**
 * The meter of a real process. It begins with its first reading. Node's own histogram of the event
 * loop's delay would not do, since each reset drops the gap that is open.
 */
import { performance } from 'node:perf_hooks';
import { clearInterval, setInterval } from 'node:timers';
import type { ProcessMeter } from '../ports/process-meter.ts';

const SAMPLE_MS = 10;

export const processMeter = (): ProcessMeter => {
  let timer: NodeJS.Timeout | undefined;
  let usage = process.cpuUsage();
  let sampledAtMs: number | undefined;
  /** The sums of the gaps between samples, and of their squares. */
  let [sumMs, squares] = [0, 0];
  const sample = (): void => {
    const nowMs = performance.now();
    const gapMs = nowMs - (sampledAtMs ?? nowMs);
    sampledAtMs = nowMs;
    sumMs += gapMs;
    squares += gapMs ** 2;
  };
  return {
    take: () => {
      const { user, system } = process.cpuUsage(usage);
      usage = process.cpuUsage();
      timer ??= setInterval(sample, SAMPLE_MS).unref();
      sample();
      // This is the mean of the gaps, each weighted by its length.
      const gapMs = sumMs === 0 ? 0 : squares / sumMs;
      sumMs = squares = 0;
      return { cpuMs: (user + system) / 1000, delayMs: Math.max(0, gapMs - SAMPLE_MS) };
    },
    close: () => clearInterval(timer),
  };
};
