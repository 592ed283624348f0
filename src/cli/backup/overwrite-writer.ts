/** Writes the value that a backup holds of one key as a new write, after checking the limits. */
import { INTERNALS } from '../../client/api/internals.ts';
import { expiring, succeeded } from '../../client/calls/commands.ts';
import { keyOf } from '../../client/calls/inputs.ts';
import type { WriteOptions } from '../../client/calls/options.ts';
import { CoterieError } from '../../client/index.ts';
import type { Client, KeyInput } from '../../client/index.ts';
import { databaseOf } from '../../core/base/databases.ts';
import { bytesOfKey, bytesOfString } from '../../core/base/ids.ts';
import type { Key } from '../../core/base/ids.ts';
import { groupOf, isRowKey, sortOf } from '../../core/base/row-keys.ts';
import type { Status } from '../../index.ts';
import type { RestorePlan } from '../../node/clients/backup/restore-pages.ts';
import { DEFAULT_CONFIG } from '../../node/runtime/config/config.ts';
import { ask } from '../admin/operator.ts';
import { ownersOf } from '../admin/ring.ts';
import { excessOf, keyLimitsOf } from '../import/key-limits.ts';
import { KeyWriter } from '../import/write-key.ts';
import type { SendWindow } from '../shared/send-window.ts';
import type { PutValue, ShownValue, Siblings } from './shown-value.ts';

type Settings = {
  readonly settings: readonly { readonly name: string; readonly value: unknown }[];
};

type Terms = {
  readonly status: Status;
  readonly siblingsMax: number;
  readonly recordBytesMax: number;
  /** The read meets every acknowledged write, and finds enough owners in reach for the write. */
  readonly r: number;
  readonly w: number;
};

export class OverwriteWriter {
  readonly #client: Client;
  readonly #window: SendWindow;
  readonly #terms: Terms;
  readonly #typed: KeyWriter;

  static async open(
    client: Client,
    window: SendWindow,
    { n, w }: RestorePlan,
  ): Promise<OverwriteWriter> {
    const { settings } = await ask<Settings>(client, 'config.show');
    const limit = (name: 'siblingsMax' | 'recordBytesMax'): number => {
      const setting = settings.find((each) => each.name === `replica.${name}`);
      return Number(setting?.value ?? DEFAULT_CONFIG.replica[name]);
    };
    const ring = await ownersOf(client);
    const fewest = ring.owners.reduce((least, { owners }) => Math.min(least, owners.length), n);
    return new OverwriteWriter(client, window, {
      status: await client.status(),
      siblingsMax: limit('siblingsMax'),
      recordBytesMax: limit('recordBytesMax'),
      r: Math.min(fewest, Math.max(w, fewest - w + 1)),
      w: Math.min(fewest, w),
    });
  }

  private constructor(client: Client, window: SendWindow, terms: Terms) {
    this.#client = client;
    this.#window = window;
    this.#terms = terms;
    const operate: Client['operate'] = (key, commands, options) =>
      client.operate(key, commands, { ...options, r: terms.r, w: terms.w, dw: terms.w });
    // Clients may have added to the key since its first piece, so it is never deleted.
    const { valueBytesMax } = keyLimitsOf(terms.status, false);
    this.#typed = new KeyWriter({ operate }, window, valueBytesMax, 'keep');
  }

  /** Why the cluster would refuse `value`, if so. */
  excessOf(value: ShownValue, isStrong: boolean): string | undefined {
    const { status, siblingsMax, recordBytesMax } = this.#terms;
    const limits = keyLimitsOf(status, isStrong);
    if (value.type !== 'siblings') return excessOf(value, limits);
    const sizes = value.siblings.map(sizeOf);
    if (sizes.length > siblingsMax)
      return `it has more than ${siblingsMax} siblings (see the setting replica.siblingsMax)`;
    if (sizes.some((size) => size > limits.valueBytesMax)) {
      return `it has more than ${limits.valueBytesMax} bytes (see the setting valueBytesMax)`;
    }
    const total = sizes.reduce((sum, size) => sum + size, 0);
    return total > recordBytesMax
      ? `its siblings together exceed the limit of ${recordBytesMax} bytes (see the setting replica.recordBytesMax)`
      : undefined;
  }

  /** Returns why the key was refused after all, if so. Rejects with a CoterieError. */
  async write(key: Key, value: ShownValue, isStrong: boolean): Promise<string | undefined> {
    if (value.type === 'siblings') {
      const { siblings } = value;
      const bytes = siblings.reduce((sum, each) => sum + sizeOf(each), 0);
      await this.#window.send(bytes, (timeoutMs) =>
        this.#putAll(inputOf(key), siblings, isStrong, timeoutMs),
      );
      return undefined;
    }
    const outcome = await this.#typed.write(inputOf(key), value);
    return outcome.type === 'skipped' ? outcome.reason : undefined;
  }

  /**
   * All writes have one context, so they replace what is there and not each other. Each is dated
   * before the last, so that a reader under last-write-wins sees only the first, also meanwhile.
   */
  async #putAll(
    key: KeyInput,
    siblings: Siblings,
    isStrong: boolean,
    timeoutMs: number,
  ): Promise<void> {
    const context = await this.#contextOf(key, siblings[0]!, timeoutMs);
    // With a context, the put of a strong key would fail if its holder renewed it meanwhile.
    const replacing = isStrong ? {} : { context, lastWriteWins: false };
    const common = { ...replacing, w: this.#terms.w, strict: true, timeoutMs };
    const nowMs = this.#client.nowMs();
    if (siblings[0] === 'delete') await this.#makePlain(key, { ...common, writtenAtMs: nowMs - 1 });
    for (const [at, sibling] of siblings.entries()) {
      const options = { ...common, writtenAtMs: nowMs - at };
      // In this mode the coordinator reads first, and so knows that the key is no longer typed.
      if (sibling === 'delete') await this.#client.delete(key, { ...options, lastWriteWins: true });
      else await this.#client.put(key, sibling.value, { ...options, ttlMs: ttlMsOf(sibling) });
    }
  }

  /**
   * The delete of a typed key, even of a deleted one, is typed too, and hides no later put (T6). Only
   * a put makes the key plain, so this writes a value that has expired already.
   */
  async #makePlain(key: KeyInput, options: WriteOptions): Promise<void> {
    const { executor, writer } = this.#client[INTERNALS];
    await executor.whole(options, (timed) =>
      writer.write(keyOf(key), new Uint8Array(), { ...timed, keptExpiry: 1 }),
    );
  }

  /**
   * No put replaces a counter or a collection, so a SET does that first. After a delete instead, a
   * refused put would leave the key with nothing.
   */
  async #contextOf(
    key: KeyInput,
    newest: Siblings[number],
    timeoutMs: number,
  ): Promise<Uint8Array> {
    const { r, w } = this.#terms;
    const read = () => this.#client.get(key, { r, strict: true, timeoutMs });
    const present = await read().catch((error: unknown) => {
      if (error instanceof CoterieError && error.code === 'WRONG_TYPE') return undefined;
      throw error;
    });
    if (present !== undefined && present.content === undefined) return present.context;
    const commands =
      newest === 'delete'
        ? [['del'] as const]
        : [['set', newest.value] as const, ...expiring(ttlMsOf(newest), true)];
    const { results } = await this.#client.operate(key, commands, { r, w, dw: w, timeoutMs });
    results.forEach(succeeded);
    return (await read()).context;
  }
}

const sizeOf = (sibling: Siblings[number]): number =>
  sibling === 'delete' ? 0 : sibling.value.length;

const ttlMsOf = ({ dueMs }: PutValue): number => Math.max(1, Math.ceil(dueMs - performance.now()));

const inputOf = (key: Key): KeyInput => {
  const name = bytesOfKey(groupOf(key));
  return isRowKey(key) ? [name, bytesOfString(sortOf(key))] : { database: databaseOf(key), name };
};
