/**
 * What a node can say of itself in numbers, as data: Prometheus names, units and help texts. Read
 * when somebody asks; only requests are counted as they pass (meters.ts).
 */
import type { Metric } from '../ports/metric.ts';
import type { Storage } from '../ports/storage.ts';
import type { Organs } from './organs.ts';
import { incidentMetrics } from './telemetry/incidents.ts';
import type { Meters } from './telemetry/meters.ts';
import { counter, gauge, histogram, one, total } from './telemetry/metric-kinds.ts';
import { NODE_STATES } from './telemetry/status.ts';
import type { NodeState, Status } from './telemetry/status.ts';

type MetricParts = Organs & {
  readonly storage: Storage;
  readonly state: NodeState;
  readonly status: Status;
};

export const metricsOf = (parts: MetricParts): readonly Metric[] => {
  const { status, state, meters, storage, store, clocks, peers, router } = parts;
  const hints = store.hints.gauges(clocks.nowMs());
  const usage = storage.usage();
  const pages = storage.pages?.() ?? [];
  const others = status.nodes.filter(({ id }) => id !== status.node);
  const own = status.nodes.find(({ id }) => id === status.node);
  return [
    ...requestMetrics(meters),
    gauge(
      'coterie_state',
      '1 for the state this node is in, 0 for the others.',
      NODE_STATES.map((each) => ({ labels: { state: each }, value: Number(each === state) })),
    ),
    gauge('coterie_feature_enabled', '1 if a cluster feature is enabled, 0 while it waits.', [
      ...status.features.enabled.map((feature) => ({ labels: { feature }, value: 1 })),
      ...status.features.pending.map(({ feature }) => ({ labels: { feature }, value: 0 })),
    ]),
    one('coterie_coordinators', 'Coordinators alive: requests being served.', status.coordinators),
    one('coterie_requests_waiting', 'Requests that are not answered yet.', router.waiting),
    one(
      'coterie_requests_waiting_limit',
      'How many may be: it sinks while the event loop is late, and the others are OVERLOADED.',
      router.room,
    ),
    one('coterie_client_connections', 'Open connections of clients.', status.clients),
    one(
      'coterie_buffered_objects',
      'Objects in the memory buffer, not yet on disk.',
      status.buffered,
    ),
    one(
      'coterie_partitions_owned',
      'Partitions this node owns a replica of.',
      own?.partitions ?? 0,
    ),
    one(
      'coterie_partitions_incomplete',
      'Owned partitions that are being refilled: their reads are NOT_READY.',
      status.incomplete,
    ),
    gauge(
      'coterie_peer_up',
      '1 if the peer is healthy as this node sees it, 0.5 suspect, 0 down.',
      others.map(({ id, health }) => ({ labels: { peer: id }, value: UP[health] ?? 0 })),
    ),
    total(
      'coterie_peer_mail_dropped_total',
      'Messages lost because a link was absent or full.',
      status.peerMailDropped,
    ),
    gauge(
      'coterie_hints',
      'Hints kept for a node that missed writes.',
      hints.map(({ target, count }) => ({ labels: { target }, value: count })),
    ),
    gauge(
      'coterie_hint_oldest_age_seconds',
      'Age of the oldest hint kept for a node.',
      hints.map(({ target, oldestMs }) => ({ labels: { target }, value: oldestMs / 1000 })),
    ),
    counter(
      'coterie_row_cache_reads_total',
      'Rows that gets and puts read of what is stored: found in memory, or read from the disk.',
      (['hits', 'misses'] as const).map((outcome) => ({
        labels: { outcome },
        value: status.rowCache[outcome],
      })),
    ),
    one(
      'coterie_row_cache_bytes',
      'Memory that cached rows have taken; it grows up to replica.rowCacheBytes.',
      status.rowCache.bytes,
    ),
    total(
      'coterie_damaged_rows_total',
      'Reads that found a damaged row since the start.',
      status.damaged,
    ),
    total(
      'coterie_read_repairs_total',
      'Records sent to owners that a read found behind.',
      status.readRepairs.sent,
    ),
    total(
      'coterie_read_repairs_skipped_total',
      'Owners that a read found behind and left to anti-entropy: there were too many.',
      status.readRepairs.skipped,
    ),
    total('coterie_scrub_rows_total', 'Rows that scrubbing has looked at.', status.scrub.rows),
    counter(
      'coterie_scrub_found_total',
      'What scrubbing found wrong: damaged and misplaced rows, miscounted leaves of trees, damaged rows of the log, damaged hints.',
      (['damaged', 'misplaced', 'miscounted', 'logged', 'hints'] as const).map((kind) => ({
        labels: { kind },
        value: status.scrub[kind],
      })),
    ),
    counter(
      'coterie_peer_nonsense_total',
      'What peers said that cannot be, and that was passed over, by what it was about.',
      [...meters.nonsense].map(([about, value]) => ({ labels: { about }, value })),
    ),
    one('coterie_storage_file_bytes', 'Size of the data file.', usage.fileBytes),
    one('coterie_storage_free_bytes', 'Free bytes on the disk of the data file.', usage.freeBytes),
    ...incidentMetrics(status.incidents),
    ...backgroundMetrics(status),
    gauge(
      'coterie_peer_clock_offset_seconds',
      "How far a peer's wall clock is ahead of this node's, as of the scrape before.",
      [...clocks.offsets(peers.linked)].map(([peer, ms]) => ({
        labels: { peer },
        value: ms / 1000,
      })),
    ),
    gauge(
      'coterie_storage_pages',
      'Pages of the data file by table; `free` may be used again.',
      pages.map(({ table, pages: value }) => ({ labels: { table }, value })),
    ),
    gauge(
      'coterie_storage_entries',
      'Entries by table.',
      pages.flatMap(({ table, entries }) =>
        entries === undefined ? [] : [{ labels: { table }, value: entries }],
      ),
    ),
  ];
};

/** When the certificate of the listening port ends; nothing without one. */
export const certificateMetrics = (endsMs: number | undefined): readonly Metric[] =>
  endsMs === undefined
    ? []
    : [
        one(
          'coterie_certificate_expiry_timestamp_seconds',
          'When the certificate of the listening port ends, seconds since 1970.',
          endsMs / 1000,
        ),
      ];

const UP: Readonly<Record<string, number>> = { healthy: 1, suspect: 0.5 };

const requestMetrics = (meters: Meters): readonly Metric[] => [
  histogram(
    'coterie_request_duration_seconds',
    'Time from a request to its answer at this node, by operation and outcome (ok or an error code).',
    meters.durations,
  ),
  histogram('coterie_value_bytes', 'Bytes of the values written and read.', meters.valueBytes),
  histogram(
    'coterie_get_siblings',
    'Concurrent values of a key that a get found.',
    meters.siblings,
  ),
];

/** Of the work that nobody waits for. */
const backgroundMetrics = ({ repair, transfers, admission }: Status): readonly Metric[] => {
  const byPeer = (of: (report: Status['repair'][number]) => number) =>
    repair.map((report) => ({ labels: { peer: report.peer }, value: of(report) }));
  return [
    counter(
      'coterie_exchanges_total',
      'Anti-entropy exchanges begun with a co-owner.',
      byPeer(({ exchanges }) => exchanges),
    ),
    counter(
      'coterie_exchanges_abandoned_total',
      'Exchanges given up because the peer fell silent.',
      byPeer(({ abandoned }) => abandoned),
    ),
    counter('coterie_repaired_records_total', 'Records that differed, by who had them.', [
      ...repair.map(({ peer, pulled }) => ({ labels: { peer, way: 'pulled' }, value: pulled })),
      ...repair.map(({ peer, pushed }) => ({ labels: { peer, way: 'pushed' }, value: pushed })),
    ]),
    gauge(
      'coterie_exchange_equal_age_seconds',
      'Time since this node was last found equal with a co-owner.',
      repair.flatMap(({ peer, equalSinceMs }) =>
        equalSinceMs === undefined ? [] : [{ labels: { peer }, value: equalSinceMs / 1000 }],
      ),
    ),
    gauge(
      'coterie_partitions_moving',
      'Partitions on the move, by the part this node has in it; departing: also kept for one that is down.',
      [
        { labels: { part: 'arriving' }, value: transfers.arriving },
        { labels: { part: 'departing' }, value: transfers.departing },
        { labels: { part: 'anywhere' }, value: transfers.moving },
      ],
    ),
    total(
      'coterie_transferred_records_total',
      'Records given away to their new owners.',
      transfers.recordsGiven,
    ),
    one(
      'coterie_background_slices',
      'Hundredths of the time that background work may take.',
      admission.slices,
    ),
    counter(
      'coterie_background_seconds_total',
      'Time of background tasks, by what it was spent on.',
      admission.tasks.flatMap(({ task, workedMs, restedMs }) => [
        { labels: { task, spent: 'working' }, value: workedMs / 1000 },
        { labels: { task, spent: 'resting' }, value: restedMs / 1000 },
      ]),
    ),
    gauge(
      'coterie_foreground_p99_seconds',
      'p99 of the last minute that background work is weighed against.',
      [
        { labels: { op: 'read' }, value: (admission.readP99Ms ?? NaN) / 1000 },
        { labels: { op: 'write' }, value: (admission.writeP99Ms ?? NaN) / 1000 },
      ].filter(({ value }) => !Number.isNaN(value)),
    ),
  ];
};
