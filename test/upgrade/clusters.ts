/** Builds releases from the git history, and runs clusters whose nodes are of different builds. */
import * as assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildCommit } from '../../bench/support/commit.ts';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { eventually } from '../eventually.ts';
import { ROOT, buildAt, isSettled } from '../release/build.ts';

export const today = buildAt(ROOT);
export const scratch = mkdtempSync(join(tmpdir(), 'coterie-upgrade-'));
process.on('exit', () => rmSync(scratch, { recursive: true, force: true }));

/** The test files of one run share each build, so none may write into it. */
export const buildRelease = async (commit) => {
  const cwd = join(process.env.TEST_RUN_DIR ?? scratch, commit);
  const built = join(cwd, '.built');
  try {
    mkdirSync(cwd);
  } catch (error) {
    if (error.code !== 'EEXIST') throw error;
    await eventually(`another file has built ${commit}`, () => existsSync(built), {
      withinMs: 600_000,
    });
    return buildAt(cwd);
  }
  buildCommit(commit, cwd);
  writeFileSync(built, '');
  return buildAt(cwd);
};

/** Runs `body` with a cluster of `build`, and kills whatever still runs after it. */
export const withCluster = async (
  build,
  body,
  { bootstrap = 'n1,n2,n3', settings = [], token } = {},
) => {
  const founders = [...bootstrap.split(',').keys()];
  const dir = mkdtempSync(join(scratch, 'cluster-'));
  const urls = (await freePorts(5)).map((port) => `ws://127.0.0.1:${port}`);
  const { connect } = await today.load('./client');
  const running = new Map();
  const start = async (at, of, flags = []) => {
    const args = [
      `--id=n${at + 1}`,
      `--data=${join(dir, `n${at + 1}`)}`,
      `--bootstrap=${bootstrap}`,
      ...settings,
    ];
    const seeds = urls.slice(0, 3).map((url) => `--seed=${url}`);
    running.set(at, await of.start([...args, `--listen=${urls[at].slice(5)}`, ...seeds, ...flags]));
    return running.get(at);
  };
  /** Waits until the status of each of the first `count` nodes satisfies `met`. */
  const settled = async (met = isSettled, count = founders.length) => {
    for (const url of urls.slice(0, count)) {
      const db = connect(url, { token, addresses: 'given', timeoutMs: 30_000 });
      await eventually(`${url} is settled`, async () => met(await db.status())).finally(() =>
        db.close(),
      );
    }
  };
  const roll = async (to, flags) => {
    for (const at of founders) {
      assert.equal(await running.get(at).end(), 0);
      await start(at, to, flags);
      await settled();
    }
  };
  try {
    await Promise.all(founders.map((at) => start(at, build)));
    await settled();
    await body({ dir, urls: urls.slice(0, founders.length), start, roll, settled, running });
  } finally {
    await Promise.all([...running.values()].map((node) => node.end('SIGKILL')));
  }
};
