/**
 * Clusters of 3, 5, 7 and 9 processes, with as many keys, sockets and requests for each process:
 * with fixed totals, more nodes would mean longer histories, and fewer requests to share a turn.
 * What nodes spend at rest is measured by itself, but not subtracted: busy peers need fewer pings.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Echo } from '../cluster/echo.ts';
import { Nodes } from '../cluster/nodes.ts';
import { LoadGenerator } from '../cluster/load.ts';
import { median, rounded } from '../support/numbers.ts';
import {
  CONNECTIONS,
  IN_FLIGHT,
  echoesOf,
  growthOf,
  inTurns,
  restCosts,
  warmedUp,
} from './cost.ts';
import type { Bench, Case, Cluster, Sample } from './cost.ts';

export type NodesOptions = {
  readonly sizes: readonly number[];
  readonly rounds: number;
  readonly rate: number;
  /** Of each kind, for every three nodes, since each process has to compile for itself. */
  readonly warmOperations: number;
  readonly restSeconds: number;
  /** One cluster at a time: fewer processes share the machine, but its speed may drift. */
  readonly alone: boolean;
};

/** `clusters` under load at once, of which one is measured. */
type Layout = { readonly nodes: number; readonly clusters: number };

export type AtSize = Layout & {
  /** CPU of each node, ms a second. */
  readonly restMs: number;
  readonly samples: readonly Sample[];
};

/** Time for flushes, lingering coordinators and the collector to settle after load. */
const SETTLE_MS = 10_000;

const casesOf = (rate: number): readonly Case[] => [
  { name: 'get, closed', workload: 'get', pace: 'closed' },
  { name: 'put dw=0, closed', workload: 'put', dw: 0, pace: 'closed' },
  { name: 'put dw=1, closed', workload: 'put', dw: 1, pace: 'closed' },
  { name: `get, ${rate}/s`, workload: 'get', pace: rate },
  { name: `put dw=0, ${rate}/s`, workload: 'put', dw: 0, pace: rate },
];

/** Clients that know the owners ask one of them: further nodes do not add messages. */
const BY_AN_OWNER: readonly Case[] = [
  { name: 'get by an owner, closed', workload: 'get', pace: 'closed' },
  { name: 'put dw=0 by an owner, closed', workload: 'put', dw: 0, pace: 'closed' },
];
/**
 * So many clients give a node as many sockets as in the other cases. Each connects to every node,
 * unless all of them own every key.
 */
const clientsOfOwners = (nodes: number): number => (nodes > 3 ? CONNECTIONS / 3 : CONNECTIONS);

type Sized = Cluster & {
  readonly nodes: Nodes;
  readonly layout: Layout;
  readonly neighbours: readonly Sized[];
  readonly samples: Sample[];
};

/** With its neighbours. */
const allOf = (cluster: Sized): readonly Sized[] => [cluster, ...cluster.neighbours];

export const byNodes = async (
  echo: Echo,
  common: Omit<Bench, 'generator'>,
  options: NodesOptions,
): Promise<readonly AtSize[]> => {
  const { sizes } = options;
  const sets = options.alone ? sizes.map((size) => [size]) : [sizes];
  const found: AtSize[] = [];
  for (const set of sets) found.push(...(await sideBySide(echo, common, options, set)));
  return found;
};

const sideBySide = async (
  echo: Echo,
  common: Omit<Bench, 'generator'>,
  options: NodesOptions,
  sizes: readonly number[],
): Promise<readonly AtSize[]> => {
  const clusters: Sized[] = [];
  try {
    for (const nodes of sizes) {
      clusters.push(await opened(common, nodes));
      await warm(clusters.at(-1)!, options);
      common.tell(`${nodes} nodes are warm`);
    }
    // How much do more nodes cost only because more processes share the machine? To tell, the
    // smallest cluster also runs among equally busy ones, together as many processes as the largest
    // has.
    const least = Math.min(...options.sizes);
    const among = Math.round(Math.max(...options.sizes) / least);
    const smallest = clusters.find(({ layout }) => layout.nodes === least);
    if (smallest !== undefined && among > 1) {
      const neighbours: Sized[] = [];
      const layout = { nodes: least, clusters: among };
      clusters.push({ ...smallest, layout, neighbours, samples: [] });
      while (neighbours.length < among - 1) {
        neighbours.push(await opened(common, least));
        await warm(neighbours.at(-1)!, options);
      }
      common.tell(`${nameOf(layout)} are warm`);
    }
    const keep = ({ samples, layout }: Sized, sample: Sample): void => {
      samples.push(sample);
      common.tell(JSON.stringify({ ...layout, ...sample }));
    };
    await inTurns(echo, clusters, casesOf(options.rate), options.rounds, keep);
    for (const each of clusters.flatMap(allOf)) await askOwners(each, options);
    await inTurns(echo, clusters, BY_AN_OWNER, options.rounds, keep);
    await pause(SETTLE_MS);
    const rest = await restCosts(clusters, options.restSeconds);
    return clusters.map(({ layout, samples }, i) => ({ ...layout, restMs: rest[i]!, samples }));
  } finally {
    for (const { bench, nodes } of clusters.flatMap(allOf)) {
      // The smallest is there twice; ending it again does nothing.
      await bench.generator.close();
      await nodes.stop();
    }
  }
};

const opened = async (common: Omit<Bench, 'generator'>, size: number): Promise<Sized> => {
  const nodes = await Nodes.start({ nodes: size });
  const inFlight = (IN_FLIGHT * size) / 3;
  const keys = Math.round((common.keys * size) / 3);
  const bench = { ...common, keys, inFlight, generator: new LoadGenerator() };
  await bench.generator.open(nodes.addresses, (CONNECTIONS * size) / 3);
  await bench.generator.fill(keys, common.valueBytes);
  const layout = { nodes: size, clusters: 1 };
  return { bench, pids: () => nodes.pids, nodes, layout, neighbours: [], samples: [] };
};

const warm = async (
  { bench, layout }: Sized,
  { rate, warmOperations }: NodesOptions,
): Promise<void> => {
  const operations = (warmOperations * layout.nodes) / 3;
  for (const each of casesOf(rate).slice(0, 2)) await warmedUp(bench, each, operations);
};

/** By the same generator, which knows the newest context of every key. */
const askOwners = async (
  { bench, nodes, layout }: Sized,
  { warmOperations }: NodesOptions,
): Promise<void> => {
  await bench.generator.open(nodes.addresses, clientsOfOwners(layout.nodes), 'owner');
  const operations = (warmOperations * layout.nodes) / 3 / 4;
  for (const each of BY_AN_OWNER) await warmedUp(bench, each, operations);
};

const nameOf = ({ nodes, clusters }: Layout): string =>
  clusters === 1 ? `${nodes} nodes` : `${clusters} × ${nodes} nodes`;

export const rowsByNodes = (found: readonly AtSize[]): object[] => {
  const alone = found.filter(({ clusters }) => clusters === 1);
  const crowded = found.find(({ clusters }) => clusters > 1);
  const [first, last] = [alone[0], alone.at(-1)];
  if (first === undefined || last === undefined) return [];
  const names = [...new Set(first.samples.map(({ name }) => name))];
  return names.map((name) => {
    const echoes = ({ samples }: AtSize): readonly number[] => echoesOf(samples, name);
    return {
      operation: name,
      ...Object.fromEntries(found.map((at) => [nameOf(at), rounded(median(echoes(at)), 1)])),
      growth: growthOf(echoes(first), echoes(last)),
      'of as many processes': crowded === undefined ? '' : growthOf(echoes(crowded), echoes(last)),
    };
  });
};

export const restRows = (found: readonly AtSize[]): object[] =>
  found.map(({ nodes, clusters, restMs }) => ({
    nodes: nameOf({ nodes, clusters }),
    'ms of CPU a node and second at rest': restMs,
    'all of a cluster': rounded(restMs * nodes, 1),
  }));
