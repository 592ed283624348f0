/** Copies several partitions of a backup at once, and again those that have moved. */
import { pause } from '../../client/api/pause.ts';
import type { BackupFile } from '../../core/backup/backup.ts';
import { CommandFailure, EXIT } from '../shared/exit.ts';
import { Progress } from '../shared/progress.ts';
import { copyPartition } from './partition-copy.ts';
import type { CopyPorts, PartitionCopy } from './partition-copy.ts';
import type { Source, Sources } from './sources.ts';

type CopyFlags = { readonly json?: boolean; readonly partial?: boolean };

/** How often to reread a partition that moves: its owners may change again meanwhile. */
const AGAIN_MAX = 16;
/** The time that the owners get to learn of a move before they are asked again. */
const AGAIN_AFTER_MS = 100;
/** How many partitions are copied at once, for each node and in all. Each holds a few pages. */
const AT_ONCE = { perNode: 3, max: 9 };

export class Copier {
  readonly files: BackupFile[] = [];
  readonly features: Set<string> = new Set();
  readonly #ports: CopyPorts;
  readonly #sources: Sources;
  readonly #acceptsPartial: boolean;
  readonly #progress: Progress;
  /** The next partition is the last. */
  readonly #waiting: number[];
  readonly #rereads = new Map<number, number>();

  /** `sources` must be open. */
  constructor(
    ports: CopyPorts,
    sources: Sources,
    wanted: readonly number[],
    { json, partial }: CopyFlags,
  ) {
    this.#ports = ports;
    this.#sources = sources;
    this.#acceptsPartial = partial === true;
    this.#progress = new Progress('partitions', wanted.length, json !== true);
    this.#waiting = wanted.toReversed();
  }

  /** Throws a failure if writes may be missing. */
  async run(): Promise<void> {
    while (!(await this.#copyFrom(this.#sources.all))) {
      await pause(this.#ports.clock, AGAIN_AFTER_MS);
      await this.#sources.open();
    }
  }

  /** Returns false if it needs new sources to go on. */
  async #copyFrom(all: readonly Source[]): Promise<boolean> {
    let answering = all;
    let isStopped = false;
    const work = async (): Promise<void> => {
      while (!isStopped && this.#waiting.length > 0) {
        const asked = answering;
        const copy = await this.#copy(this.#waiting.pop()!, asked);
        const { partition, complete } = copy.file;
        const rereads = this.#rereads.get(partition) ?? 0;
        // It may have moved to nodes that joined since, or that were silent for a while.
        if (!complete && (copy.hasMoved || asked.length < all.length) && rereads < AGAIN_MAX) {
          this.#rereads.set(partition, rereads + 1);
          this.#waiting.push(partition);
          this.#progress.step(-1);
          isStopped = true;
        } else this.#keep(copy);
        // If the others suffice, do not wait for silent nodes at every further partition.
        const others = answering.filter((each) => !copy.silent.includes(each));
        if (complete && others.length > 0) answering = others;
      }
    };
    const count = Math.min(AT_ONCE.max, AT_ONCE.perNode * all.length);
    const workers = Array.from({ length: count }, () => work().finally(() => (isStopped = true)));
    const ends = await Promise.allSettled(workers);
    this.#progress.clear();
    for (const end of ends) if (end.status === 'rejected') throw end.reason;
    if (this.#waiting.length === 0) this.#progress.end();
    return this.#waiting.length === 0;
  }

  async #copy(partition: number, sources: readonly Source[]): Promise<PartitionCopy> {
    let reached = 0;
    const copy = await copyPartition(this.#ports, partition, sources, (page) => {
      const { entries, records, reach = reached } = page;
      this.#progress.moved(entries.length, records);
      this.#progress.step(reach - reached);
      reached = reach;
    });
    this.#progress.step(1 - reached);
    return copy;
  }

  #keep({ file, features, silent }: PartitionCopy): void {
    if (!file.complete && !this.#acceptsPartial) {
      throw new CommandFailure(
        `too few owners of partition ${file.partition} answered with a complete copy, so the backup was not finished. Start the missing nodes, or add --partial to accept a backup that may lack writes.`,
        EXIT.refused,
      );
    }
    this.files.push(file);
    for (const feature of features) this.features.add(feature);
    for (const { plan } of silent) this.#sources.skipped.add(plan.node);
  }
}
