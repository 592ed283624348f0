/** Clients that ask at a fixed rate while a case runs. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import { percentile } from '../support/numbers.ts';
import { nowMs, openLoop } from '../tail/open-loop.ts';
import type { Request } from '../tail/open-loop.ts';
import type { Data } from './data.ts';

export type Load = {
  readonly perSecond: number;
  readonly requestsOf: (db: Client) => readonly Request[];
};

export type Waits = {
  readonly p99Ms: number;
  readonly longestMs: number;
  /** The message of each request that failed. */
  readonly failures: readonly string[];
};

/** The nodes compile the code of requests meanwhile. */
const WARM_MS = 3000;
/** A prime, so that the gets go all over the keys. */
const STRIDE = 7919;

/** Gets of the data, whose values they check, and as many puts of new keys. */
export const getsAndPuts = (data: Data, perSecond: number): Load => ({
  perSecond,
  requestsOf: (db) => [
    {
      client: 'native',
      command: 'get',
      isWrite: false,
      send: async (round) => {
        const index = (round * STRIDE) % data.keys;
        const [value] = (await db.get(data.nameAt(index))).values;
        if (value === undefined || !data.valueAt(index).equals(value)) {
          throw new Error('a get did not return the value');
        }
      },
    },
    {
      client: 'native',
      command: 'put',
      isWrite: true,
      send: (round) => db.put(`client:${round}`, data.valueAt(round)),
    },
  ],
});

/** Begins the load at `url`, and returns once it is warm. The returned function ends it. */
export const startClients = async (url: string, load: Load): Promise<() => Promise<Waits>> => {
  const db = connect(url, { addresses: 'given' });
  const ending = new AbortController();
  const sampling = openLoop(load.requestsOf(db), load.perSecond, ending.signal);
  await sleep(WARM_MS);
  const fromMs = nowMs();
  return async () => {
    ending.abort();
    const samples = (await sampling).filter(({ dueMs }) => dueMs >= fromMs);
    await db.close('now');
    const waits = samples.map(({ waitMs }) => waitMs);
    return {
      p99Ms: percentile(waits, 99),
      longestMs: percentile(waits, 100),
      failures: samples.flatMap(({ failure }) => failure?.message ?? []),
    };
  };
};
