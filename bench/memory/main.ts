/** `npm run bench -- memory`: resident memory of three nodes at rest, empty and with keys. */
import { setTimeout as rest } from 'node:timers/promises';
import { Command } from 'commander';
import { integer } from '../../src/cli/shared/exit.ts';
import { LoadGenerator } from '../cluster/load.ts';
import { Nodes } from '../cluster/nodes.ts';
import { residentMb } from '../support/processes.ts';
import { settingNow, writeJson } from '../support/table.ts';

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
    return { empty, filled: nodes.pids.map(residentMb) };
  } finally {
    await generator.close();
    await nodes.stop();
  }
};

const options = new Command('npm run bench -- memory')
  .option('--keys <count>', 'written', integer, 100_000)
  .option('--json <file>', 'the result, to be kept')
  .parse()
  .opts<{ readonly keys: number; readonly json?: string }>();

const { empty, filled } = await atRest(options.keys);
const result = { emptyMb: empty, filledMb: filled };
process.stdout.write(`${JSON.stringify({ ...settingNow(), ...options, ...result })}\n`);
if (options.json !== undefined) writeJson(options.json, { ...options, ...result });
