/**
 * Follows README.md and the tour in a fresh copy of this checkout, and prints a transcript.
 * readme.test.ts runs it in a network namespace. No registry can be reached there, so `npm ci` and
 * `npm install` link what is installed here. `.ci/run` runs the real ones, and `npm test`.
 */
import * as assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { eventually } from '../eventually.ts';
import { ROOT } from '../release/build.ts';

assert.deepEqual(networkInterfaces(), {}, 'expected a new network namespace');
execFileSync('ip', ['link', 'set', 'lo', 'up']);

const [clone, project] = ['coterie', 'project'].map((name) => join(tmpdir(), name));
const LEFT_OUT = /^(\.git|node_modules|data|dist\/(?!\.built|src|actors|client).*)$/;
cpSync(ROOT, clone, { recursive: true, filter: (path) => !LEFT_OUT.test(relative(ROOT, path)) });

/** The shell lines that later commands depend on: the alias and the variables. */
const definitions = [];

/** Starts a command as if in a new terminal. `until` rejects if it ends before it prints `pattern`. */
const start = (command, cwd = clone) => {
  console.log(`$ ${command}`);
  const script = [...definitions, command].join('\n');
  const child = spawn('bash', ['-O', 'expand_aliases', '-c', script], {
    cwd,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const printed = { stdout: '', stderr: '' };
  const streams = Object.keys(printed);
  for (const name of streams) child[name].on('data', (text) => (printed[name] += text));
  const ended = new Promise((resolve) => child.on('close', resolve));
  const until = (pattern) =>
    new Promise((resolve, reject) => {
      for (const name of streams) {
        child[name].on('data', () => pattern.test(printed[name]) && resolve(printed[name]));
      }
      ended.then((code) => reject(new Error(`${command} ended with ${code}: ${printed.stderr}`)));
    });
  return { printed, ended, until };
};

const run = async (command, cwd) => {
  const { printed, ended } = start(command, cwd);
  const code = await ended;
  process.stdout.write(printed.stdout + printed.stderr);
  assert.equal(code, 0, command);
  return printed.stdout.trimEnd();
};

/** What the comments that describe an output mean. Any other comment is the output, up to a colon. */
const DESCRIBED = {
  'applied, and on which nodes': /^applied: on n\d, n\d(, n\d)?; on disk n\d/,
  'overwrites nothing': /^applied/,
  'milk and eggs: two siblings': /^(milk\neggs|eggs\nmilk)$/,
  'the nodes and their health': /^NODE .*HEALTH .*PARTITIONS .*HINTS.*(\nn\d.* healthy .*){3}/m,
  'one value again': /^milk, eggs$/,
};

const runAndCompare = async (command, comment) => {
  const output = await run(command);
  if (comment in DESCRIBED) assert.match(output, DESCRIBED[comment]);
  else if (comment !== undefined) assert.equal(output, comment.split(':')[0]);
};

/** Where the reader saves programs: the checkout, until coterie is installed in a project. */
let programDir = clone;

const runProgram = async (code) => {
  writeFileSync(join(programDir, 'hello.mjs'), code);
  const claimed = [...code.matchAll(/console\.log\(.*\); \/\/ (.*)/g)].map(([, line]) => line);
  assert.equal(await run('node hello.mjs', programDir), claimed.join('\n'));
};

const checkPage = async (url) => assert.match(await (await fetch(url)).text(), /<!doctype html>/i);

/** What `npm start` printed. */
let banner;
const hasHints = async () => /\bn3 +\w+ +[1-9]/.test(await run('coterie hints --every-node'));

/** What the reader does besides running a command, by the beginning of that command. */
const STEPS = {
  'npm ci && npm start': async () => {
    symlinkSync(join(ROOT, 'node_modules'), join(clone, 'node_modules'));
    banner = await start('npm start').until(/Ctrl-C/);
    await checkPage(/Inspector: (\S+)/.exec(banner)[1]);
  },
  'alias ': (command) => definitions.push(command),
  'context=': async (command) => definitions.push(await run(`${command}; declare -p context`)),
  'kill -9': async (command) => {
    await run(`${command} ${/n3 .*process (\d+)/.exec(banner)[1]}`);
    await run('coterie put missed by-n3');
  },
  'coterie hints --every-node': () => eventually('a hint is shown', hasHints),
  'node dist/src/cli/main.js start': async (command) => {
    await start(command).until(/listening/);
    await eventually('the hint is delivered', async () => !(await hasHints()));
    const redis = /n3 .*(redis:\S+)/.exec(banner)[1];
    assert.equal(await run(`redis-cli -u ${redis} get missed`), 'by-n3');
  },
  'npm install': () => {
    mkdirSync(join(project, 'node_modules'), { recursive: true });
    symlinkSync(clone, join(project, 'node_modules/coterie'));
    programDir = project;
  },
  'coterie put name:alice': async (command) => {
    const outputs = await Promise.all([
      run(`${command} 2>&1 || true`),
      run(`${command} 2>&1 || true`),
    ]);
    assert.equal(outputs.filter((output) => output.startsWith('applied')).length, 1);
    assert.match(outputs.join(), /CONDITION_NOT_MET/);
  },
  'coterie cluster': async (command) => {
    assert.match(await start(command).until(/Ctrl-C/), /(.*site eu.*\n){3}(.*site us.*\n){3}/);
  },
  'npm run example': async (command) => {
    const tabs = (await start(command).until(/Ctrl-C/)).match(/http:\S+/g);
    assert.equal(tabs.length, 2);
    for (const url of tabs) await checkPage(url);
  },
};

/** The first two have run by the time the text mentions them, and `.ci/run` runs the others. */
const NOT_RUN = new Set(['npm start', 'node hello.mjs', 'npm ci && npm test', 'npm pack']);
const CODE = /^```(\w*)\n(.*?)^```|`((?:coterie|npm|node|kill|redis-cli) [^`]+)`/gms;

const unused = new Set(Object.keys(STEPS));
const text = ['README.md', 'src/docs/guides/tour.md']
  .map((page) => readFileSync(join(clone, page), 'utf8'))
  .join('\n');
for (const [, language, block, inline] of text.matchAll(CODE)) {
  if (language === 'js') {
    await runProgram(block);
    continue;
  }
  for (const line of (inline ?? block).replaceAll('\\\n', '').trim().split('\n')) {
    const [command, comment] = line.split(/ +# /);
    if (NOT_RUN.has(command)) continue;
    const step = Object.keys(STEPS).find((beginning) => command.startsWith(beginning));
    unused.delete(step);
    await (STEPS[step] ?? runAndCompare)(command, comment);
  }
}
assert.deepEqual([...unused], [], 'the pages no longer have these steps');
process.exit();
