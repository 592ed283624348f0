/** The time from a put's acknowledgement until a watcher of its key has the value. */

/** Watches `key`, and calls `heard` with each value. Resolves once the watch is open. */
export type Watch = (key: string, heard: (value: Uint8Array) => void) => Promise<unknown>;

type Lane = { count: number; heard: (value: Uint8Array) => void };

/** Each request in flight has a key of its own, which stays watched. */
export class WatchedKeys {
  readonly #prefix: string;
  readonly #lanes = new Map<number, Lane>();

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  /** Puts a new value. The result is negative if the watcher had it before the writer's answer. */
  async lagMs(
    { lane: index, value }: { readonly lane: number; readonly value: Buffer },
    watch: Watch,
    put: (key: string, value: Buffer) => Promise<unknown>,
  ): Promise<{ readonly latencyMs: number }> {
    const key = `${this.#prefix}:${index}`;
    const lane = this.#lanes.get(index) ?? { count: 0, heard: () => undefined };
    if (!this.#lanes.has(index)) await watch(key, (seen) => lane.heard(seen));
    this.#lanes.set(index, lane);
    const next = Buffer.concat([Buffer.from(`${++lane.count} `), value]).subarray(0, value.length);
    const heard = new Promise<number>((resolve) => {
      lane.heard = (seen) => {
        if (next.equals(seen)) resolve(performance.now());
      };
    });
    await put(key, next);
    const ackedMs = performance.now();
    return { latencyMs: (await heard) - ackedMs };
  }
}
