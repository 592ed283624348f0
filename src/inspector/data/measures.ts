/** The figures that the Health view plots, and of which each node keeps the last hour. */
import type { Gauges } from './records.ts';

/** By the titles of their plots. A figure that is not known is undefined. */
export type Measures = Readonly<Record<string, number | undefined>>;

export type History = {
  readonly names: readonly string[];
  /** Oldest first, with a figure or null for each name. Ages do not depend on the node's date. */
  readonly points: readonly (readonly [ageMs: number, figures: readonly (number | null)[]])[];
};

export const HISTORY_POINT_MS = 15_000;

type Measured = Pick<Gauges, 'status' | 'usage' | 'latencies'> & {
  readonly loopDelay: { readonly max: number };
};

export const measuresOf = ({ status, usage, latencies, loopDelay }: Measured): Measures => {
  const latency = (operation: string): Measures => {
    const found = latencies[operation]?.count ? latencies[operation] : undefined;
    return {
      [`${operation} p50, ms`]: found?.p50,
      [`${operation} p99, ms`]: found?.p99,
      [`${operation} p99.9, ms`]: found?.p999,
    };
  };
  return {
    'requests a second': usage?.requestsPerSecond,
    ...latency('get'),
    ...latency('put'),
    'errors a second': usage?.errorsPerSecond,
    'memory, MiB': usage && usage.memoryBytes / 2 ** 20,
    'keys stored': usage?.keys,
    'disk used, MiB': usage && usage.fileBytes / 2 ** 20,
    'disk free, GiB': usage && usage.freeBytes / 2 ** 30,
    'longest event loop delay, ms': loopDelay.max,
    'hints kept for others': status.nodes.find(({ id }) => id === status.node)?.hints,
    'writes not yet on disk': status.buffered,
    'requests in progress': status.coordinators,
    'records repaired by anti-entropy': status.repair.reduce(
      (sum, { pulled, pushed }) => sum + pulled + pushed,
      0,
    ),
    'streams received, MiB/s': status.streams && status.streams.bytesPerSecond / 2 ** 20,
    'partitions moving': status.transfers.moving,
    'time allowed for background work, %': status.admission.slices,
  };
};
