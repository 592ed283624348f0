/** The programs in the documents that need only coterie. Those that need more run in `interop`. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PROGRAMS, linkCoterie, runProgram } from '../doc-programs.ts';
import { suite } from '../suite.ts';
import { LiveCluster } from './harness.ts';

const documents = suite('programs in documents');
const programs = PROGRAMS.filter(({ packages }) => packages.length === 0);
const project = mkdtempSync(join(tmpdir(), 'coterie-documents-'));
let cluster;

documents.before(async () => {
  assert.ok(programs.length >= 5, 'the programs are found');
  linkCoterie(project);
  cluster = await LiveCluster.start(3, [
    '--partitions',
    '8',
    '--strong',
    'name:,lock:,stock:,payment:,invite:',
  ]);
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
