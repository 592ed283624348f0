/** Clients that compete for strong keys, and record what they are told for the linearizability checker. */
import { setTimeout as sleep } from 'node:timers/promises';
import { CoterieError } from '../../src/client/index.ts';
import type { Client, Values, WriteOptions } from '../../src/client/index.ts';
import type { RegisterOperation } from '../../src/sim/checkers/register-model.ts';
import { StrongHistories, takesWrites } from './strong-histories.ts';
import type { StrongKey } from './strong-histories.ts';

type Kind = 'get' | 'put' | 'delete' | 'ifAbsent' | 'ifContext' | 'increment';
type Write = Extract<RegisterOperation, { readonly type: 'write' | 'increment' }>;

/** `unmet`: its condition did not hold. A get that fails counts as refused. */
type Outcome = 'done' | 'unmet' | 'refused' | 'unknown';

const MIX: Readonly<Record<StrongKey['kind'], readonly Kind[]>> = {
  register: ['get', 'get', 'put', 'delete', 'ifAbsent', 'ifContext', 'ifContext'],
  counter: ['get', 'increment', 'increment'],
};
const OLD_KEYS_SHARE = 0.15;
const TIMEOUT_MS = 3000;
const FINAL_TIMEOUT_MS = 30_000;
/** The longest rest before an operation. It bounds the memory that the histories of a run take. */
const REST_MS = 20;

export class StrongWorkload {
  readonly #histories: ReadonlyMap<string, StrongHistories>;
  readonly #random: () => number;
  readonly #counts: Partial<Record<Kind, Partial<Record<Outcome, number>>>> = {};
  readonly #errors: Record<string, number> = {};
  #values = 0;
  #done = 0;

  constructor(prefixes: readonly string[], random: () => number) {
    this.#histories = new Map(prefixes.map((each) => [each, new StrongHistories(each, random)]));
    this.#random = random;
  }

  /** Operations that got a result. */
  get done(): number {
    return this.#done;
  }

  get report(): object {
    const keys = this.#keys;
    const checked = keys.reduce((sum, { history }) => sum + history.length, 0);
    return { keys: keys.length, checked, ...this.#counts, errors: this.#errors };
  }

  /** Runs one client on the keys of `prefix` until `signal`. */
  async run(client: Client, prefix: string, signal: AbortSignal): Promise<void> {
    const histories = this.#histories.get(prefix)!;
    while (!signal.aborted) {
      await sleep(this.#random() * REST_MS);
      const isOld = this.#random() < OLD_KEYS_SHARE;
      const key = isOld ? histories.anyKey() : histories.currentKey();
      // An old key is read first, since a write would hide a value that was lost.
      if (isOld && ((await this.#tryGet(client, key)) === undefined || !takesWrites(key))) continue;
      const mix = MIX[key.kind];
      await this.#perform(client, key, mix[Math.floor(this.#random() * mix.length)]!);
    }
  }

  /** Reads every key once the faults are over. Throws if one is not available. */
  async readAll(client: Client): Promise<void> {
    for (const key of this.#keys) {
      await this.#get(client, key, FINAL_TIMEOUT_MS).catch((error: Error) => {
        throw new Error(`${key.name} cannot be read: ${error.message}`, { cause: error });
      });
    }
  }

  /** Call when no operation is under way. */
  violations(): readonly string[] {
    return [...this.#histories.values()].flatMap((each) => each.violations());
  }

  get #keys(): readonly StrongKey[] {
    return [...this.#histories.values()].flatMap(({ keys }) => keys);
  }

  async #perform(client: Client, key: StrongKey, kind: Kind): Promise<void> {
    if (kind === 'increment') {
      return this.#write(key, kind, { type: 'increment' }, async () => ({
        type: 'increment',
        result: await client.increment(key.name, 1, { timeoutMs: TIMEOUT_MS }),
      }));
    }
    let options: WriteOptions = { timeoutMs: TIMEOUT_MS, ifAbsent: kind === 'ifAbsent' };
    let onlyIf = kind === 'ifAbsent' ? { value: undefined as string | undefined } : undefined;
    if (kind === 'get' || kind === 'ifContext') {
      const read = await this.#tryGet(client, key);
      if (kind === 'get' || read === undefined) return;
      options = { timeoutMs: TIMEOUT_MS, ifContext: true, context: read.context };
      onlyIf = { value: textOf(read) };
    }
    const value = kind === 'delete' ? undefined : `v${++this.#values}`;
    const write = { type: 'write', value, onlyIf } as const;
    return this.#write(key, kind, write, async () => {
      const sent =
        value === undefined
          ? client.delete(key.name, options)
          : client.put(key.name, value, options);
      return { ...write, version: (await sent).version };
    });
  }

  async #get(client: Client, { name, history }: StrongKey, timeoutMs: number): Promise<Values> {
    const startedMs = performance.now();
    const read = await client.get(name, { timeoutMs });
    const operation = { type: 'read', value: textOf(read), version: read.version } as const;
    history.push({ operation, startedMs, endedMs: performance.now() });
    this.#count('get', 'done');
    return read;
  }

  async #tryGet(client: Client, key: StrongKey): Promise<Values | undefined> {
    try {
      return await this.#get(client, key, TIMEOUT_MS);
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      this.#count('get', 'refused', error);
      return undefined;
    }
  }

  /** `send` resolves to `write` with its result. A refused write is left out, so it must never show. */
  async #write(
    { history }: StrongKey,
    kind: Kind,
    write: Write,
    send: () => Promise<Write>,
  ): Promise<void> {
    const startedMs = performance.now();
    try {
      history.push({ operation: await send(), startedMs, endedMs: performance.now() });
      this.#count(kind, 'done');
    } catch (error) {
      if (!(error instanceof CoterieError)) throw error;
      const condition = write.type === 'write' ? write.onlyIf : undefined;
      if (error.outcome === 'unknown') {
        history.push({ operation: write, startedMs, endedMs: Infinity });
      } else if (error.code === 'CONDITION_NOT_MET' && condition !== undefined) {
        const operation = { type: 'unmet', value: condition.value } as const;
        history.push({ operation, startedMs, endedMs: performance.now() });
        return this.#count(kind, 'unmet');
      }
      this.#count(kind, error.outcome, error);
    }
  }

  #count(kind: Kind, outcome: Outcome, error?: CoterieError): void {
    const counts = (this.#counts[kind] ??= {});
    counts[outcome] = (counts[outcome] ?? 0) + 1;
    if (error === undefined) this.#done += 1;
    else this.#errors[error.code] = (this.#errors[error.code] ?? 0) + 1;
  }
}

/** Siblings make a value that nobody has written, which the checker rejects. */
const textOf = ({ values }: Values): string | undefined =>
  values.length === 0 ? undefined : values.map((each) => Buffer.from(each).toString()).join();
