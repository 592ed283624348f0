import type { LogEvent } from './log-events.ts';

/** The log: structured facts, never value bytes; a key is logged only as the fact `key`. */
export type Trace = {
  /** A new event needs its sentence in `log-events.ts`. */
  log(level: LogLevel, event: LogEvent, facts?: TraceFacts): void;
};

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';
/** Names that every line has anyway are forbidden: readers would keep only one of the two. */
export type TraceFacts = { readonly [name: string]: unknown } & {
  readonly [own in 'level' | 'time' | 'node' | 'event' | 'msg']?: never;
};

export type LogThreshold = LogLevel | 'silent';

/** How much is logged; can be changed while the node runs. */
export type LogLevels = {
  /** For subjects without a level of their own. */
  readonly general: LogThreshold;
  /** By subject: an actor (`handoff`), or the first word of an event (`peer` of `peer.linked`). */
  readonly subjects: ReadonlyMap<string, LogThreshold>;
  /** `inherited` removes a subject's own level. */
  set(level: LogThreshold | 'inherited', subject?: string): void;
};
