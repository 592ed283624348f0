/** What the tests of stored files share. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { carryMarks } from '../../src/node/requests/replica/completeness.ts';
import { openStorage } from '../../src/server/storage.ts';
import { nodesIn } from '../nodes.ts';
import { SOURCE } from './build.ts';

export const run = async (...args) => {
  const { code, stdout, stderr } = await SOURCE.cli(args);
  assert.equal(code, 0, stdout + stderr);
};

/** An upgrade keeps the data file, so one that a test has unpacked must not count as a copy. */
export const markAsOriginal = async (dataDir, birthmark) => {
  const storage = openStorage(dataDir);
  await new Promise((resolve) => carryMarks(storage, birthmark, resolve));
  await new Promise((resolve) => storage.close(resolve));
};

/** Runs `body` with an empty directory and a way to start nodes in it, and cleans up after it. */
export const inScratch = async (body) => {
  const dir = mkdtempSync(join(tmpdir(), 'coterie-stored-'));
  const nodes = [];
  const start = async (name, options) => {
    nodes.push(await nodesIn(dir)(name, options));
    return nodes.at(-1);
  };
  try {
    await body(dir, start);
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
    rmSync(dir, { recursive: true, force: true });
  }
};
