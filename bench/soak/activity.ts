/** What the parts of the soak's service share. */
import { setTimeout as sleep } from 'node:timers/promises';
import { CoterieError } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import type { Chance } from '../support/random.ts';
import type { Findings } from './findings.ts';
import type { Store } from './stores.ts';

export type Surroundings = {
  /** Returns one of the service's clients, at random. */
  readonly anyStore: () => Store;
  /** A client of its own for the checks. */
  readonly auditor: Client;
  readonly findings: Findings;
  readonly chance: Chance;
  /** Multiplies every rate. */
  readonly scale: number;
  readonly signal: AbortSignal;
};

/** Runs until the signal. It resolves to its final check, which is called once the cluster is calm. */
export type Activity = (surroundings: Surroundings) => Promise<(() => Promise<void>) | void>;

const RETRY_MS = 500;
const RETRIES_MAX = 120;

/** Retries a check's request for a minute or more, since a node may be restarting. */
export const patiently = async <T>(request: () => Promise<T>): Promise<T> => {
  for (let retries = 0; ; retries++) {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof CoterieError) || retries === RETRIES_MAX) throw error;
    }
    await sleep(RETRY_MS);
  }
};
