/** What an operator is told about eviction (RULES A28): status, notes, metrics and warnings. */
import { bytesText } from '../../../core/base/bytes-text.ts';
import { showKey } from '../../../core/base/ids.ts';
import type { Key, NodeId } from '../../../core/base/ids.ts';
import type { Metric } from '../../../ports/metric.ts';
import type { Storage } from '../../../ports/storage.ts';
import type { ExpiryAnswer } from '../../../wire/expiry-messages.ts';
import { isCached } from '../../requests/coordinator/prefix-defaults.ts';
import { evictBytesProblem } from '../../runtime/config/config-checks.ts';
import { gauge, total } from '../../runtime/telemetry/metric-kinds.ts';
import type { Notes } from '../../runtime/telemetry/notes.ts';
import type { EvictionReport } from '../../runtime/telemetry/status.ts';
import { CACHE_SPACE_REMEDIES } from '../../storage/store/cache-space.ts';
import type { DeleteBatchDependencies } from './delete-batch.ts';

export type EvictionReportsDependencies = Pick<
  DeleteBatchDependencies,
  'self' | 'clock' | 'config' | 'prefixDefaults' | 'store' | 'strongKeys' | 'trace'
> & { readonly storage: Pick<Storage, 'usage'> };

type Objection = EvictionReport['objections'][number] & { readonly atMs: number };

/** The status reports an owner's objection for this long after its last answer. */
const OBJECTION_MS = 3_600_000;
/** Values of mixed sizes can fragment the data file until it is this multiple of the limit. */
const FILE_PER_LIMIT = 2.5;
/** The advised limit is this share of the largest that fits, so that it still fits when rounded. */
const ADVISED_SHARE = 0.95;

export class EvictionReports {
  readonly #dependencies: EvictionReportsDependencies;
  /** There is at most one for each node and prefix. */
  #objections: readonly Objection[] = [];
  readonly #warned = new Set<string>();

  constructor(dependencies: EvictionReportsDependencies) {
    this.#dependencies = dependencies;
  }

  /** Records which prefixes lack `evict` on `node`, and clears outdated objections. */
  answered(node: NodeId, { confirmed, uncached = [] }: ExpiryAnswer): void {
    const { clock, prefixDefaults } = this.#dependencies;
    const prefixesOf = (keys: readonly Key[]): Set<string> =>
      new Set(
        keys.flatMap((key) => {
          const found = prefixDefaults.find(({ prefix }) => key.startsWith(prefix));
          return found?.evicts === true ? [showKey(found.prefix)] : [];
        }),
      );
    const heard = prefixesOf([...confirmed, ...uncached]);
    const atMs = clock.monotonicMs();
    this.#objections = [
      ...this.#objections.filter((it) => it.node !== node || !heard.has(it.prefix)),
      ...[...prefixesOf(uncached)].map((prefix) => ({ node, prefix, atMs })),
    ];
  }

  /** Undefined on a node without a prefix that has `evict`. */
  report(): EvictionReport | undefined {
    const { clock, store } = this.#dependencies;
    const { limitBytes, counts } = store.cache;
    if (limitBytes === 0) return undefined;
    const objections = this.#objections
      .filter(({ atMs }) => clock.monotonicMs() - atMs < OBJECTION_MS)
      .map(({ node, prefix }) => ({ node, prefix }));
    return { limitBytes, usedBytes: store.cache.usedBytes, ...counts, objections };
  }

  notes(): Notes {
    const { self, store } = this.#dependencies;
    const report = this.report();
    if (report === undefined) return {};
    return {
      'cache-full': this.#fullNote(report),
      'eviction-blocked': report.objections.map(
        ({ node, prefix }) =>
          `${self} cannot evict keys under ${prefix}, since that prefix lacks the option evict on ${node}. Give all nodes the same prefix defaults.`,
      ),
      'cache-too-large': store.cache.shortOf === undefined && (this.#diskDoubt() ?? false),
    };
  }

  metrics(): readonly Metric[] {
    const report = this.report();
    const ifEvicting = (value: number | undefined) =>
      value === undefined ? [] : [{ labels: {}, value }];
    return [
      total(
        'coterie_evicted_keys_total',
        'Cached keys that this node has deleted on all replicas to stay below replica.evictBytes.',
        report?.evicted ?? 0,
      ),
      total(
        'coterie_cache_full_refusals_total',
        'Writes of cached keys that this node has refused, at replica.evictBytes or for lack of disk space.',
        report?.refused ?? 0,
      ),
      gauge(
        'coterie_eviction_used_bytes',
        'Size of the data file less its free pages, on a node that evicts.',
        ifEvicting(report?.usedBytes),
      ),
      gauge(
        'coterie_eviction_limit_bytes',
        'The setting replica.evictBytes, on a node that evicts.',
        ifEvicting(report?.limitBytes),
      ),
    ];
  }

  /** Logs each configuration warning once. The limit and the strong prefixes can change live. */
  warn(): void {
    const { prefixDefaults, store, strongKeys, trace } = this.#dependencies;
    if (store.cache.limitBytes === 0) return;
    const once = (subject: string, why: string | undefined): void => {
      if (why === undefined || this.#warned.has(subject)) return;
      this.#warned.add(subject);
      trace.log('warn', 'node.ambiguous-setting', { why });
    };
    once(`limit ${store.cache.limitBytes}`, this.#diskDoubt());
    for (const { prefix: strong } of strongKeys.prefixes.declared) {
      const isInside = prefixDefaults.some((it) => it.evicts && it.prefix.startsWith(strong));
      if (!isInside && !isCached(prefixDefaults, strong)) continue;
      const why = `keys under ${showKey(strong)} are strong, so they are never evicted, although their prefix has the option evict`;
      once(`strong ${strong}`, why);
    }
  }

  #fullNote({ usedBytes, limitBytes }: EvictionReport): string | false {
    const { self, config, store } = this.#dependencies;
    const { shortOf } = store.cache;
    if (shortOf !== undefined) {
      const floor = bytesText(config.replica.freeBytesMin);
      return `${self} refuses all writes of cached keys, since its ${shortOf} has less than ${floor} free (replica.freeBytesMin). ${CACHE_SPACE_REMEDIES[shortOf]}.`;
    }
    const refused = store.cache.isAt('refusesAllValues') ? 'all writes of' : 'new';
    const sizes = `${bytesText(usedBytes)} of ${bytesText(limitBytes)}`;
    return (
      store.cache.isAt('refusesNewKeys') &&
      `${self} refuses ${refused} cached keys, since its data takes ${sizes} (replica.evictBytes). If this persists, raise the limit. Tombstones and uncached keys also count towards it.`
    );
  }

  #diskDoubt(): string | undefined {
    const { self, config, storage, store } = this.#dependencies;
    const { limitBytes } = store.cache;
    try {
      const { fileBytes, freeBytes } = storage.usage();
      const roomBytes = Math.max(fileBytes, fileBytes + freeBytes - config.replica.freeBytesMin);
      if (FILE_PER_LIMIT * limitBytes <= roomBytes) return undefined;
      const advisedBytes = (ADVISED_SHARE * roomBytes) / FILE_PER_LIMIT;
      const remedy =
        evictBytesProblem(advisedBytes) === undefined
          ? `Lower the limit to ${bytesText(advisedBytes)}, or add disk space`
          : 'Add disk space';
      return `the cache may fill the disk of ${self} before it reaches replica.evictBytes (${bytesText(limitBytes)}). ${remedy}.`;
    } catch {
      // A stopped node still reports its status, even if its data directory is gone.
      return undefined;
    }
  }
}
