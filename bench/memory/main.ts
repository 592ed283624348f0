/**
 * `npm run bench -- memory`: resident memory of three nodes at rest, empty and with keys, and the
 * peak of a node with the smallest budget under load. It fails if that exceeds the budget.
 */
import { setTimeout as rest } from 'node:timers/promises';
import { Command } from 'commander';
import { integer } from '../../src/cli/shared/exit.ts';
import { LoadGenerator } from '../cluster/load.ts';
import { Nodes } from '../cluster/nodes.ts';
import { reportFailure, residentMb } from '../support/processes.ts';
import { settingNow, writeJson } from '../support/table.ts';
import { BUDGET_MB, underLoad } from './under-load.ts';
import type { Peaks } from './under-load.ts';

const REST_MS = 30_000;

const atRest = async (keys: number) => {
  const nodes = await Nodes.start({ nodes: 3 });
  const generator = new LoadGenerator();
  try {
    await rest(REST_MS);
    const empty = nodes.pids.map(residentMb);
    await generator.open(nodes.addresses, 8);
    await generator.fill(keys, 100);
    await rest(REST_MS);
    return { emptyMb: empty, filledMb: nodes.pids.map(residentMb) };
  } finally {
    await generator.close();
    await nodes.stop();
  }
};

const options = new Command('npm run bench -- memory')
  .option('--keys <count>', 'written', integer, 100_000)
  .option('--runs <count>', 'of the load, each with a new node', integer, 5)
  .option('--load-only', 'skips the nodes at rest')
  .option('--plain', 'runs the load without the flags of Node.js in the deployment files')
  .option('--json <file>', 'the result, to be kept')
  .parse()
  .opts<{
    readonly keys: number;
    readonly runs: number;
    readonly loadOnly?: true;
    readonly plain?: true;
    readonly json?: string;
  }>();

const rested = options.loadOnly ? {} : await atRest(options.keys);
const loads: Peaks[] = [];
while (loads.length < options.runs) loads.push(await underLoad(options.plain === true));
const peakMb = Math.max(0, ...loads.flatMap((load) => Object.values(load.peakMb)));
const result = { ...rested, budgetMb: BUDGET_MB, peakMb, loads };
process.stdout.write(`${JSON.stringify({ ...settingNow(), ...options, ...result })}\n`);
if (options.json !== undefined) writeJson(options.json, { ...options, ...result });
if (peakMb > BUDGET_MB) await reportFailure(`a node took ${peakMb} MiB of its ${BUDGET_MB} MiB`);
