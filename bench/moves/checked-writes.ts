/** Puts new keys, and overwrites and deletes filled ones, each once. Later it reads them back. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../src/client/index.ts';
import { keyOf } from '../cluster/jobs.ts';

const WRITERS = 4;
const PAUSE_MS = 20;

export class CheckedWrites {
  /** Keys whose write was begun, whatever became of it. */
  readonly touched = new Set<string>();
  /** The values that a key must show: one, or none after a delete. */
  readonly acknowledged = new Map<string, readonly string[]>();
  readonly #client: Client;
  readonly #filledKeys: number;

  constructor(client: Client, filledKeys: number) {
    this.#client = client;
    this.#filledKeys = filledKeys;
  }

  async writeUntil(signal: AbortSignal): Promise<void> {
    const write = async (): Promise<void> => {
      while (!signal.aborted) {
        // A write may fail while a node is killed. Only acknowledged ones are judged.
        await this.#writeOne().catch(() => undefined);
        await sleep(PAUSE_MS);
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, write));
  }

  /** Reads every acknowledged key from all its owners. Returns what is wrong, in sentences. */
  async lost(): Promise<readonly string[]> {
    const problems: string[] = [];
    const unread = this.acknowledged.entries();
    const read = async (): Promise<void> => {
      for (const [key, expected] of unread) {
        const found = await this.#client.get(key, { r: 3, strict: true, timeoutMs: 30_000 });
        const texts = found.values.map((value) => Buffer.from(value).toString('latin1'));
        if (JSON.stringify(texts) === JSON.stringify(expected)) continue;
        problems.push(
          `the acknowledged ${expected.length > 0 ? 'put' : 'delete'} of ${key} is lost`,
        );
      }
    };
    await Promise.all(Array.from({ length: 16 }, read));
    return problems;
  }

  async #writeOne(): Promise<void> {
    const turn = this.touched.size;
    // The filled keys of the upper half stay as they are.
    const isNew = turn % 3 === 0 || turn >= this.#filledKeys / 2;
    const key = isNew ? `new${turn}` : keyOf(turn);
    this.touched.add(key);
    const context = isNew ? undefined : (await this.#client.get(key)).context;
    const values = !isNew && turn % 3 === 2 ? [] : [`written as ${turn}`];
    if (values.length === 0) await this.#client.delete(key, { context });
    else await this.#client.put(key, values[0]!, { context });
    this.acknowledged.set(key, values);
  }
}
