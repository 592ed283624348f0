/** How far the streams that fill one node have come, for programs and for people. */
import { ageText } from '../base/age-text.ts';
import { bytesText } from '../base/bytes-text.ts';

export type StreamReport = {
  /** Partitions that the node has yet to fill. */
  readonly partitions: number;
  /** Received since its start. */
  readonly bytes: number;
  readonly records: number;
  /** Over the last five seconds. */
  readonly bytesPerSecond: number;
  /** Estimates, absent until a page has come. */
  readonly bytesLeft?: number;
  readonly secondsLeft?: number;
};

/** `120 MiB received at 30.5 MiB/s, about 610 MiB and 20 s left`. */
export const streamText = (report: StreamReport): string => {
  const { bytes, bytesPerSecond, bytesLeft, secondsLeft } = report;
  const received = `${bytesText(bytes)} received at ${bytesText(bytesPerSecond)}/s`;
  if (bytesLeft === undefined || bytesLeft === 0) return received;
  const time = secondsLeft === undefined ? '' : ` and ${ageText(1000 * secondsLeft)}`;
  return `${received}, about ${bytesText(bytesLeft)}${time} left`;
};
