/** Sends requests at a fixed rate, whether or not earlier ones were answered. */
import { setTimeout as sleep } from 'node:timers/promises';

export type Request = {
  readonly client: string;
  readonly command: string;
  readonly isWrite: boolean;
  /** `round` counts the calls, and chooses the key. */
  readonly send: (round: number) => Promise<unknown>;
};

export type Sample = Omit<Request, 'send'> & {
  readonly dueMs: number;
  /** From the time when the request was due until its answer or its error. */
  readonly waitMs: number;
  readonly failure: Failure | undefined;
};

type Failure = { readonly outcome: 'refused' | 'unknown'; readonly message: string };

/** A monotonic clock that all processes of the machine share. */
export const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** The outcome of a write is unknown unless its error says that it was refused. */
const failureOf = (error: Error & { readonly outcome?: string }): Failure => {
  const isRefused = error.outcome === 'refused' || error.message.startsWith('REFUSED');
  return { outcome: isRefused ? 'refused' : 'unknown', message: error.message };
};

/** Sends `requests` in turn until `signal` aborts, and then waits for those under way. */
export const openLoop = async (
  requests: readonly Request[],
  perSecond: number,
  signal: AbortSignal,
): Promise<readonly Sample[]> => {
  const samples: Promise<Sample>[] = [];
  const sampleOf = async (index: number, dueMs: number): Promise<Sample> => {
    const { client, command, isWrite, send } = requests[index % requests.length]!;
    const round = Math.floor(index / requests.length);
    const failure = await send(round).then(() => undefined, failureOf);
    return { client, command, isWrite, dueMs, waitMs: nowMs() - dueMs, failure };
  };
  for (let dueMs = nowMs(); !signal.aborted; dueMs += 1000 / perSecond) {
    for (let leftMs = dueMs - nowMs(); leftMs > 0; leftMs = dueMs - nowMs())
      await sleep(Math.ceil(leftMs));
    samples.push(sampleOf(samples.length, dueMs));
  }
  return Promise.all(samples);
};
