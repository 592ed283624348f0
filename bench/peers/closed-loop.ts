/** Keeps a number of requests in flight for a time, and notes how long each one took. */

export type Played = {
  /** Requests that succeeded within the time. */
  readonly inTime: number;
  /** All requests, with those that only kept up the load at the end. */
  readonly requests: number;
  /** Of the successful requests that began within the time. */
  readonly latenciesMs: readonly number[];
  /** How often each error occurred, by its message. */
  readonly errors: Readonly<Record<string, number>>;
};

/** A request whose figure is not its own duration resolves to this. */
type OwnLatency = { readonly latencyMs?: number } | undefined;

/** The load goes on until the last measured request has ended, so that all meet the same load. */
export const closedLoop = async (
  inFlight: number,
  seconds: number,
  request: (lane: number) => Promise<unknown>,
): Promise<Played> => {
  const endMs = performance.now() + seconds * 1000;
  const latenciesMs: number[] = [];
  const errors: Record<string, number> = {};
  let inTime = 0;
  let requests = 0;
  let measuredInFlight = 0;

  const playLane = async (lane: number): Promise<void> => {
    for (;;) {
      const startMs = performance.now();
      const isMeasured = startMs < endMs;
      if (!isMeasured && measuredInFlight === 0) return;
      requests += 1;
      if (isMeasured) measuredInFlight += 1;
      try {
        const result = (await request(lane)) as OwnLatency;
        const nowMs = performance.now();
        if (isMeasured) latenciesMs.push(result?.latencyMs ?? nowMs - startMs);
        if (nowMs <= endMs) inTime += 1;
      } catch (error) {
        const { message } = error as Error;
        errors[message] = (errors[message] ?? 0) + 1;
        // A client that fails at once must not keep the answers of other lanes from being read.
        await new Promise(setImmediate);
      }
      if (isMeasured) measuredInFlight -= 1;
    }
  };
  await Promise.all(Array.from({ length: inFlight }, (_, lane) => playLane(lane)));
  return { inTime, requests, latenciesMs, errors };
};
