/** `npm run compare`: runs every kind of call through every situation, here and in the last release. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempDisposableSync, realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { unpackCommit } from '../../../bench/support/commit.ts';
import { integer } from '../../../src/cli/shared/exit.ts';
import { RELEASES, ROOT } from '../../release/build.ts';
import { IS_GATE } from '../../runner/tiers.ts';
import { compare } from './compare.ts';
import type { Finding, Side } from './compare.ts';
import { DELIBERATE } from './deliberate.ts';
import { IN_GATE, SITUATIONS } from './situations.ts';

const command: Command = new Command('npm run compare --')
  .argument('[pattern]', 'only the situations whose names match this', '')
  .option('--kinds <pattern>', 'only the kinds whose names match this', '')
  .option('--from <seed>', 'the first seed', integer, 1)
  .option('--theirs <commit>', 'the release, or a directory with its source', RELEASES.at(-1))
  .option('--their-from <seed>', "the release's first seed (default: the same)", integer)
  .option('--ours <commit>', 'what is judged (default: this checkout)')
  .option('--deliberate', 'report the deliberate changes too')
  .parse();
const flags = command.opts();

const pattern = new RegExp(command.processedArgs[0]);
const situations = (IS_GATE ? IN_GATE : Object.keys(SITUATIONS)).filter((it) => pattern.test(it));
if (situations.length === 0) command.error(`error: no situation matches ${pattern}`);

const scratch = mkdtempDisposableSync(join(tmpdir(), 'coterie-compare-'));
process.on('exit', scratch.remove);
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

const sourceOf = (commit: string): string => {
  if (existsSync(join(commit, 'src'))) return realpathSync(commit);
  const dir = join(realpathSync(scratch.path), commit);
  if (mkdirSync(dir, { recursive: true }) !== undefined) unpackCommit(commit, dir);
  return dir;
};

const compared = new Set<string>();

const sideOf = (commit: string, firstSeed: number): Side => {
  const child = fork(new URL('side.ts', import.meta.url), [sourceOf(commit)], {
    execArgv: [...process.execArgv, '--max-semi-space-size=64'],
  });
  process.on('exit', () => child.kill());
  let running;
  child.on('exit', () => command.error(`error: ${commit} crashed in ${JSON.stringify(running)}`));
  return async (situation, index) => {
    running = { situation, seed: firstSeed + index };
    child.send({ ...running, kinds: flags.kinds });
    const [figures] = await once(child, 'message');
    for (const kind of Object.keys(figures)) compared.add(`${situation} / ${kind}`);
    return figures;
  };
};

const comparison = {
  ours: sideOf(flags.ours ?? ROOT, flags.from),
  theirs: sideOf(flags.theirs, flags.theirFrom ?? flags.from),
  isDeliberate: (name) => !flags.deliberate && DELIBERATE.some(({ cells }) => cells.test(name)),
};

const lineOf = ({ name, figure, ours, theirs, codes }: Finding): string =>
  `  ${name}: ${Math.round(ours)} against ${Math.round(theirs)}` +
  (figure === 'failures' ? ` (${codes.join(', ')})` : '');

const failed = new Set<string>();
for (const situation of situations) {
  const startedMs = performance.now();
  const findings = await compare(comparison, situation);
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(0).padStart(4);
  console.log(`${findings.length === 0 ? 'ok  ' : 'FAIL'} ${seconds} s  ${situation}`);
  for (const finding of findings) {
    console.log(lineOf(finding));
    failed.add(finding.name.slice(0, -finding.figure.length));
  }
}
if (compared.size === 0) command.error(`error: no kind matches ${flags.kinds}`);
console.log(`${failed.size} of ${compared.size} cells are worse than in ${flags.theirs}`);
process.exit(failed.size === 0 ? 0 : 1);
