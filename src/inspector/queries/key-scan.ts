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
  /** Why the last step failed. The next one starts that partition again. */
  failure: string | undefined;
  readonly #kept: Found[][] = [[]];
  readonly #client: Client;
  readonly #sought: Sought;
  #steps: AsyncGenerator<void> | undefined;
  #partition = 0;
  #characters = 0;

  constructor(client: Client, sought: Sought) {
    this.#client = client;
    this.#sought = sought;
  }

  get found(): readonly Found[] {
    return this.#kept.flat();
  }

  /** Scans to the end of a partition or of a batch. */
  async step(): Promise<void> {
    try {
      await (this.#steps ??= this.#scan()).next();
      this.failure = undefined;
    } catch (error) {
      this.failure = (error as Error).message;
      this.#steps = undefined;
    }
  }

  async *#scan(): AsyncGenerator<void> {
    const [client, { prefix, pattern, database }] = [this.#client, this.#sought];
    const { partitions } = await client.ring();
    // A failed step may have listed a part of its partition.
    const listed = new Set(this.found.map(({ kind, name }) => kind + name));
    while (this.#partition < partitions) {
      const partition = this.#partition;
      // Only database 0 has groups.
      for (const groups of database === 0 ? [true, false] : [false]) {
        for await (const name of client.scan({ partition, prefix, groups, database })) {
          if (pattern?.matches(byteString(name)) === false) continue;
          const found = foundOf(showBytes(name), groups ? 'group' : 'key');
          if (!listed.has(found.kind + found.name) && this.#add(found)) yield;
        }
      }
      this.progress = ++this.#partition / partitions;
      yield;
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
