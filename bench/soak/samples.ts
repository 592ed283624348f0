/** Measures the nodes of a soak every few seconds. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { CoterieError, connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import type { Nodes } from '../cluster/nodes.ts';
import { rounded } from '../support/numbers.ts';
import { anonymousMb, handles, residentMb } from '../support/processes.ts';
import { pause } from './pace.ts';

export type Sample = {
  /** Since the beginning of the run. */
  readonly seconds: number;
  readonly pid: number;
  readonly residentMb: number;
  /** The same without the pages of files. */
  readonly memoryMb: number;
  /** The part of it that cached rows have taken. */
  readonly rowCacheMb: number;
  readonly descriptors: number;
  readonly fileMb: number;
  readonly usedMb: number;
  /** Keys since the start of this process. */
  readonly evicted: number;
  readonly purged: number;
};

const INTERVAL_MS = 2000;

const megabytes = (bytes: number): number => rounded(bytes / 2 ** 20, 1);

export class Sampler {
  /** The samples of each node, the oldest first. */
  readonly samples: readonly Sample[][];
  readonly #nodes: Nodes;
  readonly #dir: string;
  readonly #begunMs = performance.now();

  constructor(nodes: Nodes, dir: string) {
    this.#nodes = nodes;
    this.#dir = dir;
    this.samples = nodes.addresses.map(() => []);
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all(this.samples.map((_, index) => this.#follow(index, signal)));
  }

  async #follow(index: number, signal: AbortSignal): Promise<void> {
    const client = connect(this.#nodes.addresses[index]!, { addresses: 'given' });
    try {
      while (!signal.aborted) {
        await this.#take(index, client).catch((error: NodeJS.ErrnoException) => {
          // A node that is restarting gives no sample.
          if (!(error instanceof CoterieError) && error.syscall === undefined) throw error;
        });
        await pause(INTERVAL_MS, signal);
      }
    } finally {
      await client.close('now');
    }
  }

  async #take(index: number, client: Client): Promise<void> {
    const { rowCache, eviction, reaping } = await client.status();
    const pid = this.#nodes.pids[index]!;
    this.samples[index]!.push({
      seconds: Math.round((performance.now() - this.#begunMs) / 1000),
      pid,
      residentMb: residentMb(pid),
      memoryMb: anonymousMb(pid),
      rowCacheMb: megabytes(rowCache.bytes),
      descriptors: handles(pid),
      fileMb: megabytes(statSync(join(this.#dir, `n${index + 1}`, 'coterie.mdb')).size),
      usedMb: megabytes(eviction!.usedBytes),
      evicted: eviction!.evicted,
      purged: reaping.reaped,
    });
  }
}
