/** The same load on three nodes with values of 100 bytes to 256 KiB. */
import type { Echo } from '../cluster/echo.ts';
import { LoadGenerator } from '../cluster/load.ts';
import { Nodes } from '../cluster/nodes.ts';
import { median, rounded, sum } from '../support/numbers.ts';
import { anonymousMb } from '../support/processes.ts';
import { CONNECTIONS, echoesOf, inTurns, warmedUp } from './cost.ts';
import type { Bench, Case, Sample } from './cost.ts';

export type AtValues = {
  readonly valueBytes: number;
  readonly keys: number;
  /** Anonymous memory of the largest node at the end. */
  readonly memoryMb: number;
  readonly samples: readonly Sample[];
};

const VALUE_BYTES = [100, 1024, 16 * 1024, 256 * 1024];
/** Of all values together, so that the large ones are written in seconds. */
const BYTES_MAX = 256 * 2 ** 20;
/** Of the warm-up of each case: large values take long, and need little of the compiler. */
const WARM_BYTES_MAX = 512 * 2 ** 20;
const CASES: readonly Case[] = [
  { name: 'get', workload: 'get', pace: 'closed' },
  { name: 'put dw=1', workload: 'put', dw: 1, pace: 'closed' },
];

/** One size after the other: they differ by far more than the machine drifts. */
export const byValues = async (
  echo: Echo,
  common: Omit<Bench, 'generator' | 'valueBytes'>,
  rounds: number,
  warmOperations: number,
): Promise<readonly AtValues[]> => {
  const found: AtValues[] = [];
  for (const valueBytes of VALUE_BYTES) {
    const keys = Math.min(common.keys, Math.floor(BYTES_MAX / valueBytes));
    const nodes = await Nodes.start({ nodes: 3 });
    const bench = { ...common, keys, valueBytes, generator: new LoadGenerator() };
    try {
      await bench.generator.open(nodes.addresses, CONNECTIONS);
      await bench.generator.fill(keys, valueBytes);
      const operations = Math.min(warmOperations, WARM_BYTES_MAX / valueBytes);
      for (const each of CASES) await warmedUp(bench, each, operations);
      const samples: Sample[] = [];
      await inTurns(echo, [{ bench, pids: () => nodes.pids }], CASES, rounds, (_, sample) => {
        samples.push(sample);
        common.tell(JSON.stringify({ valueBytes, ...sample }));
      });
      found.push({ valueBytes, keys, memoryMb: Math.max(...nodes.pids.map(anonymousMb)), samples });
    } finally {
      await bench.generator.close();
      await nodes.stop();
    }
  }
  return found;
};

export const rowsByValues = (found: readonly AtValues[]): object[] =>
  found.map(({ valueBytes, keys, memoryMb, samples }) => ({
    ...{ 'value, bytes': valueBytes, keys },
    ...Object.fromEntries(
      CASES.flatMap(({ name }) => {
        const rates = samples.filter((each) => each.name === name).map((each) => each.perSecond);
        return [
          [`${name}, echoes`, rounded(median(echoesOf(samples, name)), 1)],
          [`${name}, a second`, Math.round(median(rates))],
        ];
      }),
    ),
    failed: sum(samples.map(({ failed }) => failed)),
    'MB of a node': memoryMb,
  }));
