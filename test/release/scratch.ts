/** What the tests of stored files share. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startNode } from '../../src/index.ts';
import { carryMarks } from '../../src/node/requests/replica/completeness.ts';
import { openStorage } from '../../src/server/storage.ts';
import { ROOT, buildAt } from './build.ts';

export const run = async (...args) => {
  const { code, stdout, stderr } = await buildAt(ROOT).cli(args);
  assert.equal(code, 0, stdout + stderr);
};

/** An upgrade keeps the data file, so one that a test has unpacked must not count as a copy. */
export const markAsOriginal = async (dataDir, birthmark) => {
  const storage = openStorage(dataDir);
  await new Promise((resolve) => carryMarks(storage, birthmark, resolve));
  await new Promise((resolve) => storage.close(resolve));
};

/** Runs `body` with an empty folder and a way to start a node in it. */
export const inScratch = async (body) => {
  const dir = mkdtempSync(join(tmpdir(), 'coterie-stored-'));
  let node;
  try {
    await body(
      dir,
      async (options) => (node = await startNode({ logLevel: 'silent', ...options })),
    );
  } finally {
    await node?.stop();
    rmSync(dir, { recursive: true, force: true });
  }
};
