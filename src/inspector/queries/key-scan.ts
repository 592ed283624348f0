/** A scan of keys and groups that goes on in batches, for as long as the page asks for more. */
import type { Client } from '../../client/api/client.ts';
import { byteString, showBytes } from '../../core/base/ids.ts';
import type { Glob } from '../../core/datatypes/commands/glob.ts';
import { byOrder, foundOf } from '../data/key-tree.ts';
import type { Found } from '../data/key-tree.ts';

/** A batch ends at the first of these limits. */
const BATCH_NAMES = 5000;
const BATCH_CHARACTERS = 500_000;
const BATCHES_KEPT = 10;

type Sought = {
  readonly prefix: Uint8Array;
  readonly pattern: Glob | undefined;
  readonly database: number;
};

export class KeyScan {
  /** The batches that are full. */
  batches = 0;
  /** The names of the oldest batches, which are no longer kept. */
  dropped = 0;
  progress = 0;
  hasEnded = false;
  failure: string | undefined;
  readonly #kept: Found[][] = [[]];
  readonly #steps: AsyncGenerator<void>;
  #characters = 0;

  constructor(client: Client, sought: Sought) {
    this.#steps = this.#scan(client, sought);
  }

  get found(): readonly Found[] {
    return this.#kept.flat();
  }

  /** Scans to the end of a partition or of a batch. */
  async step(): Promise<void> {
    await this.#steps.next();
  }

  async *#scan(client: Client, { prefix, pattern, database }: Sought): AsyncGenerator<void> {
    try {
      const { partitions } = await client.ring();
      for (let partition = 0; partition < partitions; partition++) {
        // Only database 0 has groups.
        for (const groups of database === 0 ? [true, false] : [false]) {
          for await (const name of client.scan({ partition, prefix, groups, database })) {
            if (pattern?.matches(byteString(name)) === false) continue;
            if (this.#add(foundOf(showBytes(name), groups ? 'group' : 'key'))) yield;
          }
        }
        this.progress = (partition + 1) / partitions;
        yield;
      }
    } catch (error) {
      this.failure = (error as Error).message;
    }
    this.hasEnded = true;
  }

  /** Returns whether that has filled a batch. */
  #add(found: Found): boolean {
    if (this.#kept.length > BATCHES_KEPT) this.dropped += this.#kept.shift()!.length;
    const batch = this.#kept.at(-1)!;
    batch.push(found);
    this.#characters += found.name.length;
    if (batch.length < BATCH_NAMES && this.#characters < BATCH_CHARACTERS) return false;
    // Each page sorts the names again, which then only merges the batches.
    batch.sort(byOrder);
    this.#kept.push([]);
    this.#characters = 0;
    this.batches += 1;
    return true;
  }
}
