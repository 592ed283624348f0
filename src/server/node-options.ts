/**
 * The options of `startNode`. Unknown ones are refused, since a misspelt option would be noticed
 * too late: a node without its seeds founds a cluster of its own.
 */
import type { ProcessHost } from '../inspector/data/records.ts';
import type { Config } from '../node/runtime/config/config.ts';
import { LOG_LEVELS, OPTIONS } from '../node/runtime/config/options.ts';
import type { DeepPartial } from '../node/runtime/config/settings.ts';
import type { SecurityFiles } from '../ports/credentials.ts';
import type { LogLevel } from '../ports/trace.ts';

export type NodeOptions = {
  /** The node's data directory, used by one process at a time. */
  readonly dataDir: string;
  /** See `TemporaryNodeOptions`. */
  readonly temporary?: false | undefined;
  /** The node's stable name; by default the one in `dataDir`, or a random one. */
  readonly id?: string | undefined;
  /**
   * `host:port`; port 0 picks a free port. By default a lone node has no port. One with peers, with
   * `advertise` or with `temporary` takes a free port on 127.0.0.1.
   */
  readonly listen?: string | undefined;
  /** `host:port` of the admin listener, which serves the inspector; none if absent or `off`. */
  readonly admin?: string | undefined;
  /** `host:port` for Redis clients (src/docs/redis.md); none if absent or `off`. */
  readonly redis?: string | undefined;
  /** Answers Sentinel commands on the Redis port, so that Redis clients fail over by themselves. */
  readonly redisSentinel?: boolean | undefined;
  /** `host:port` that Sentinel clients are told; by default where their connection arrived. */
  readonly redisAdvertise?: string | undefined;
  /**
   * The memory that the node may use, in bytes or as text such as `'512MiB'`. It sizes the caches
   * and buffers that `config` does not set. A container's limit is not looked at.
   */
  readonly memory?: number | string | undefined;
  /** Lets the inspector show value bytes. */
  readonly showValues?: boolean | undefined;
  /**
   * Lets the inspector inject faults into this node, and write. Only with `admin` on loopback. A
   * `ProcessHost` kills and starts processes for it.
   */
  readonly faults?: 'allowed' | ProcessHost | undefined;
  /** `ws://host:port` where others reach this node; by default where it listens. */
  readonly advertise?: string | undefined;
  /**
   * Founds a cluster at the first start: `[site/]id[@zone][*weight],…`, the same text on each
   * founder. A node that is not listed may have it too if it has `seeds`: it waits until it may join.
   */
  readonly bootstrap?: string | undefined;
  /** `ws://host:port` of other nodes. A node with only seeds never founds a cluster. */
  readonly seeds?: readonly string[] | undefined;
  /**
   * The site (data centre) of this node, which never changes. A node that founds a cluster alone
   * founds it in this site, and one with `seeds` is let into no other. Founders have theirs from
   * `bootstrap`.
   */
  readonly site?: string | undefined;
  /**
   * Failure domain and share of a node that founds a cluster alone; others have theirs from
   * `bootstrap` or `coterie node join`. Where the cluster has settled on another, the log says so.
   */
  readonly zone?: string | undefined;
  readonly weight?: number | undefined;
  /** Tells clusters with equal founders apart. */
  readonly clusterName?: string | undefined;
  /** Replicas of each key when the cluster is founded (default 3). */
  readonly n?: number | undefined;
  /** The N of the sites in which it is not `n`, when the cluster is founded: `{ us: 2 }`. */
  readonly siteN?: Readonly<Record<string, number>> | undefined;
  /** Partitions of the ring, a power of two, fixed when the cluster is founded (default 256). */
  readonly partitions?: number | undefined;
  /**
   * The prefixes whose keys are linearizable (src/docs/strong.md), the same on each founder.
   * A member adds those that its cluster lacks, and does not start if that fails.
   */
  readonly strong?: readonly string[] | undefined;
  /** The home site of `strong`; required if the cluster has several sites. */
  readonly strongSite?: string | undefined;
  /** `dataDir` was put back to an earlier state, as by a volume snapshot. For one start only. */
  readonly restored?: boolean | undefined;
  /**
   * In a cluster of one member, goes on with the strong keys of a `dataDir` that was copied, moved
   * or restored. Writes that it lacks are lost, and versions and tokens jump.
   */
  readonly recoverStrong?: boolean | undefined;
  /** Default: `info`. */
  readonly logLevel?: LogLevel | 'silent' | undefined;
  /** Where log lines go; default: stderr. */
  readonly logTo?: { write(line: string): void } | undefined;
  /** How keys appear in the log: up to the first `:` and then hashed (the default), whole, or hashed. */
  readonly logKeys?: 'prefix' | 'escaped' | 'hashed' | undefined;
  /**
   * What runs the state machines of requests: code compiled from them (the default), or XState
   * itself, which gives the same results for more CPU.
   */
  readonly coordinators?: 'compiled' | 'xstate' | undefined;
  /** `hand-over`: a stopping node first delivers its hints for reachable nodes. */
  readonly stopping?: 'at-once' | 'hand-over' | undefined;
  /** Keeps the cluster from enabling new features until `coterie features enable`. */
  readonly holdFeatures?: boolean | undefined;
  /** Lets the system read ahead in the data file (src/docs/operations.md). */
  readonly readAhead?: boolean | undefined;
  /** Certificate, cluster secret and tokens (src/docs/security.md). */
  readonly security?: SecurityFiles | undefined;
  /** Allows listening beyond loopback without proof of who nodes and clients are. */
  readonly insecure?: boolean | undefined;
  /** Browser origins that may connect; a connection without an Origin always may. */
  readonly origins?: readonly string[] | undefined;
  /** Names this node answers to, besides loopback names and those it listens on and advertises. */
  readonly hosts?: readonly string[] | undefined;
  /** Settings that differ from the defaults, by group and name (src/docs/settings.md). */
  readonly config?: DeepPartial<Config> | undefined;
  /** Defaults of requests by key prefix: `session:=lww+ttl:30m`, `cart:=r:2+w:2`. */
  readonly defaults?: readonly string[] | undefined;
  /**
   * Called when the node ends by itself: it failed, or its cluster removed it too long ago to take
   * it back. By default the process then exits with 3 or 5, and the reason on stderr; while a
   * commit hangs, a signal ends it. With your own handler the directory stays locked until you call
   * `stop`, and that commit has ended.
   */
  readonly onFailure?: ((reason: string, end: 'failed' | 'retired') => void) | undefined;
};

/**
 * `any`: checked where it is used; `needed`: text that must be there; `texts`: an array of strings;
 * otherwise one of these.
 */
type Expected = 'any' | 'text' | 'needed' | 'texts' | readonly string[];

const EXPECTED: Readonly<Record<keyof NodeOptions, Expected>> = {
  dataDir: 'needed',
  id: 'text',
  listen: 'text',
  admin: 'text',
  redis: 'text',
  redisSentinel: 'any',
  redisAdvertise: 'text',
  memory: 'any',
  temporary: 'any',
  showValues: 'any',
  faults: 'any',
  advertise: 'text',
  bootstrap: 'text',
  seeds: 'texts',
  site: 'text',
  zone: 'text',
  weight: 'any',
  clusterName: 'text',
  n: 'any',
  siteN: 'any',
  partitions: 'any',
  strong: 'texts',
  strongSite: 'text',
  restored: 'any',
  recoverStrong: 'any',
  logLevel: LOG_LEVELS,
  logTo: 'any',
  logKeys: OPTIONS.logKeys.choices,
  coordinators: OPTIONS.coordinators.choices,
  stopping: ['at-once', 'hand-over'],
  security: 'any',
  insecure: 'any',
  holdFeatures: 'any',
  readAhead: 'any',
  origins: 'texts',
  hosts: 'texts',
  config: 'any',
  defaults: 'texts',
  onFailure: 'any',
};
const EXPECTED_FILES: Readonly<Record<keyof SecurityFiles, Expected>> = {
  tlsCert: 'text',
  tlsKey: 'text',
  tlsCa: 'text',
  secretFile: 'text',
  tokensFile: 'text',
};

/** Throws RangeError for unknown options and invalid values. */
export const checkOptions = (options: NodeOptions): void => {
  const { dataDir, security = {}, logTo } = options;
  const { temporary = false } = options;
  if (typeof temporary !== 'boolean') {
    throw new RangeError(`temporary: expected true or false, found ${JSON.stringify(temporary)}`);
  }
  check({ ...options, dataDir }, EXPECTED, '');
  check(security, EXPECTED_FILES, 'security.');
  if (logTo !== undefined && typeof logTo.write !== 'function') {
    const way = '{ write: (line) => logger.info(JSON.parse(line)) }';
    throw new RangeError(`logTo: expected a stream, or ${way} for a logger`);
  }
};

const check = (given: object, all: Readonly<Record<string, Expected>>, group: string): void => {
  for (const [name, value] of Object.entries(given)) {
    if (!Object.hasOwn(all, name)) {
      const names = Object.keys(all).join(', ');
      throw new RangeError(
        `${group}${name} is not an option of startNode; expected one of ${names}`,
      );
    }
    const expected = all[name]!;
    if (expected === 'any' || (value === undefined && expected !== 'needed')) continue;
    const [isFine, what] = judged(value, expected);
    if (isFine) continue;
    throw new RangeError(`${group}${name}: expected ${what}, found ${JSON.stringify(value)}`);
  }
};

const judged = (
  value: unknown,
  expected: Exclude<Expected, 'any'>,
): readonly [isFine: boolean, what: string] => {
  if (expected === 'text' || expected === 'needed') return [typeof value === 'string', 'text'];
  if (expected === 'texts') return [Array.isArray(value), 'an array of strings'];
  return [expected.includes(value as string), `one of ${expected.join(', ')}`];
};
