/** What the Redis port has done since its start, for INFO and the metrics. */
import { eachItemOf, isList } from '../../core/datatypes/listing.ts';
import { isError } from '../../core/datatypes/results.ts';
import type { Result } from '../../core/datatypes/results.ts';

/** `ms` is the sum of the times from taking a command to having its result. */
export type CommandTally = { calls: number; ms: number };

/** The reads whose result tells whether they found something. MGET runs as a GET of each key. */
const LOOKUPS: ReadonlySet<string> = new Set(
  `get getdel getex getset exists hget hmget hgetall hkeys hvals hlen smembers scard
  zscore zmscore zcard lindex llen`.split(/\s+/),
);

export class Statistics {
  accepted = 0;
  commands = 0;
  errors = 0;
  droppedMessages = 0;
  watchConflicts = 0;
  hits = 0;
  misses = 0;
  inputBytes = 0;
  outputBytes = 0;
  /** It has only the known commands, so clients cannot make it grow. */
  readonly byCommand: ReadonlyMap<string, CommandTally>;

  constructor(commandNames: Iterable<string>) {
    this.byCommand = new Map([...commandNames].map((name) => [name, { calls: 0, ms: 0 }]));
  }

  countCall(name: string, ms: number): void {
    const tally = this.byCommand.get(name);
    if (tally === undefined) return;
    tally.calls += 1;
    tally.ms += ms;
  }

  /** Counts a hit or a miss, if the command `name` is a lookup. */
  countLookup(name: string, result: Result): void {
    if (!LOOKUPS.has(name) || isError(result)) return;
    if (isNothing(result)) this.misses += 1;
    else this.hits += 1;
  }
}

const isNothing = (result: Result): boolean => {
  if (!isList(result)) return result === null || result === 0n;
  for (const item of eachItemOf(result)) if (!isNothing(item)) return false;
  return true;
};
