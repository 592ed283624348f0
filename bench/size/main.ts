/** `npm run bench -- size`: one node whose file is not in the page cache. Linux only. */
import { join } from 'node:path';
import { integer } from '../../src/cli/shared/exit.ts';
import { CLI } from '../cluster/nodes.ts';
import { wakefulCommand } from '../support/awake.ts';
import { OLDEST_COMMIT, buildCommit } from '../support/commit.ts';
import { temporaryFolder } from '../support/folder.ts';
import { figure, markdownTable } from '../support/markdown.ts';
import { reportFailure } from '../support/processes.ts';
import { writeJson } from '../support/table.ts';
import { ColdNode } from './cold-node.ts';
import { afterStart, besideReaders, coldRequests } from './figures.ts';
import type { Figures } from './figures.ts';

type Flags = {
  readonly keys: number;
  readonly seconds: number;
  readonly against?: string;
  readonly json?: string;
};

const flags = wakefulCommand('npm run bench -- size')
  .description('What one node reads from its disk. TMPDIR needs 5 kB for each key.')
  .option('--keys <count>', 'with values of 1 KiB', integer, 3_000_000)
  .option('--seconds <count>', 'to watch the node after a start', integer, 300)
  .option('--against <commit>', `also build and measure that commit, such as ${OLDEST_COMMIT}`)
  .option('--json <file>', 'the result, to be kept')
  .parse()
  .opts<Flags>();

const measure = async (name: string, program: string): Promise<Figures> => {
  const say = (doing: string): void => console.error(`${name} build: ${doing}`);
  say(`filling ${figure(flags.keys)} keys`);
  const node = await ColdNode.filled(program, flags.keys);
  try {
    say(`watching a start for ${flags.seconds} s`);
    const started = await afterStart(node, flags.seconds);
    say('cold requests');
    const requests = await coldRequests(node, flags.keys);
    say('64 readers');
    const beside = await besideReaders(node, flags.keys);
    return { ...started, ...requests, ...beside };
  } finally {
    await node.remove();
  }
};

const other = temporaryFolder('commit');
try {
  const programs = new Map([['this', CLI]]);
  if (flags.against !== undefined) {
    console.error(`building ${flags.against}`);
    buildCommit(flags.against, other.path);
    programs.set(flags.against, join(other.path, 'dist/src/cli/main.js'));
  }
  const builds: Record<string, Figures> = {};
  for (const [name, program] of programs) builds[name] = await measure(name, program);
  const rows = Object.keys(builds['this']!).map((what) => [
    what,
    ...Object.values(builds).map((figures) => figure(figures[what]!)),
  ]);
  console.log(markdownTable(['', ...programs.keys()], rows));
  if (flags.json !== undefined) writeJson(flags.json, { options: flags, builds });
} catch (error) {
  await reportFailure(error);
} finally {
  other.remove();
}
