/**
 * The rates that one node process and two reach on this machine. One process runs its requests on
 * one core; several use more, and with the host as their zone no two copies of a key share a host.
 * N = 1, so that every request is the work of one process, and the second adds capacity, not
 * copies. The load generator needs a core, too: its CPU and that of the servers are reported beside
 * the rate.
 */
import { connect } from '../../src/client/index.ts';
import { ownersOf } from '../../src/cli/admin/ring.ts';
import { LoadGenerator } from '../cluster/load.ts';
import { failuresIn } from '../cluster/jobs.ts';
import { Nodes } from '../cluster/nodes.ts';
import { median, rounded } from '../support/numbers.ts';
import { cpuSoFar, loadAverage } from '../support/processes.ts';
import { CONNECTIONS, IN_FLIGHT, growthOf, jobOf, warmedUp } from './cost.ts';
import type { Bench, Case } from './cost.ts';

export type AtProcesses = {
  readonly processes: number;
  readonly round: number;
  readonly name: string;
  readonly perSecond: number;
  /** Mean number of cores used. */
  readonly serverCores: number;
  readonly generatorCores: number;
  readonly failed: number;
  readonly loadAverage: number;
};

const PROCESSES = [1, 2];
const CASES: readonly Case[] = [
  { name: 'get', workload: 'get', pace: 'closed' },
  { name: 'put dw=0', workload: 'put', dw: 0, pace: 'closed' },
  { name: 'put dw=1', workload: 'put', dw: 1, pace: 'closed' },
];

type Host = { readonly processes: number; readonly nodes: Nodes; readonly bench: Bench };

/** Both run at once and are asked in turns, since the machine's speed drifts within seconds. */
export const byProcesses = async (
  common: Omit<Bench, 'generator'>,
  rounds: number,
  warmOperations: number,
): Promise<readonly AtProcesses[]> => {
  const hosts: Host[] = [];
  const found: AtProcesses[] = [];
  try {
    for (const processes of PROCESSES) {
      const zones = Array.from({ length: processes }, () => 'this-host');
      const nodes = await Nodes.start({ nodes: processes, zones, settings: { COTERIE_N: '1' } });
      // As many for each process, or the second would halve the requests that share a turn.
      const bench = { ...common, generator: new LoadGenerator(), inFlight: IN_FLIGHT * processes };
      hosts.push({ processes, nodes, bench });
      // The client knows the owner of a key: no request crosses from one process to the other.
      await bench.generator.open(nodes.addresses, CONNECTIONS, 'client');
      await bench.generator.fill(bench.keys, bench.valueBytes);
      for (const each of CASES) await warmedUp(bench, each, warmOperations * processes);
    }
    for (let round = 0; round < rounds; round++) {
      for (const each of CASES) {
        for (const host of round % 2 === 0 ? hosts : [...hosts].reverse()) {
          found.push(await reached(host, each, round));
          common.tell(JSON.stringify(found.at(-1)));
        }
      }
    }
    return found;
  } finally {
    for (const { bench, nodes } of hosts) {
      await bench.generator.close();
      await nodes.stop();
    }
  }
};

const reached = async (
  { processes, nodes, bench }: Host,
  wanted: Case,
  round: number,
): Promise<AtProcesses> => {
  const pids = [nodes.pids, [bench.generator.pid]];
  const spent = () => pids.map((some) => cpuSoFar(some).seconds);
  let before = spent();
  const run = await bench.generator.run(jobOf(bench, wanted), () => (before = spent()));
  const cores = spent().map((seconds, i) => (seconds - before[i]!) / run.seconds);
  return {
    ...{ processes, round, name: wanted.name, perSecond: Math.round(run.perSecond) },
    ...{ serverCores: rounded(cores[0]!, 2), generatorCores: rounded(cores[1]!, 2) },
    ...{ failed: failuresIn(run), loadAverage: rounded(loadAverage(), 1) },
  };
};

export const rowsByProcesses = (found: readonly AtProcesses[]): object[] =>
  CASES.map(({ name }) => {
    const at = (processes: number): readonly AtProcesses[] =>
      found.filter((each) => each.name === name && each.processes === processes);
    const rates = (processes: number): number[] => at(processes).map(({ perSecond }) => perSecond);
    const [one, two] = PROCESSES.map((processes) => ({
      perSecond: Math.round(median(rates(processes))),
      server: rounded(median(at(processes).map(({ serverCores }) => serverCores)), 2),
      generator: rounded(median(at(processes).map(({ generatorCores }) => generatorCores)), 2),
    }));
    return {
      operation: name,
      'one process, a second': one!.perSecond,
      'cores of it, of the generator': `${one!.server}, ${one!.generator}`,
      'two processes': two!.perSecond,
      'cores of them, of the generator': `${two!.server}, ${two!.generator}`,
      'of one': growthOf(rates(1), rates(2)),
      'for each core of the servers': rounded(
        two!.perSecond / two!.server / (one!.perSecond / one!.server),
        2,
      ),
    };
  });

/** Counts partitions with two copies on one of three hosts of two processes: it should be 0. */
export const sharedHosts = async (): Promise<{
  readonly partitions: number;
  readonly shared: number;
}> => {
  const zones = ['h1', 'h1', 'h2', 'h2', 'h3', 'h3'];
  const nodes = await Nodes.start({ nodes: zones.length, zones });
  const client = connect(nodes.addresses[0]!);
  try {
    const { owners } = await ownersOf(client);
    const hostOf = (id: string): string | undefined => zones[Number(id.slice(1)) - 1];
    const shared = owners.filter(
      (each) => new Set(each.owners.map(hostOf)).size < each.owners.length,
    );
    return { partitions: owners.length, shared: shared.length };
  } finally {
    await client.close();
    await nodes.stop();
  }
};
