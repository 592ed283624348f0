/**
 * The programs in the documents that import other packages, which are installed into a temporary
 * folder. Needs the package registry; run by .ci/run, not by npm test.
 */
import * as assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PROGRAMS, linkCoterie, runProgram } from '../doc-programs.ts';
import { LiveCluster } from '../live/harness.ts';
import { suite } from '../suite.ts';

/** Releases that run on Node 20. */
const VERSIONS = { express: '4.22.1', 'express-session': '1.18.2', keyv: '5.6.0' };

const documents = suite('programs in documents, with other packages');
const programs = PROGRAMS.filter(({ packages }) => packages.length > 0);
const project = mkdtempSync(join(tmpdir(), 'coterie-documents-'));
let cluster;

documents.before(async () => {
  assert.ok(programs.length > 0, 'the programs are found');
  for (const name of programs.flatMap(({ packages }) => packages)) {
    assert.ok(name in VERSIONS, `a document imports ${name}: add it to VERSIONS`);
  }
  writeFileSync(join(project, 'package.json'), JSON.stringify({ dependencies: VERSIONS }));
  const flags = ['--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'];
  execFileSync('npm', ['install', ...flags], { cwd: project, stdio: 'inherit' });
  linkCoterie(project);
  cluster = await LiveCluster.start(3, ['--partitions', '8']);
});

documents.after(async () => {
  await cluster?.end();
  rmSync(project, { recursive: true, force: true });
});

for (const program of programs) {
  documents(`${program.document}:${program.line} runs as printed`, () =>
    runProgram(program, project, cluster),
  );
}

documents.run();
