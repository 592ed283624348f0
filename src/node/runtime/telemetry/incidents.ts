/**
 * Counts problems that no request would report to an operator. From its first occurrence, each
 * appears in the log, the status notes and the metrics.
 */
import { ageText } from '../../../core/base/age-text.ts';
import { bytesOfString, showBytes } from '../../../core/base/ids.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { LogEvent } from '../../../ports/log-events.ts';
import type { Metric } from '../../../ports/metric.ts';
import type { LogLevel, Trace, TraceFacts } from '../../../ports/trace.ts';
import { counter, total } from './metric-kinds.ts';
import type { Notes } from './notes.ts';
import type { IncidentCounts } from './status.ts';

export type Incident = keyof IncidentCounts;

const MORE_DESCRIPTORS = 'raise its limit (ulimit -n, LimitNOFILE), or connect fewer clients';
const MORE_CONNECTIONS = 'raise links.connectionsMax, or connect fewer clients';
const MORE_THREADS =
  'run fewer thread-pool jobs, such as password hashes, at once, or raise UV_THREADPOOL_SIZE';
const MORE_ORIGINS = 'if the page is yours, add its origin to the tokens file, or to --origins';
const VALID_TOKEN = 'if the client is yours, give it a valid token, or reload the tokens file';
const MORE_HOSTS = 'if the name is yours, add it to --hosts';

/** Headers are untrusted input, so at most this much of one is shown. */
const HEADER_BYTES_MAX = 200;

/** `header` has one character for each byte, as Node.js reads headers. */
const shown = (header: string): string =>
  showBytes(bytesOfString(header.slice(0, HEADER_BYTES_MAX)));

/** Dropped lines are reported by the log itself, once it takes lines again. */
const LOGGED: Readonly<Partial<Record<Incident, readonly [LogEvent, TraceFacts, LogLevel?]>>> = {
  descriptorsLow: ['node.descriptors.low', { advice: MORE_DESCRIPTORS }],
  refusedForDescriptors: ['node.connection.refused', { why: 'too few file descriptors' }],
  refusedAtLimit: ['node.connection.refused', { why: 'links.connectionsMax is reached' }],
  refusedHosts: ['security.host-refused', { advice: MORE_HOSTS }, 'warn'],
  refusedOrigins: ['security.origin-refused', { advice: MORE_ORIGINS }, 'warn'],
  refusedTokens: ['security.token-refused', { advice: VALID_TOKEN }, 'warn'],
  threadPoolBusy: ['node.thread-pool.busy', { advice: MORE_THREADS }, 'warn'],
  readsFailed: ['disk.unreadable', {}],
};

/** An incident that goes on is logged again after this long. */
const LOG_AGAIN_MS = 60_000;
/** The status has a note for this long after the last incident of a kind. */
const NOTED_MS = 5 * 60_000;

export class Incidents {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #trace: Trace;
  readonly #counts = {
    logLinesDropped: 0,
    descriptorsLow: 0,
    refusedForDescriptors: 0,
    refusedAtLimit: 0,
    refusedHosts: 0,
    refusedOrigins: 0,
    refusedTokens: 0,
    threadPoolBusy: 0,
    readsFailed: 0,
  };
  #lastHost = '';
  #lastOrigin = '';
  #lastTokenPort = '';
  readonly #lastAtMs = new Map<Incident, number>();
  readonly #loggedAtMs = new Map<Incident, number>();

  constructor(clock: Pick<Clock, 'monotonicMs'>, trace: Trace) {
    this.#clock = clock;
    this.#trace = trace;
  }

  get counts(): IncidentCounts {
    return { ...this.#counts };
  }

  add(incident: Incident, facts: TraceFacts = {}): void {
    const nowMs = this.#clock.monotonicMs();
    const count = (this.#counts[incident] += 1);
    this.#lastAtMs.set(incident, nowMs);
    const logged = LOGGED[incident];
    const sinceLoggedMs = nowMs - (this.#loggedAtMs.get(incident) ?? -Infinity);
    if (logged === undefined || sinceLoggedMs < LOG_AGAIN_MS) return;
    this.#loggedAtMs.set(incident, nowMs);
    this.#trace.log(logged[2] ?? 'error', logged[0], { ...logged[1], ...facts, count });
  }

  refusedHost(name: string): void {
    this.#lastHost = shown(name);
    this.add('refusedHosts', { host: this.#lastHost });
  }

  refusedOrigin(header: string): void {
    this.#lastOrigin = shown(header);
    this.add('refusedOrigins', { origin: this.#lastOrigin });
  }

  /** Any token may read the status, so only the log says who the client is. */
  refusedToken(client: { readonly port: string; readonly address: string }): void {
    this.#lastTokenPort = client.port;
    this.add('refusedTokens', { client });
  }

  /** Returns notes on recent incidents. Failed reads are reported by disk-damage.ts instead. */
  notes(self: NodeId): Notes {
    const { logLinesDropped, refusedForDescriptors, refusedAtLimit, refusedOrigins } = this.#counts;
    const note = (incidents: readonly Incident[], what: string, advice: string): string | false => {
      const lastAtMs = Math.max(...incidents.map((each) => this.#lastAtMs.get(each) ?? -Infinity));
      const agoMs = this.#clock.monotonicMs() - lastAtMs;
      const sentence = advice[0]!.toUpperCase() + advice.slice(1);
      return (
        agoMs < NOTED_MS && `${self} ${what}, most recently ${ageText(agoMs)} ago. ${sentence}.`
      );
    };
    return {
      'log-dropped': note(
        ['logLinesDropped'],
        `has dropped ${logLinesDropped} lines of its log`,
        'check the program that reads the log, and the free space on its disk',
      ),
      'descriptors-low': note(
        ['descriptorsLow', 'refusedForDescriptors'],
        `ran out of file descriptors (${refusedForDescriptors} connections refused)`,
        MORE_DESCRIPTORS,
      ),
      'connection-limit': note(
        ['refusedAtLimit'],
        `reached its connection limit (${refusedAtLimit} refused)`,
        MORE_CONNECTIONS,
      ),
      'host-refused': note(
        ['refusedHosts'],
        `refused a request for the host name "${this.#lastHost}" (${this.#counts.refusedHosts} refused in all)`,
        MORE_HOSTS,
      ),
      'origin-refused': note(
        ['refusedOrigins'],
        `refused a browser connection from the origin "${this.#lastOrigin}" (${refusedOrigins} refused in all)`,
        MORE_ORIGINS,
      ),
      'token-refused': note(
        ['refusedTokens'],
        `refused a token on its ${this.#lastTokenPort} port (${this.#counts.refusedTokens} refused in all)`,
        'the log event security.token-refused names the client',
      ),
      'thread-pool-busy': note(
        ['threadPoolBusy'],
        'rejected writes because the thread pool of its process was busy',
        MORE_THREADS,
      ),
    };
  }
}

export const incidentMetrics = (counts: IncidentCounts): readonly Metric[] => [
  total(
    'coterie_log_lines_dropped_total',
    'Log lines dropped because the log consumer did not read them.',
    counts.logLinesDropped,
  ),
  total(
    'coterie_descriptors_low_total',
    'Checks, one per second, that found too few free file descriptors to admit a client.',
    counts.descriptorsLow,
  ),
  counter(
    'coterie_connections_refused_total',
    'Connections rejected because file descriptors ran low or links.connectionsMax was reached.',
    [
      { labels: { reason: 'descriptors' }, value: counts.refusedForDescriptors },
      { labels: { reason: 'limit' }, value: counts.refusedAtLimit },
    ],
  ),
  total(
    'coterie_origins_refused_total',
    'Browser connections rejected because their origin is not allowed.',
    counts.refusedOrigins,
  ),
  total(
    'coterie_tokens_refused_total',
    'Authentication failures due to an unknown, expired or missing token.',
    counts.refusedTokens,
  ),
  total(
    'coterie_thread_pool_busy_total',
    'Checks, one per gossip round, that found a commit waiting for the thread pool.',
    counts.threadPoolBusy,
  ),
  total(
    'coterie_storage_read_errors_total',
    'Reads of the data file that failed because a page is corrupt.',
    counts.readsFailed,
  ),
];
