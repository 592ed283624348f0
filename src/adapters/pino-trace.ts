/** Structured logs, one JSON object per line. */
import { pino } from 'pino';
import { LOG_EVENTS } from '../ports/log-events.ts';
import type { LogEvent } from '../ports/log-events.ts';
import type { LogLevel, LogLevels, LogThreshold, Trace } from '../ports/trace.ts';
import { DroppedLines, outputTo, standardOutput } from './log-output.ts';
import type { LogDestination } from './log-output.ts';

const RANKS: Readonly<Record<LogThreshold, number>> = {
  debug: 0,
  info: 1,
  warn: 2,
  error: 3,
  silent: 4,
};

/**
 * A trace that logs at `level` and above, with the fields of `base` in each line. By default it
 * writes to stderr, since the commands print their answers on stdout. Lines that the reader does not
 * take are dropped, and `onDrop` is called for each.
 */
export const pinoTrace = (
  level: LogThreshold,
  base: Readonly<Record<string, string>> = {},
  to?: LogDestination,
  onDrop?: () => void,
): Trace & { readonly levels: LogLevels } => {
  const output = to === undefined ? standardOutput('stderr') : outputTo(to);
  let isTaken = true;
  const logger = pino(
    { level: 'debug', base },
    { write: (line) => (isTaken = output.write(line)) },
  );
  const write = (at: LogLevel, event: LogEvent, facts: object): boolean => {
    logger[at]({ event, ...facts }, LOG_EVENTS[event]);
    return isTaken;
  };
  const dropped = new DroppedLines((lines) => write('warn', 'log.dropped', { lines }));
  const subjects = new Map<string, LogThreshold>();
  let general = level;
  const levels: LogLevels = {
    get general() {
      return general;
    },
    subjects,
    set: (threshold, subject) => {
      if (subject === undefined) general = threshold === 'inherited' ? level : threshold;
      else if (threshold === 'inherited') subjects.delete(subject);
      else subjects.set(subject, threshold);
    },
  };
  return {
    levels,
    log: (at, event, facts = {}) => {
      const narrower = subjects.size === 0 ? undefined : subjects.get(subjectOf(event, facts));
      if (RANKS[at] < RANKS[narrower ?? general]) return;
      if (write(at, event, facts)) return;
      dropped.add();
      onDrop?.();
    },
  };
};

const subjectOf = (event: string, { actor }: Readonly<Record<string, unknown>>): string =>
  typeof actor === 'string' ? actor : event.slice(0, event.indexOf('.'));
