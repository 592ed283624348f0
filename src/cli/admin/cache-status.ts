/** The part of `coterie status` that only nodes with an `evict` prefix have (RULES A28). */
import { bytesText } from '../../core/base/bytes-text.ts';
import { counted } from '../../core/base/counted.ts';
import { listed } from '../../core/base/listed.ts';
import type { Status } from '../../index.ts';
import { readable } from '../../node/runtime/config/settings.ts';
import type { EvictionReport } from '../../node/runtime/telemetry/status.ts';

export type EvictionByNode = Readonly<Record<string, EvictionReport>>;

/** Nodes of equal weight may differ by a partition, or by this share of their partitions. */
const EQUAL_SHARES_TOLERANCE = 0.05;

export const evictionByNode = (statuses: readonly Status[]): EvictionByNode =>
  Object.fromEntries(
    statuses.flatMap(({ node, eviction }) => (eviction === undefined ? [] : [[node, eviction]])),
  );

export const cacheLines = (reports: EvictionByNode): readonly string[] =>
  Object.entries(reports)
    .sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }))
    .map(([node, { usedBytes, limitBytes, evicted, refused }]) => {
      const percent = Math.floor((100 * usedBytes) / limitBytes);
      const sizes = `${bytesText(usedBytes)} of ${bytesText(limitBytes)} used (${percent} %)`;
      return `cache at ${node}: ${sizes}, ${counted(evicted, 'key')} evicted, ${counted(refused, 'write')} refused`;
    });

/** An eviction deletes all replicas, so the lowest limit also applies to nodes with a higher one. */
export const limitNotes = (statuses: readonly Status[]): readonly string[] => {
  const caches = statuses.flatMap(({ node, nodes, eviction }) => {
    const partitions = nodes.find(({ id }) => id === node)?.partitions ?? 0;
    if (eviction === undefined || partitions === 0) return [];
    return [{ node, partitions, limitBytes: eviction.limitBytes }];
  });
  const differing = caches.filter((a) =>
    caches.some((b) => a.limitBytes !== b.limitBytes && areEqualShares(a.partitions, b.partitions)),
  );
  if (differing.length === 0) return [];
  const limits = [...new Set(differing.map(({ limitBytes }) => limitBytes))].sort((a, b) => a - b);
  const groups = limits.map((limit) => {
    const ids = differing.filter(({ limitBytes }) => limitBytes === limit).map(({ node }) => node);
    return `${readable('bytes', limit)} (${listed(ids)})`;
  });
  return [
    `replica.evictBytes differs between nodes with equal shares of the data: ${groups.join(', ')}. The lowest limit evicts keys on all replicas. Give these nodes the same limit, also in their start settings.`,
  ];
};

const areEqualShares = (a: number, b: number): boolean =>
  Math.abs(a - b) <= Math.max(1, EQUAL_SHARES_TOLERANCE * Math.max(a, b));
