/** The same load on three nodes with 10,000, 100,000, … keys, chosen uniformly at random. */
import { createReadStream } from 'node:fs';
import { finished } from 'node:stream/promises';
import type { Echo } from '../cluster/echo.ts';
import { LoadGenerator } from '../cluster/load.ts';
import type { Nodes } from '../cluster/nodes.ts';
import { median, rounded } from '../support/numbers.ts';
import { diskReads } from '../support/processes.ts';
import { CONNECTIONS, echoesOf, growthOf, inTurns, warmedUp } from './cost.ts';
import type { Bench, Case, Cluster, Sample } from './cost.ts';
import { cluster, dataFiles } from './directories.ts';
import type { Filled } from './directories.ts';

export type AtKeys = {
  readonly keys: number;
  readonly fileMb: number;
  /** Pages of all nodes' data files read from disk during the measurement. */
  readonly pagesRead: number;
  readonly samples: readonly Sample[];
};

const GET: Case = { name: 'get', workload: 'get', pace: 'closed' };
/** Reads before each put for its context, as an application does: few of so many keys have one. */
const BOTH: Case = { name: 'get and put', workload: 'getAndPut', dw: 0, pace: 'closed' };

type Opened = Cluster & {
  readonly nodes: Nodes;
  readonly of: Filled;
  readonly samples: Sample[];
};

export const byKeys = async (
  echo: Echo,
  common: Omit<Bench, 'generator' | 'keys'>,
  directories: readonly Filled[],
  rounds: number,
  warmOperations: number,
): Promise<readonly AtKeys[]> => {
  const clusters: Opened[] = [];
  try {
    for (const of of directories) {
      const nodes = await cluster(of.dir);
      const bench = { ...common, keys: of.keys, generator: new LoadGenerator() };
      clusters.push({ bench, pids: () => nodes.pids, nodes, of, samples: [] });
      await bench.generator.open(nodes.addresses, CONNECTIONS);
      await intoPageCache(of);
      await warmedUp(bench, GET, warmOperations);
      await warmedUp(bench, BOTH, warmOperations);
      common.tell(`${of.keys} keys are warm`);
    }
    const before = clusters.map(({ pids }) => diskReads(pids()));
    await inTurns(echo, clusters, [GET, BOTH], rounds, ({ samples, of }, sample) => {
      samples.push(sample);
      common.tell(JSON.stringify({ keys: of.keys, ...sample }));
    });
    return clusters.map(({ of, samples, pids }, i) => ({
      ...{ keys: of.keys, fileMb: of.fileMb, pagesRead: diskReads(pids()) - before[i]!, samples },
    }));
  } finally {
    for (const { bench, nodes } of clusters) {
      await bench.generator.close();
      await nodes.stop();
    }
  }
};

/** Reads the files once, since a system may drop from its cache what nobody asked for in minutes. */
const intoPageCache = async ({ dir }: Filled): Promise<void> => {
  for (const file of dataFiles(dir)) await finished(createReadStream(file).resume());
};

/** The cost of a put is not told by itself: the difference of two measurements has both errors. */
export const rowsByKeys = (found: readonly AtKeys[]): object[] =>
  found.map(({ keys, fileMb, pagesRead, samples }) => ({
    ...{ keys, 'MB of a node': fileMb },
    ...Object.fromEntries(
      [GET, BOTH].flatMap(({ name }) => [
        [`${name}, echoes`, rounded(median(echoesOf(samples, name)), 1)],
        [
          `${name}, of the first`,
          growthOf(echoesOf(found[0]!.samples, name), echoesOf(samples, name)),
        ],
      ]),
    ),
    'pages read from disk': pagesRead,
  }));
