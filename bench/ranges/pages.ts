/**
 * What a range of 100 rows costs in a small and in a large store, and beside a get. Both clusters
 * run at once and are asked in turns. Nine keys in ten are rows, in groups of 1,000.
 */
import { join } from 'node:path';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import type { Key } from '../../src/core/base/ids.ts';
import { keyOf } from '../cluster/jobs.ts';
import type { Nodes } from '../cluster/nodes.ts';
import { median, rounded } from '../support/numbers.ts';
import { seeded } from '../support/random.ts';
import { filledCluster, rowAt, sortAt } from './stores.ts';

export type PagesOptions = {
  readonly keys: readonly number[];
  readonly rounds: number;
  readonly seconds: number;
};

/** Medians of the rounds. CPU is that of all servers. */
export type PagesRow = {
  readonly keys: number;
  readonly rangeAloneMs: number;
  readonly rangeMicroseconds: number;
  readonly getMicroseconds: number;
  /** The CPU of one row in a page, as a share of a get's. */
  readonly rowInGets: number;
};

type Store = { readonly keys: number; readonly nodes: Nodes; readonly db: Client };
type Turn = { readonly microseconds: number; readonly p50Ms: number };

const GROUP_ROWS = 1000;
const PAGE_ROWS = 100;
const WARM_SECONDS = 4;
const chance = seeded(1);

const plainKeysOf = (keys: number): number => keys / 10;
const groupAt = (index: number): string => `group${index}`;

const keyAt = (keys: number, index: number): Key => {
  const row = index - plainKeysOf(keys);
  if (row < 0) return keyOfText(keyOf(index));
  return rowAt(groupAt(Math.floor(row / GROUP_ROWS)), row % GROUP_ROWS);
};

const range = async ({ keys, db }: Store): Promise<void> => {
  const group = groupAt(Math.floor((chance() * (keys - plainKeysOf(keys))) / GROUP_ROWS));
  const from = sortAt(Math.floor(chance() * (GROUP_ROWS - PAGE_ROWS)));
  let rows = 0;
  for await (const row of db.range(group, { from, limit: PAGE_ROWS })) rows += row.values.length;
  if (rows !== PAGE_ROWS) throw new Error(`a range has ${rows} rows`);
};

const get = async ({ keys, db }: Store): Promise<void> => {
  const { state } = await db.get(keyOf(Math.floor(chance() * plainKeysOf(keys))));
  if (state !== 'found') throw new Error(`a key is ${state}`);
};

const CASES = {
  alone: { operate: range, inFlight: 1 },
  ranges: { operate: range, inFlight: 16 },
  gets: { operate: get, inFlight: 64 },
} as const;
type CaseName = keyof typeof CASES;

const turn = async (store: Store, name: CaseName, seconds: number): Promise<Turn> => {
  const { operate, inFlight } = CASES[name];
  const tookMs: number[] = [];
  const cpuSeconds = store.nodes.cpu.seconds;
  const endMs = performance.now() + 1000 * seconds;
  const loop = async (): Promise<void> => {
    for (let beganMs = performance.now(); beganMs < endMs; beganMs = performance.now()) {
      await operate(store);
      tookMs.push(performance.now() - beganMs);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, loop));
  const microseconds = (1e6 * (store.nodes.cpu.seconds - cpuSeconds)) / tookMs.length;
  return { microseconds, p50Ms: median(tookMs) };
};

export const pages = async (root: string, options: PagesOptions): Promise<readonly PagesRow[]> => {
  const stores: Store[] = [];
  try {
    for (const keys of options.keys) {
      const contents = { keyAt: (index: number) => keyAt(keys, index) };
      const nodes = await filledCluster(join(root, String(keys)), keys, contents);
      stores.push({ keys, nodes, db: connect(nodes.addresses) });
    }
    const turns: (Turn & { readonly store: Store; readonly name: CaseName })[] = [];
    for (let round = -Math.ceil(WARM_SECONDS / options.seconds); round < options.rounds; round++) {
      for (const name of Object.keys(CASES) as CaseName[]) {
        for (const store of round % 2 === 0 ? stores : stores.toReversed()) {
          const took = await turn(store, name, options.seconds);
          if (round >= 0) turns.push({ ...took, store, name });
        }
      }
    }
    return stores.map((store) => {
      const of = (name: CaseName, figure: keyof Turn): number =>
        median(
          turns.flatMap((each) => (each.store === store && each.name === name ? each[figure] : [])),
        );
      const [ofRange, ofGet] = [of('ranges', 'microseconds'), of('gets', 'microseconds')];
      return {
        keys: store.keys,
        rangeAloneMs: rounded(of('alone', 'p50Ms'), 2),
        rangeMicroseconds: Math.round(ofRange),
        getMicroseconds: rounded(ofGet, 1),
        rowInGets: rounded(ofRange / PAGE_ROWS / ofGet, 3),
      };
    });
  } finally {
    for (const { db, nodes } of stores) await db.close().then(() => nodes.stop());
  }
};
