/**
 * Every limit and interval of a node, in one table: default, bounds, reason, and what turning it
 * costs. The name carries the unit. Each one is a flag, an environment variable and a key of the
 * JSON file (settings.ts), and a row of settings.md, which a test holds true.
 */
import { RECORD_LIMITS } from '../../../core/record/record.ts';
import { bytes, count, live, ms, valuesOf } from './limits.ts';
import type { Limits, ValuesOf } from './limits.ts';

const MiB = 1024 * 1024;
const GiB = 1024 * MiB;
const HOUR_MS = 3_600_000;

export const LIMITS = {
  replica: {
    bufferedObjectsMax: count(
      1000,
      [1, 1_000_000],
      'Records in the write buffer before it is flushed to disk. Higher values mean fewer, larger commits.',
    ),
    bufferedBytesMax: bytes(
      256 * MiB,
      [MiB, 64 * GiB],
      'Size of the write buffer, including data being flushed. When it is full, writes fail with `OVERLOADED`.',
    ),
    logBytes: bytes(
      40 * MiB,
      [MiB, GiB],
      'Size of the write log at which its records are moved to their places. They take up to twice as much memory. Lower values cost more CPU for each write.',
    ),
    hintsMax: count(
      1_000_000,
      [0, 1e9],
      'Most hints (writes kept for an unreachable node) that this node stores. At the limit it refuses new hints and keeps the old ones.',
    ),
    freeBytesMin: bytes(
      64 * MiB,
      [0, 1024 * GiB],
      'Free space, on the disk and inside the data file, below which the node leaves puts to others. Deletes work until a quarter of this (at most 16 MiB) is left on the disk.',
    ),
    rowCacheBytes: bytes(
      64 * MiB,
      [0, 2 * GiB],
      'Memory for caching recently read or written records; 0 turns the cache off. Its index needs another eighth of this.',
    ),
    retryHorizonMs: ms(
      600_000,
      [1000, 24 * HOUR_MS],
      'How long after its first attempt a put may be retried. Later retries fail with `RETRY_TOO_OLD`, because the node may no longer recognise them.',
    ),
    writtenAtAheadMs: ms(
      HOUR_MS,
      [0, 24 * HOUR_MS],
      "How far a client's clock may be ahead before its puts are refused. Otherwise that client would always win under last-write-wins.",
    ),
    siblingsMax: count(
      64,
      [1, 1024],
      'Most siblings (concurrent values) of one key. A put that would add more is refused; merging replicas may exceed the limit.',
    ),
    recordBytesMax: bytes(
      4 * MiB,
      [1024, 16 * MiB],
      'Largest total size of all siblings of one key. A put that would exceed it is refused.',
    ),
    record: {
      vectorEntriesMax: count(
        RECORD_LIMITS.vectorEntriesMax,
        [8, 1024],
        "Most writers in a key's version vector; must be equal on all nodes. With lower values, a stale replica may bring back overwritten values as siblings.",
      ),
      seenPutsMax: count(
        RECORD_LIMITS.seenPutsMax,
        [4, 1024],
        'Put ids kept per key to recognise retries; must be equal on all nodes. With lower values, a late retry may add a sibling.',
      ),
    },
  },
  links: {
    clientFrameBytesMax: bytes(
      2 * MiB,
      [4096, 64 * MiB],
      'Largest message from a client, including its value, key and contexts.',
    ),
    peerFrameBytesMax: bytes(
      32 * MiB,
      [2 * MiB, 256 * MiB],
      'Largest message from another node. It must fit a batch (`hintBatchBytesMax`) plus three times `replica.recordBytesMax`.',
    ),
    fragmentsMax: count(1024, [1, 1_000_000], 'Most WebSocket fragments in one message.'),
    pingsPerSecondMax: count(
      50,
      [1, 100_000],
      'Most pings and unsolicited pongs a second on one connection. A client that sends more is disconnected with code 4429.',
    ),
    connectionsMax: count(
      10_000,
      [1, 1_000_000],
      'Most open connections, of clients and nodes together. Further ones are closed at once.',
    ),
    handshakeTimeoutMs: ms(
      5000,
      [100, 60_000],
      'Time allowed for the HTTP handshake of an incoming or outgoing connection.',
    ),
    heartbeatMs: ms(
      15_000,
      [100, 600_000],
      'Interval between pings. A connection that is silent for two intervals is closed.',
    ),
    closeTimeoutMs: ms(
      5000,
      [100, 60_000],
      'Time allowed for closing a connection, including sending what is still queued.',
    ),
    siteDelayMs: ms(
      0,
      [0, 1000],
      'For test clusters: holds back every message from a node of another site by this much, as distance would.',
    ),
  },
  coordinatorsMax: count(
    4096,
    [1, 1_000_000],
    'Most requests that this node coordinates at once. Further ones wait briefly, or fail with `OVERLOADED`.',
  ),
  turnStepsMax: live.count(
    500_000,
    [1, 1e9],
    'Work that large requests may do before the node serves others; a member or field is about 100 steps. Lower values shorten the waits of small requests, and slow large ones.',
  ),
  throttle: {
    waitingMin: live.count(
      32,
      [1, 1_000_000],
      'Requests that may be under way at this node even when it is overloaded; further ones wait briefly, or fail with `OVERLOADED`. The limit grows to what the node completes in 50 ms, up to 512.',
    ),
    oneKeyMax: live.count(
      8,
      [1, 1_000_000],
      'Most puts of one key that may wait at an overloaded node; further ones fail with `OVERLOADED`. Batched puts may instead make up half of all waiting requests. After the overload, the limit doubles each second. Reads queue instead.',
    ),
    lateMs: live.ms(
      25,
      [1, 10_000],
      'Event-loop delay at which the node counts as overloaded and lets fewer requests wait.',
    ),
  },
  valueBytesMax: live.bytes(
    MiB,
    [1, 16 * MiB],
    'Largest value. Give every node the same limit. At the start it raises `replica.recordBytesMax`, `links.clientFrameBytesMax`, `links.peerFrameBytesMax` and `clientBufferBytesMax` as far as one such value needs, unless you set them. To keep several large siblings, raise `replica.recordBytesMax` too.',
  ),
  collections: {
    membersMax: live.count(
      150_000,
      [10_000, 250_000],
      'Most entries of a set, map, sorted set or list. With higher values, reading a whole one takes more memory.',
    ),
    bytesMax: live.bytes(
      8 * MiB,
      [1, 16 * MiB],
      'Largest total size of the entries of a collection, without scores. `valueBytesMax` applies instead if it is higher.',
    ),
    inlineBytesMax: live.bytes(
      16 * 1024,
      [1, MiB],
      'Size above which a collection is split into segments, so that a change rewrites only a part. Each entry counts at least 16 extra bytes, and a counter more for each restart. Higher values also make segments larger.',
    ),
    cacheBytes: bytes(
      64 * MiB,
      [32 * MiB, 64 * GiB],
      'Memory for segments of large collections that were recently read, received or replaced. Raise it if fetches of segments fail while the nodes are healthy.',
    ),
  },
  inFlightMax: live.count(128, [1, 65_536], 'Most unanswered requests on one client connection.'),
  requestsPerSecondMax: live.count(
    100_000,
    [1, 1_000_000],
    'Most requests a second on one client connection; further ones fail with `OVERLOADED`. A token can have its own limit.',
  ),
  clientBufferBytesMax: live.bytes(
    32 * MiB,
    [MiB, 4 * GiB],
    'Size of unread replies at which a client is disconnected. At half of this its requests fail with `OVERLOADED`, or sooner if all clients together near `allClientsBytesMax`.',
  ),
  allClientsBytesMax: live.bytes(
    0,
    [0, 256 * GiB],
    'Memory for the requests, unread replies and messages of all clients, on both ports. Beyond it, clients that do not read or hold most are disconnected. It is at least 3 times `clientBufferBytesMax`, and 0 means 16 times.',
  ),
  watches: {
    perConnectionMax: live.count(
      16_384,
      [0, 1_000_000],
      'Most open watches and subscriptions on one client connection. Further ones fail with `TOO_MANY_WATCHES`.',
    ),
    perNodeMax: live.count(
      100_000,
      [0, 10_000_000],
      'Most watches that clients have open at this node, and as many subscriptions. Further ones fail with `TOO_MANY_WATCHES`.',
    ),
    changedRowsMax: live.count(
      10_000,
      [2, 1_000_000],
      "Most unread changes of a group's watch before it is reset. Also the most rows whose expiry it reports on time; others wait for the next sweep (`reap.intervalMs`).",
    ),
  },
  peerBufferBytesMax: live.bytes(
    32 * MiB,
    [MiB, 4 * GiB],
    'Most bytes queued for another node. Further messages to that node are dropped. Pub/sub may use an eighth of it.',
  ),
  allPeersBytesMax: live.bytes(
    0,
    [0, 64 * GiB],
    'Most bytes queued for all other nodes together: at least twice `peerBufferBytesMax`, and 0 means no limit. Beyond it, messages are dropped for the nodes that have more than an equal share queued.',
  ),
  defaultR: live.count(
    2,
    [1, 16],
    'Default R: how many replicas must answer a get. Capped at the number of replicas.',
  ),
  defaultW: count(
    2,
    [1, 16],
    'Default W: how many replicas must acknowledge a put. Capped at the number of replicas. It must be equal on all nodes, because rebuilding a node relies on it.',
  ),
  defaultDw: live.count(
    1,
    [0, 16],
    'Default DW: how many replicas must have a put on disk before it succeeds. 0 is faster, but a power cut may lose the put.',
  ),
  requestTimeoutMs: live.ms(5000, [10, 600_000], 'Timeout for requests that do not set their own.'),
  slowRequestMs: live.ms(
    1000,
    [1, 600_000],
    'Requests that take this long are logged, at most ten a second.',
  ),
  patienceMs: live.ms(
    200,
    [1, 60_000],
    'How long to wait for a replica before asking another or a fallback. Lower values cause more handoff.',
  ),
  lingerMs: live.ms(
    1000,
    [0, 60_000],
    'How long a node waits for the remaining replicas after it has replied to the client. Their answers are used for read repair and hints.',
  ),
  flushIntervalMs: ms(
    100,
    [1, 60_000],
    'Longest time that a write stays only in memory when no request needs it on disk. Each wait is random, between half of this and all of it. Lower values mean more commits.',
  ),
  groupCommitMs: ms(
    0,
    [0, 1000],
    'How long concurrent durable writes wait for others to share their commit; up to five times this after a slow commit. A lone write never waits. Higher values mean fewer commits and slower puts.',
  ),
  hintScanIntervalMs: ms(
    1000,
    [10, HOUR_MS],
    'Interval between checks for hints that can be delivered.',
  ),
  hintDeliveryTimeoutMs: ms(
    5000,
    [10, 600_000],
    'How long to wait for a batch of hints to be acknowledged. The time to send the batch at 1 Mbit/s is added.',
  ),
  hintBatchMax: live.count(
    256,
    [1, 65_536],
    'Most hints in one batch; at most 32 to 128 while clients are active. Higher values mean fewer round trips but longer pauses at the receiver.',
  ),
  hintBatchBytesMax: live.bytes(
    MiB / 2,
    [1024, 128 * MiB],
    'Size of one batch of hints, repairs or transferred records. Client requests queue behind a batch: 512 KiB takes 0.8 s at 5 Mbit/s.',
  ),
  readRepairsPerSecondMax: live.count(
    1000,
    [1, 1_000_000],
    'Most read repairs a second. Anti-entropy (the background comparison of replicas) repairs the rest.',
  ),
  exchangeIntervalMs: live.ms(
    10_000,
    [100, 24 * HOUR_MS],
    'Interval between anti-entropy exchanges, in which a node compares its data with another. An exchange between equal replicas costs one small message.',
  ),
  siteExchangeIntervalMs: live.ms(
    5000,
    [100, 24 * HOUR_MS],
    'Interval at which a node compares its data with one node of another site, to find writes that were lost on their way. Lower values find them sooner, and cost more bytes between sites.',
  ),
  exchangeAnswerTimeoutMs: ms(
    2000,
    [100, 600_000],
    'How long an exchange waits for the other node before it gives up. It is tried again later.',
  ),
  exchangeRepairTimeoutMs: ms(
    10_000,
    [100, 600_000],
    'How long an exchange waits for a step that writes to disk. For a batch of records, the time to send `hintBatchBytesMax` at 1 Mbit/s is added.',
  ),
  lookAgainMs: ms(
    1000,
    [10, 600_000],
    'How long a difference between replicas must last before anti-entropy repairs it. A newer one may be a write still in progress.',
  ),
  looksMax: count(
    10_000,
    [1, 1_000_000],
    'Most differences per peer that wait for `lookAgainMs` to pass. With more, the two nodes catch up by streams.',
  ),
  reap: {
    scanIntervalMs: ms(
      HOUR_MS,
      [1000, 7 * 24 * HOUR_MS],
      "Interval between scans of this node's records for tombstones (markers of deleted values) to purge.",
    ),
    intervalMs: ms(
      60_000,
      [1000, 24 * HOUR_MS],
      'Interval between the rounds in which nodes agree to purge tombstones. Also the shortest interval between sweeps for expired values, unless the disk is running out of room.',
    ),
    fenceDelayMs: ms(
      30_000,
      [100, HOUR_MS],
      'How long after a purge round starts nodes still accept writes that were sent before it. Requests that take longer may fail.',
    ),
    batchMax: count(
      250,
      [1, 100_000],
      'Most records that the nodes confirm for purging in one batch.',
    ),
    candidatesMax: count(
      20_000,
      [1, 10_000_000],
      'Most records queued for purging, at about 100 bytes of memory each. The scan pauses while the queue is full.',
    ),
    expiredBytesMin: bytes(
      128,
      [0, 2 ** 30],
      'Smallest expired typed key that is deleted early to free its bytes. Smaller ones wait to be purged, since a tombstone takes about as much room.',
    ),
    pruneAtLeast: count(
      16,
      [1, 10_000],
      'How many obsolete version entries and put ids a live record must have before they are removed.',
    ),
  },
  removedReturnMs: ms(
    7 * 24 * HOUR_MS,
    [1000, 365 * 24 * HOUR_MS],
    'How long a removed node may still come back and hand over its data. Only time in which the members run counts. No tombstones are purged meanwhile; `coterie node remove --gone` ends the wait.',
  ),
  repairPaceMs: live.ms(
    0,
    [0, 60_000],
    'Shortest pause after each batch of 128 repaired or streamed keys, or 64 keys handed over. Higher values make that work slower and lighter.',
  ),
  streams: {
    pageBytes: live.bytes(
      MiB,
      [1, 16 * MiB],
      'Largest page of records in a stream that fills a partition. Pages are at most a quarter of this while clients are active, and smaller on a slow link.',
    ),
    windowPages: live.count(
      4,
      [1, 64],
      'Most pages that this node has asked for and not yet written to disk. Higher values help on long links and take more memory.',
    ),
    bytesPerSecondMin: live.bytes(
      8 * MiB,
      [0, 64 * GiB],
      'Rate at which this node restores missing copies, by streams, hints or repairs, even if that slows clients. With 0, clients always come first.',
    ),
    moveBytesPerSecondMin: live.bytes(
      8 * MiB,
      [0, 64 * GiB],
      'The same for the partitions that this node takes over in a join or a leave, which have all their copies, and for the backups that it sends. It gives way while requests fail, or take over a fifth of `requestTimeoutMs`.',
    ),
    bytesPerSecondMax: live.bytes(
      0,
      [0, 64 * GiB],
      'Highest rate at which this node receives streams; 0 means no limit. It overrides both of these rates.',
    ),
  },
  scrubIntervalMs: live.ms(
    24 * HOUR_MS,
    [1000, 720 * HOUR_MS],
    'Time from the start of one scrub to that of the next, or up to a tenth less. Scrubs check every record on this node and repair damage.',
  ),
  scrubPaceMs: live.ms(
    1000,
    [0, 60_000],
    'Pause after every 256 scrubbed records (fewer if they are large). The default shrinks as far as needed to keep `scrubIntervalMs`. Any other value is kept.',
  ),
  admission: {
    thresholdMs: live.ms(
      50,
      [1, 60_000],
      'Target for the 99th percentile latency of reads and writes. Lower values make background work yield to clients sooner.',
    ),
    slicesMin: live.count(
      4,
      [1, 100],
      'Percentage of time that background work (handoff, repair, transfers, purging, scrubs, backups) may always use. Higher values repair faster but slow clients more.',
    ),
    slicesStep: live.count(
      5,
      [1, 100],
      'Percentage points that the share of background work gains each second while requests are fast, or loses while it is unused. Higher values reach full speed sooner.',
    ),
    restMaxMs: live.ms(
      1000,
      [10, 60_000],
      'Longest pause between two steps of a background task, however busy the node is.',
    ),
  },
  admissionTickMs: ms(
    1000,
    [10, 60_000],
    'How often the share of background work is adjusted to the latency of requests.',
  ),
  gossipIntervalMs: ms(
    1000,
    [10, 600_000],
    'How often a node exchanges membership information with a random other node.',
  ),
  detectorTickMs: ms(
    250,
    [10, 60_000],
    'How often a node checks whether other nodes have stopped answering.',
  ),
  neighbours: count(
    10,
    [2, 1000],
    'How many other nodes a node always stays connected to, pings and gossips with. Connections to the rest are opened when they are needed.',
  ),
  idlePingIntervalMs: ms(
    1000,
    [10, 600_000],
    'How often a node pings one of the neighbours that no request uses, in rotation. Lower values notice a dead node sooner in an idle cluster, and cost more CPU.',
  ),
  linkIdleMs: ms(
    60_000,
    [100, 24 * HOUR_MS],
    'How long a connection to a node that is no neighbour stays open without use. The next request to that node waits for a new connection.',
  ),
  suspicion: {
    unansweredMs: ms(
      200,
      [10, 600_000],
      'How long a node may leave a request unanswered before other replicas are preferred, and changes of its typed keys are held back. With lower values, a dead node slows fewer requests.',
    ),
    suspectAfterMs: ms(
      750,
      [10, 600_000],
      'How long a node may be silent after a request, a ping or a new connection before it is suspect and other replicas are preferred. Lower values cause false alarms when a process pauses.',
    ),
    downAfterMs: ms(
      1500,
      [20, 600_000],
      'How long a node may be silent after a request, a ping or a new connection before it counts as down and fallback nodes take its writes. Lower values cause more hints; higher values slow failover.',
    ),
    slowFactor: count(
      5,
      [2, 1000],
      'A node whose pings take this many times longer than usual counts as slow, and other replicas are preferred.',
    ),
    slowAtLeastMs: ms(
      20,
      [1, 60_000],
      'A node that answers pings within this time never counts as slow.',
    ),
  },
  asideFactor: live.count(
    5,
    [0, 1000],
    'This node steps aside if its process, disk or network is this many times slower than that of every peer. 0 turns that off, as for a node that is far away on purpose.',
  ),
  redialMinMs: ms(
    50,
    [1, 60_000],
    'Delay before the first attempt to reconnect to a node, with random jitter.',
  ),
  redialMaxMs: ms(
    1000,
    [1, 600_000],
    'Longest delay between attempts to reconnect to a node. It grows in proportion beyond ten peers, and while more than `neighbours` nodes are unreachable.',
  ),
  helloTimeoutMs: ms(
    5000,
    [100, 60_000],
    'How long a new connection may take to send its first message before it is closed.',
  ),
  restartBackoffMs: ms(
    50,
    [1, 5000],
    'Delay before a crashed internal task (an actor) restarts. It doubles with each crash, up to 5 s.',
  ),
  restartsMax: count(
    10,
    [0, 1000],
    'How often one actor may crash within a minute before the node stops with an error.',
  ),
  drainTimeoutMs: ms(
    10_000,
    [0, HOUR_MS],
    'How long a stopping node waits for requests in progress, and for its clients to leave.',
  ),
  lockWaitMs: ms(
    30_000,
    [0, HOUR_MS],
    'How long a starting node waits for a data directory that another process holds. With 0 it fails at once.',
  ),
} as const satisfies Limits;

/** The numbers a node runs with, named as in the table. */
export type Config = ValuesOf<typeof LIMITS>;
export type ReplicaLimits = Config['replica'];

export const DEFAULT_CONFIG: Config = valuesOf(LIMITS);
