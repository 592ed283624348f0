/**
 * Every limit and interval of a node, in one table: default, bounds, reason, and what turning it
 * costs. The name carries the unit. Each one is a flag, an environment variable and a key of the
 * JSON file (settings.ts), and a row of CONFIGURATION.md, which a test holds true.
 */
import { RECORD_LIMITS } from '../../core/record/record.ts';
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
      'Objects in the memory buffer before a flush (paper § 6.1: 1,000). More: fewer, larger commits.',
    ),
    bufferedBytesMax: bytes(
      256 * MiB,
      [MiB, 64 * GiB],
      'Bytes in the memory buffer, including those being flushed. Beyond it writes are `OVERLOADED`, since the disk is far behind.',
    ),
    hintsMax: count(
      1_000_000,
      [0, 1e9],
      'Hints kept for other nodes. A full store refuses new ones and never drops old ones.',
    ),
    freeBytesMin: bytes(
      64 * MiB,
      [0, 1024 * GiB],
      'With less room on the disk and inside the data file a node leaves puts to the others. Deletes go on down to a reserve on the disk: a quarter of this, at most 16 MiB.',
    ),
    rowCacheBytes: bytes(
      64 * MiB,
      [0, 2 * GiB],
      'Memory for recently read or written rows, which then need no search on disk; 0: none. Its index takes an eighth more.',
    ),
    retryHorizonMs: ms(
      600_000,
      [1000, 24 * HOUR_MS],
      'An older retry is refused as unknown, since the put may have been forgotten.',
    ),
    writtenAtAheadMs: ms(
      HOUR_MS,
      [0, 24 * HOUR_MS],
      'A client clock that is further ahead is wrong, and would win every last-write-wins.',
    ),
    siblingsMax: count(64, [1, 1024], 'Siblings of one key at minting; a merge never refuses.'),
    recordBytesMax: bytes(
      4 * MiB,
      [1024, 16 * MiB],
      'Value bytes of all siblings of one key at minting.',
    ),
    record: {
      vectorEntriesMax: count(
        RECORD_LIMITS.vectorEntriesMax,
        [8, 1024],
        'Writers that a version vector remembers; must be equal on all nodes. Fewer: old replicas may bring back false siblings.',
      ),
      seenPutsMax: count(
        RECORD_LIMITS.seenPutsMax,
        [4, 1024],
        'Put ids that a record remembers; must be equal on all nodes. Fewer: a late retry may make a sibling.',
      ),
    },
  },
  links: {
    clientFrameBytesMax: bytes(
      2 * MiB,
      [4096, 64 * MiB],
      'Largest frame from a client: a value, its key and its contexts.',
    ),
    peerFrameBytesMax: bytes(
      32 * MiB,
      [2 * MiB, 256 * MiB],
      'Largest frame from another node: a batch of records, the last of them perhaps merged from what three owners took.',
    ),
    fragmentsMax: count(
      1024,
      [1, 1_000_000],
      'Pieces of one message; each costs an object, however small.',
    ),
    pingsPerSecondMax: count(
      50,
      [1, 100_000],
      'Pings answered within one second; a client that sends more is cut off with 4429.',
    ),
    connectionsMax: count(
      10_000,
      [1, 1_000_000],
      'Open sockets, upgraded or not; further ones are dropped at once.',
    ),
    handshakeTimeoutMs: ms(
      5000,
      [100, 60_000],
      'Time for a whole HTTP request, and for the answer to our own.',
    ),
    heartbeatMs: ms(
      15_000,
      [100, 600_000],
      'Pause between pings. A connection silent for two of them is half open, and cut.',
    ),
    closeTimeoutMs: ms(
      5000,
      [100, 60_000],
      'How long a goodbye may take, sending what was queued included.',
    ),
  },
  coordinatorsMax: count(
    4096,
    [1, 1_000_000],
    'Coordinators alive at once; one more is answered OVERLOADED at birth.',
  ),
  throttle: {
    waitingMin: live.count(
      32,
      [1, 1_000_000],
      'Requests that may always wait at this node, however late it is; one more is OVERLOADED. If it can do more than this in 50 ms, that many may wait, up to 512. Less: shorter waits, but bursts are refused.',
    ),
    oneKeyMax: live.count(
      8,
      [1, 1_000_000],
      'Requests for one key that may wait while this node is late, or was within the last second; one more is OVERLOADED. While a key keeps asking for more, the number doubles each second. Otherwise one hot key would shut out all others.',
    ),
    lateMs: live.ms(
      25,
      [1, 10_000],
      'If timers fire this much too late, the process has too much to do, and fewer requests may wait.',
    ),
  },
  valueBytesMax: live.bytes(
    MiB,
    [1, 16 * MiB],
    'Largest value; the paper stores objects under 1 MB. Nodes that a put is forwarded to check it, too.',
  ),
  inFlightMax: live.count(128, [1, 65_536], 'Requests in flight on one client connection.'),
  requestsPerSecondMax: live.count(
    100_000,
    [1, 1_000_000],
    'Requests of one client connection within a second; one more is OVERLOADED. Tokens may have their own.',
  ),
  clientBufferBytesMax: live.bytes(
    32 * MiB,
    [MiB, 4 * GiB],
    'A client with more unread answers is cut off. With half as many it is OVERLOADED, or with less if all clients together have 16 times as many.',
  ),
  peerBufferBytesMax: live.bytes(
    32 * MiB,
    [MiB, 4 * GiB],
    'Bytes queued to one peer before its mail is dropped: a full link loses mail.',
  ),
  defaultR: live.count(
    2,
    [1, 16],
    'R of a get that names none; clamped to the number of owners (paper § 6: 3, 2, 2).',
  ),
  defaultW: count(
    2,
    [1, 16],
    'W of a put that names none; clamped to the number of owners. Refills rely on it: equal on all nodes.',
  ),
  defaultDw: live.count(
    1,
    [0, 16],
    'Durable copies of a put that names none. 0: faster, and a power cut may lose it.',
  ),
  requestTimeoutMs: live.ms(5000, [10, 600_000], 'Deadline of a request that names none.'),
  slowRequestMs: live.ms(
    1000,
    [1, 600_000],
    'A request that took this long is logged, at most ten of them a second.',
  ),
  patienceMs: live.ms(
    200,
    [1, 60_000],
    'Silence of a replica before another one, or a fallback, is asked. Less: more copies to hand back.',
  ),
  lingerMs: live.ms(
    1000,
    [0, 60_000],
    'How long a coordinator waits for late answers after its reply, for read repair and hints.',
  ),
  flushIntervalMs: ms(
    100,
    [1, 60_000],
    'Longest time that an unhurried write stays in memory (paper § 6.1). Each time is drawn from the upper half, so that replicas do not flush in step. Less: more commits.',
  ),
  groupCommitMs: ms(
    1,
    [0, 1000],
    'How long the first durable write waits for others to share its commit. Writes that come during a commit wait as long as it took, but at most five times this.',
  ),
  hintScanIntervalMs: ms(1000, [10, HOUR_MS], 'Pause between scans of the hints.'),
  hintDeliveryTimeoutMs: ms(
    5000,
    [10, 600_000],
    'Silence after a batch of hints before it counts as not delivered, besides the time it takes at a megabit a second.',
  ),
  hintBatchMax: live.count(
    256,
    [1, 65_536],
    'Hints in one delivery; more: fewer round trips, longer pauses of the receiver.',
  ),
  hintBatchBytesMax: live.bytes(
    MiB / 2,
    [1024, 128 * MiB],
    'Bytes of one delivery: of hints, of anti-entropy, or of what is given away. Requests wait behind it: at 5 Mbit/s for 0.8 s at 512 KiB.',
  ),
  readRepairsPerSecondMax: live.count(
    1000,
    [1, 1_000_000],
    'Read repairs in a second; anti-entropy does the rest.',
  ),
  exchangeIntervalMs: live.ms(
    10_000,
    [100, 24 * HOUR_MS],
    'Pause between two anti-entropy exchanges of a node; equal replicas cost one small message.',
  ),
  exchangeAnswerTimeoutMs: ms(
    2000,
    [100, 600_000],
    'Silence of a peer after which an exchange is given up, to be tried again later.',
  ),
  exchangeRepairTimeoutMs: ms(
    10_000,
    [100, 600_000],
    'The same while a peer first makes durable what it holds, or both sides a batch: then besides the time that `hintBatchBytesMax` takes at a megabit a second.',
  ),
  lookAgainMs: ms(
    1000,
    [10, 600_000],
    'A difference is repaired if it lasts this long: before, it may be a write in flight.',
  ),
  looksMax: count(
    10_000,
    [1, 1_000_000],
    'Differences remembered for a second look, per peer; the others are found again later.',
  ),
  reap: {
    scanIntervalMs: ms(
      HOUR_MS,
      [1000, 7 * 24 * HOUR_MS],
      "Pause between two walks over this node's records in search of what can be forgotten.",
    ),
    intervalMs: ms(
      60_000,
      [1000, 24 * HOUR_MS],
      'Pause between two rounds of agreement on what is forgotten, if there is anything; also the least between two sweeps for expired values.',
    ),
    fenceDelayMs: ms(
      30_000,
      [100, HOUR_MS],
      'Time from the opening of a round to its fence; requests that take longer may fail.',
    ),
    batchMax: count(250, [1, 100_000], 'Records that members testify at once.'),
    candidatesMax: count(
      20_000,
      [1, 10_000_000],
      'Candidates in memory, about 100 bytes each; the walk goes on when they are forgotten.',
    ),
    pruneAtLeast: count(
      16,
      [1, 10_000],
      'Version entries and put ids that nobody needs any more, before a living record is pruned.',
    ),
  },
  removedReturnMs: ms(
    7 * 24 * HOUR_MS,
    [1000, 365 * 24 * HOUR_MS],
    'How long a removed node may come back and hand over what it holds, counted by members while they run; nothing is reaped before.',
  ),
  repairPaceMs: live.ms(
    0,
    [0, 60_000],
    'Least rest after each batch of repaired (128) or moved (64) keys. More: slower and gentler than admission grants.',
  ),
  scrubIntervalMs: live.ms(
    24 * HOUR_MS,
    [1000, 720 * HOUR_MS],
    'Pause between two rounds over all rows of the node, in which damage is found and mended.',
  ),
  scrubPaceMs: live.ms(
    1000,
    [0, 60_000],
    'Least rest after each 256 rows of such a round, or fewer large ones. Less: done sooner, reads more of the disk.',
  ),
  admission: {
    thresholdMs: live.ms(
      50,
      [1, 60_000],
      'Near this p99 of reads and writes, and above, background work yields as soon as clients wait somewhat longer than usual (paper § 6.5). Less: it yields sooner.',
    ),
    slicesMin: live.count(
      4,
      [1, 100],
      'Hundredths of the time that background work always gets. More: heals faster, disturbs clients more.',
    ),
    slicesStep: live.count(
      5,
      [1, 100],
      'Slices added each second while requests are quick and work fills them, or taken back if not. More: at speed sooner, clients feel it sooner.',
    ),
    restMaxMs: live.ms(
      1000,
      [10, 60_000],
      'Longest rest of a background task between two steps: however slow, it goes on.',
    ),
  },
  admissionTickMs: ms(
    1000,
    [10, 60_000],
    'How often slices are weighed anew against what clients had to wait.',
  ),
  gossipIntervalMs: ms(
    1000,
    [10, 600_000],
    'One gossip round with a random peer (paper § 4.8: every second).',
  ),
  detectorTickMs: ms(250, [10, 60_000], "How often peers' silence is looked at."),
  suspicion: {
    unansweredMs: ms(
      200,
      [10, 600_000],
      'Silence after a question before a peer is asked last. Less: a dead peer costs fewer slow requests.',
    ),
    suspectAfterMs: ms(
      750,
      [10, 600_000],
      'Silence of a peer before it is asked last. Less: false alarms whenever a process pauses.',
    ),
    downAfterMs: ms(
      1500,
      [20, 600_000],
      'Silence of a peer before fallbacks take its writes. Less: more hints; more: slower failover.',
    ),
    slowFactor: count(
      5,
      [2, 1000],
      'A peer whose pings take this many times what is usual is asked last.',
    ),
    slowAtLeastMs: ms(20, [1, 60_000], 'A peer that answers pings within this is never slow.'),
  },
  redialMinMs: ms(50, [1, 60_000], 'First pause before a broken link is dialled again; jittered.'),
  redialMaxMs: ms(1000, [1, 600_000], 'Longest such pause.'),
  helloTimeoutMs: ms(5000, [100, 60_000], 'A connection without a hello by then is cut off.'),
  restartBackoffMs: ms(50, [1, 5000], 'A crashed actor restarts after this; doubled up to 5 s.'),
  restartsMax: count(
    10,
    [0, 1000],
    'Crashes of one actor within a minute before the node gives up.',
  ),
  drainTimeoutMs: ms(
    10_000,
    [0, HOUR_MS],
    'How long a stopping node waits for requests in flight.',
  ),
} as const satisfies Limits;

/** The numbers a node runs with, named as in the table. */
export type Config = ValuesOf<typeof LIMITS>;
export type ReplicaLimits = Config['replica'];

export const DEFAULT_CONFIG: Config = valuesOf(LIMITS);
