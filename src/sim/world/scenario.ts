/**
 * What one seed means, drawn as data before anything runs: the cluster, the strikes of faults and
 * the operations of the clients. The world skips what does not apply, so any part can be left out
 * without changing the rest: that is how a story is shrunk.
 */
import { DEFAULT_CONFIG } from '../../node/config/config.ts';
import type { Config } from '../../node/config/config.ts';
import type { Random } from '../../ports/random.ts';
import type { PutCommand } from '../../wire/peer-messages.ts';
import type { FaultName } from './fault-names.ts';
import { DRIFT_MAX, FAULTS, FAULT_NAMES } from './faults.ts';
import { MOVES } from './moves.ts';
import type { NetworkFaults } from '../runtime/network.ts';
import { randomStream } from '../runtime/random.ts';
import { siteLayoutOf } from './site-layout.ts';
import type { SiteLayout } from './site-layout.ts';
import { STRONG_FAULTS } from './strong-faults.ts';

/** One strike of a fault. Places and sizes are fractions, so that they fit any number of nodes. */
export type Strike = {
  readonly index: number;
  readonly kind: FaultName;
  readonly atMs: number;
  readonly where: number;
  readonly other: number;
  readonly size: number;
  readonly chance: number;
};

/** One operation of a client. */
export type OperationPlan = {
  readonly index: number;
  readonly client: number;
  /** Pause after the client's previous operation, ms. */
  readonly pauseMs: number;
  readonly key: number;
  /**
   * `update`: get, then put with its context; `blind`: put without one; `follow`: put with the
   * context that the client's last put of the key returned; `scan`: put a fresh key, then scan its
   * partition, or that of the key written last if no fresh one is left.
   */
  readonly kind: 'update' | 'blind' | 'follow' | 'delete' | 'read' | 'scan';
  readonly mode: 'causal' | 'last-write-wins';
  /** Undefined: the cluster's default. */
  readonly r: number | undefined;
  readonly w: number | undefined;
  readonly dw: number | undefined;
  readonly strict: boolean;
  /** The condition of a causal put or delete (A12). */
  readonly onlyIf: PutCommand['onlyIf'];
  /** How long its value lives, ms; undefined: for ever. */
  readonly ttlMs: number | undefined;
  /** The node of each try, as a fraction. */
  readonly via: readonly number[];
  /** By try: whether the answer is lost on the way to the client. */
  readonly deaf: readonly boolean[];
  /** `hedged`: a put also goes to a second node at once. `again`: it is sent again once applied. */
  readonly twice: 'no' | 'hedged' | 'again';
};

export type Scenario = {
  readonly seed: number;
  /** Nodes that found the cluster. */
  readonly founders: number;
  /** Nodes waiting to join. */
  readonly spares: number;
  readonly zones: number;
  /** Undefined for a cluster that names no site. */
  readonly layout: SiteLayout | undefined;
  /** N as the cluster is founded with. R and W of `config` overlap under it. */
  readonly n: number;
  readonly keys: readonly string[];
  /** Those of `keys` that are put only once, just before their partition is scanned. */
  readonly freshKeys: readonly string[];
  readonly clients: number;
  readonly config: Config;
  /** Whether deletes are old enough to be forgotten within the run. */
  readonly forgets: boolean;
  /** `tiny`: K and M of A6 so small that records are truncated all the time. */
  readonly limits: 'roomy' | 'tiny';
  /** No fault loses data, and anti-entropy rests: hints alone must make owners equal. */
  readonly hintsOnly: boolean;
  /** Cluster features are held back, so partitions move as they do beside an older release. */
  readonly holdsFeatures: boolean;
  /** Whether a prefix is strong from the founding, or an operator adds one while faults strike. */
  readonly strong: 'founded' | 'added' | undefined;
  readonly network: NetworkFaults;
  /** How far each client's clock is off, ms. */
  readonly clientSkewMs: readonly number[];
  readonly strikes: readonly Strike[];
  readonly operations: readonly OperationPlan[];
  /** Nodes that die at the end of the faults and never come back. */
  readonly leftDead: number;
  /** Whether an operator removes the dead as calm begins, or only if nothing else helps. */
  readonly removesDead: boolean;
};

export type ScenarioOptions = {
  /** Nodes that found the cluster, and its first N. */
  readonly nodes?: number | undefined;
  readonly n?: number | undefined;
  /** Whether the cluster has several sites, or gains them. By default one seed in five does. */
  readonly sites?: boolean | undefined;
  /** Whether there are clients of strong keys. By default one seed in five has them. */
  readonly strong?: boolean | undefined;
  readonly keys?: number | undefined;
  readonly clients?: number | undefined;
  readonly operations?: number | undefined;
  /** Kinds of faults that may strike; `network`: loss, duplication and reordering of frames. */
  readonly faults?: 'all' | 'none' | readonly (FaultName | 'network')[] | undefined;
  readonly limits?: 'roomy' | 'tiny' | undefined;
  /** Values are baskets of a merger on trial: all keys are written causally, none is truncated. */
  readonly baskets?: boolean | undefined;
  /** Only these strikes and operations, by index. */
  readonly onlyStrikes?: readonly number[] | undefined;
  readonly onlyOperations?: readonly number[] | undefined;
};

/** With one founder an operator may replace the only node that holds anything. */
const LEAST = { nodes: 2, n: 1, keys: 1, clients: 1, operations: 1 } as const;

/** Throws RangeError for options that no run can have. */
export const checkWishes = (wishes: ScenarioOptions): void => {
  for (const [name, least] of Object.entries(LEAST)) {
    const count = wishes[name as keyof typeof LEAST] ?? least;
    if (Number.isInteger(count) && count >= least) continue;
    throw new RangeError(`${name}: expected ${least} at least, found ${count}`);
  }
  const { faults = 'all', limits = 'roomy' } = wishes;
  if (limits !== 'roomy' && limits !== 'tiny') {
    throw new RangeError(`limits: expected roomy or tiny, found ${String(limits)}`);
  }
  const kinds = faults === 'all' || faults === 'none' ? [] : [faults].flat();
  const unknown = kinds.find((kind) => kind !== 'network' && !FAULT_NAMES.includes(kind));
  if (unknown !== undefined) throw new RangeError(`no fault is called ${JSON.stringify(unknown)}`);
};

/** How long faults strike at most, ms; they end early when the clients are done. */
export const FAULTS_MS = 20_000;
const TICK_MS = 100;
const OPERATIONS = 720;
const OPERATIONS_BESIDE_STRONG = 60;
/** Extra keys for runs with scans: a scan that overlooks memory is caught best on a new key. */
const SCANNED_KEYS = 6;
/** Put only once, since an owner that lacks the newest write of a key lists it for an older one. */
const FRESH_KEYS = 16;
/** The longest time to live, ms. */
const TTL_MS_MAX = 6000;
export const TRIES_MAX = 4;
/** Beyond any N: clients ask for N at most. */
const ALL = 16;
/** Roomy: nothing of a run is ever truncated, so that false siblings and resurrections show. */
const RECORD_LIMITS = {
  roomy: { vectorEntriesMax: 512, seenPutsMax: 512 },
  tiny: { vectorEntriesMax: 2, seenPutsMax: 2 },
} as const;

export const scenarioOf = (seed: number, options: ScenarioOptions = {}): Scenario => {
  const random = randomStream(seed, 'scenario');
  const drawn = {
    nodes: 3 + pick(random, [0, 0, 1, 2, 2, 3, 4]),
    zones: pick(random, [1, 1, 2, 3]),
    keys: 4 + random.integer(8),
    clients: 6 + random.integer(9),
    limits: pick(random, ['roomy', 'roomy', 'roomy', 'roomy', 'tiny'] as const),
    leftDead: pick(random, [0, 0, 0, 0, 1, 2]),
    spares: pick(random, [0, 1, 1, 2, 3]),
    removesDead: random.fraction() < 0.5,
    hintsOnly: random.fraction() < 0.12,
  };
  const hasSites =
    options.sites ?? (isOpen(options) && randomStream(seed, 'sites').fraction() < 0.2);
  const strong = strongOf(seed, options);
  const isPlain = !hasSites && strong === undefined;
  const hintsOnly = drawn.hintsOnly && options.limits !== 'tiny' && isPlain;
  const forgets = !hintsOnly && randomStream(seed, 'forgets').fraction() < 0.4;
  const founders = options.nodes ?? drawn.nodes;
  const { n, ...quorums } = quorumsOf(seed, options.n);
  const limits = hintsOnly || options.baskets ? 'roomy' : (options.limits ?? drawn.limits);
  const calm = options.faults === 'none';
  const clients = options.clients ?? drawn.clients;
  const usual = { ...configOf(seed, limits, calm, forgets), ...quorums };
  const config = forgets ? { ...usual, ...FORGETFUL } : usual;
  const strikes = strikesOf(seed).filter(
    ({ kind }) =>
      (strong === undefined
        ? !(kind in STRONG_FAULTS)
        : Array.isArray(options.faults) || strikesStrongKeys(seed, kind)) &&
      mayStrike(options, kind) &&
      (!hintsOnly || LOSES_NOTHING.includes(kind)) &&
      !(forgets && UNFORGETTING.has(kind)),
  );
  const operations = strong === undefined ? OPERATIONS : OPERATIONS_BESIDE_STRONG;
  const hasScans = scanChanceOf(seed) > 0;
  const freshKeys = hasScans && !options.baskets ? freshKeysOf(FRESH_KEYS) : [];
  const keys = options.baskets
    ? basketsOf(options.keys ?? 2)
    : keysOf(options.keys ?? (hasScans ? drawn.keys + SCANNED_KEYS : drawn.keys));
  const spares = mayStrike(options, 'join') || mayStrike(options, 'replace') ? drawn.spares : 0;
  const layout = hasSites ? siteLayoutOf(seed, { founders, spares, n }) : undefined;
  return {
    seed,
    founders: layout?.founders ?? founders,
    spares: layout === undefined ? spares : layout.sites.length - layout.founders,
    layout,
    limits,
    forgets,
    clients,
    zones: Math.min(drawn.zones, founders),
    n,
    keys: [...keys, ...freshKeys],
    freshKeys,
    config: hintsOnly ? withHintsOnly(config) : config,
    strong,
    holdsFeatures: isPlain && randomStream(seed, 'features').fraction() < 0.15,
    network: networkOf(seed, mayStrike(options, 'network')),
    clientSkewMs: Array.from({ length: clients }, () =>
      calm ? 0 : Math.floor((random.fraction() - 0.5) * 2000),
    ),
    strikes: strikes.filter(({ index }) => options.onlyStrikes?.includes(index) ?? true),
    hintsOnly,
    operations: operationsOf(seed, clients, options.operations ?? operations).filter(
      ({ index }) => options.onlyOperations?.includes(index) ?? true,
    ),
    leftDead:
      mayStrike(options, 'power-loss') && !hintsOnly
        ? Math.min(drawn.leftDead, founders - 2, n - 1)
        : 0,
    removesDead: drawn.removesDead || strong !== undefined,
  };
};

const strongOf = (seed: number, options: ScenarioOptions): Scenario['strong'] => {
  const random = randomStream(seed, 'strong');
  const isDrawn = random.fraction() < 0.2 && isOpen(options);
  if (options.baskets === true || !(options.strong ?? isDrawn)) return undefined;
  return random.fraction() < 0.85 ? 'founded' : 'added';
};

/**
 * Under all frequent faults at once a majority is seldom up, so most seeds of strong keys leave out
 * some kinds. Changes of membership and lost disks are rare, and always stay.
 */
const strikesStrongKeys = (seed: number, kind: FaultName): boolean => {
  if (kind in MOVES || kind === 'site-add' || FAULTS[kind].perSecondMax < 0.2) return true;
  const share = pick(randomStream(seed, 'share of faults'), [0.15, 0.3, 0.3, 0.5, 1]);
  return randomStream(seed, `has ${kind}`).fraction() < share;
};

export const hasTrueClocks = ({ strikes }: Scenario): boolean =>
  strikes.every(({ kind }) => kind !== 'clock-jump' && kind !== 'clock-drift');

/** How fast the slowest clock of a node runs at times. */
export const slowestRateOf = ({ strikes }: Scenario): number =>
  strikes.some(({ kind }) => kind === 'clock-drift') ? 1 - DRIFT_MAX : 1;

/** Whether the options leave the cluster and its faults to the seed. */
const isOpen = ({ nodes, n, faults = 'all' }: ScenarioOptions): boolean =>
  nodes === undefined && n === undefined && faults === 'all';

/** Most clusters have the paper's N, R, W; in others W is anything from 1 to N, and R overlaps it. */
const quorumsOf = (seed: number, wanted?: number) => {
  const random = randomStream(seed, 'quorums');
  const drawn = pick(random, [3, 3, 3, 3, 3, 3, 1, 2, 4, 5]);
  const n = wanted ?? drawn;
  const defaultW = n === 3 ? 2 : 1 + random.integer(n);
  return { n, defaultW, defaultR: n - defaultW + 1 };
};

const mayStrike = ({ faults = 'all' }: ScenarioOptions, name: FaultName | 'network'): boolean =>
  faults === 'all' || (faults !== 'none' && faults.includes(name));

/**
 * Most keys are written causally, the last one only by last-write-wins, the one before it in both
 * ways. Values of every other key are neither deleted nor expire, so it must be in every scan.
 */
const keysOf = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, i) => {
    if (i > 0 && i === count - 1) return 'last0';
    if (i > 1 && i === count - 2) return 'mixed0';
    return i % 2 === 1 ? `kept${i}` : `key${i}`;
  });

const freshKeysOf = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, i) => `fresh${i}`);

/** Few, so that clients meet on them. */
const basketsOf = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, i) => `basket${i}`);

/** Whether values of the key may be deleted or expire. */
export const mayGo = (key: string): boolean => !/^(kept|fresh)/.test(key);

export const modeOn = (key: string, planned: OperationPlan['mode']): OperationPlan['mode'] => {
  if (key.startsWith('mixed')) return planned;
  return key.startsWith('last') ? 'last-write-wins' : 'causal';
};

/** Owners forget deletes within seconds: their rounds are frequent, and retries soon too old. */
const FORGETFUL: Partial<Config> = {
  reap: { ...DEFAULT_CONFIG.reap, scanIntervalMs: 1000, intervalMs: 1000, fenceDelayMs: 1000 },
};
const RETRIES_MS = { retryHorizonMs: 3000, writtenAtAheadMs: 3000 };

/**
 * Faults that undo the agreement to forget: a clock set back takes old retries for young ones, and
 * an old backup brings back what was forgotten.
 */
const UNFORGETTING: ReadonlySet<FaultName> = new Set(['clock-jump', 'old-backup']);

const configOf = (
  seed: number,
  limits: 'roomy' | 'tiny',
  calm: boolean,
  forgets: boolean,
): Config => {
  const random = randomStream(seed, 'config');
  const rarely = <T>(usual: T, ...rare: readonly T[]): T =>
    calm || random.fraction() < 0.75 ? usual : pick(random, rare);
  return {
    ...DEFAULT_CONFIG,
    exchangeIntervalMs: rarely(1000, 200, 5000),
    siteExchangeIntervalMs: 1000,
    replica: {
      ...DEFAULT_CONFIG.replica,
      ...(forgets ? RETRIES_MS : {}),
      record: RECORD_LIMITS[limits],
      bufferedObjectsMax: rarely(1000, 1, 6),
      bufferedBytesMax: rarely(DEFAULT_CONFIG.replica.bufferedBytesMax, 1, 4000),
      hintsMax: rarely(1_000_000, 0, 2, 10),
      siblingsMax: rarely(1024, 4),
    },
    coordinatorsMax: rarely(4096, 3, 12),
    flushIntervalMs: rarely(100, 20, 400),
    groupCommitMs: rarely(0, 1, 10),
    patienceMs: rarely(200, 20, 600),
    lingerMs: rarely(1000, 0, 200),
    hintBatchMax: rarely(256, 1),
    ...linksOf(seed, calm),
    // Values are short, and a lost batch is awaited the longer, the larger it may be.
    hintBatchBytesMax: 64 * 1024,
    streams: streamsOf(seed),
    collections: collectionsOf(seed),
  };
};

/** Mostly a page holds one row or two. A low rate keeps streams open while faults strike. */
const streamsOf = (seed: number): Config['streams'] => {
  const random = randomStream(seed, 'streams');
  return {
    ...DEFAULT_CONFIG.streams,
    pageBytes: pick(random, [1, 1, 1000, 8000]),
    windowPages: pick(random, [1, 2, 4]),
    bytesPerSecondMax: pick(random, [0, 0, 4000]),
  };
};

/** Mostly a segment holds one entry or a few. A small cache soon forgets those that were replaced. */
const collectionsOf = (seed: number): Config['collections'] => {
  const random = randomStream(seed, 'collections');
  const { collections } = DEFAULT_CONFIG;
  return {
    ...collections,
    inlineBytesMax: pick(random, [1, 1, 40, 70, 120, collections.inlineBytesMax]),
    cacheBytes: pick(random, [3000, collections.cacheBytes]),
  };
};

/** Half of the clusters behave like large ones: most of their links close soon, and open again. */
const linksOf = (seed: number, calm: boolean): Partial<Config> => {
  const random = randomStream(seed, 'links');
  if (calm || random.fraction() < 0.5) return {};
  return { neighbours: 2, linkIdleMs: pick(random, [100, 100, 2000]) };
};

/** Faults after which hints alone still bring every write to every owner. */
const LOSES_NOTHING: readonly FaultName[] = [
  ...(['cut', 'clog', 'partition', 'reset', 'congestion', 'narrow-link', 'pause'] as const),
  ...(['clock-jump', 'clock-drift', 'slow-disk'] as const),
  ...(['sleep', 'restart', 'flap'] as const),
];
const NEVER_MS = 600_000;

const withHintsOnly = (config: Config): Config => ({
  ...config,
  exchangeIntervalMs: NEVER_MS,
  replica: { ...config.replica, hintsMax: DEFAULT_CONFIG.replica.hintsMax },
});

const networkOf = (seed: number, mayFail: boolean): NetworkFaults => {
  const random = randomStream(seed, 'network faults');
  const chance = (most: number): number => chanceOf(random, most);
  const faults = { loss: chance(0.1), duplication: chance(0.1), reordering: chance(0.2) };
  const delayMs = pick(random, [
    [0.1, 1],
    [0.1, 1],
    [0.1, 40],
  ] as const);
  return mayFail ? { delayMs, ...faults } : { delayMs, loss: 0, duplication: 0, reordering: 0 };
};

/** Each kind has its own chance per tick and random stream, so that a new kind changes no other. */
const strikesOf = (seed: number): readonly Strike[] => {
  const strikes = FAULT_NAMES.flatMap((kind) => {
    const random = randomStream(seed, `fault ${kind}`);
    const perTick = chanceOf(random, (FAULTS[kind].perSecondMax * TICK_MS) / 1000);
    return Array.from({ length: FAULTS_MS / TICK_MS }, (_, tick) => ({
      kind,
      strikes: random.fraction() < perTick,
      atMs: tick * TICK_MS + random.fraction() * TICK_MS,
      where: random.fraction(),
      other: random.fraction(),
      size: random.fraction(),
      chance: random.fraction(),
    })).filter((each) => each.strikes);
  });
  return strikes
    .sort((a, b) => a.atMs - b.atMs)
    .map(({ strikes: _, ...strike }, index) => ({ index, ...strike }));
};

const operationsOf = (seed: number, clients: number, count: number): readonly OperationPlan[] => {
  const mix = randomStream(seed, 'mix');
  const hot = mix.fraction() * 0.7;
  const kinds = weighted(mix, { update: 6, blind: 2, follow: 2, delete: 1.5, read: 2 });
  const strict = chanceOf(mix, 0.4);
  const hedged = chanceOf(mix, 0.1);
  const again = chanceOf(mix, 0.1);
  const deaf = chanceOf(mix, 0.15);
  const paceMs = pick(mix, [20, 60, 200]);
  const conditional = chanceOf(mix, 0.4);
  const mortal = chanceOf(mix, 0.4);
  const scanned = scanChanceOf(seed);
  return Array.from({ length: count }, (_, index) => {
    const random = randomStream(seed, `operation ${index}`);
    const twice = random.fraction();
    const quorum = (): number | undefined => pick(random, [undefined, 1, 2, 2, ALL]);
    const plan: Omit<OperationPlan, 'onlyIf' | 'ttlMs'> = {
      index,
      client: index % clients,
      pauseMs: random.fraction() * paceMs,
      key: random.fraction() < hot ? 0 : random.fraction(),
      kind: kinds(random),
      mode: random.fraction() < 0.3 ? 'last-write-wins' : 'causal',
      r: quorum(),
      w: quorum(),
      dw: pick(random, [undefined, 0, 0, 1, 1, 2, ALL]),
      strict: random.fraction() < strict,
      via: Array.from({ length: 2 * TRIES_MAX }, () => random.fraction()),
      deaf: Array.from({ length: 2 * TRIES_MAX }, () => random.fraction() < deaf),
      twice: twice < hedged ? 'hedged' : twice < hedged + again ? 'again' : 'no',
    };
    const isConditional = random.fraction() < conditional;
    const onlyIf = pick(random, ['absent', 'seen'] as const);
    const isMortal = random.fraction() < mortal;
    const ttlMs = 200 + Math.floor(random.fraction() * (TTL_MS_MAX - 200));
    return {
      ...plan,
      kind: random.fraction() < scanned ? 'scan' : plan.kind,
      onlyIf: isConditional ? onlyIf : undefined,
      ttlMs: isMortal ? ttlMs : undefined,
    };
  });
};

const scanChanceOf = (seed: number): number => chanceOf(randomStream(seed, 'scans'), 0.2);

/** Exactly zero for two seeds in five, else anything up to `most`. */
const chanceOf = (random: Random, most: number): number => {
  const [isZero, share] = [random.fraction() < 0.4, random.fraction()];
  return isZero ? 0 : share * most;
};

/** Draws names by weight, after drawing each weight itself, from 0 to twice the given one. */
const weighted = <Name extends string>(
  random: Random,
  weights: Readonly<Record<Name, number>>,
): ((random: Random) => Name) => {
  const names = Object.keys(weights) as Name[];
  const shares = names.map((name) => weights[name] * random.fraction() * 2);
  const total = shares.reduce((sum, share) => sum + share, 0);
  return (each) => {
    let left = each.fraction() * total;
    return names.find((_, i) => (left -= shares[i]!) < 0) ?? names[0]!;
  };
};

const pick = <T>(random: Random, choices: readonly T[]): T =>
  choices[random.integer(choices.length)]!;
