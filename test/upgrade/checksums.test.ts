/** What a release writes after a rollback does not look like damage to the checksums (RULES A26). */
import * as assert from 'node:assert/strict';
import { join } from 'node:path';
import { flipIn } from '../live/data-file.ts';
import { SUPPORTED } from '../release/build.ts';
import { suite } from '../suite.ts';
import { buildRelease, scratch, today } from './clusters.ts';

const checksums = suite('checksums across a rollback');

for (const commit of SUPPORTED) {
  checksums(`${commit} compacts, runs and crashes between two upgrades`, async () => {
    const release = await buildRelease(commit);
    const dir = join(scratch, `data-${commit}`);
    const succeeds = async (build, ...args) => {
      const { code, stdout, stderr } = await build.cli(args);
      assert.equal(code, 0, stdout + stderr);
      return stdout;
    };
    let lives = 0;
    /** Each life changes the history, by the address that it announces, and most of `meta`. */
    const live = async (build, signal) => {
      const flags = ['--id=n1', `--data=${dir}`, '--listen=127.0.0.1:0', '--cluster=guarded'];
      const node = await build.start(flags);
      try {
        await succeeds(today, 'put', `k${++lives}`, 'kept', '--url', node.url);
        assert.match(await succeeds(today, 'get', 'k1', '--url', node.url), /kept/);
        if (build === release) {
          await succeeds(today, 'node', 'set-weight', 'n1', `${lives}`, '--yes', '--url', node.url);
        }
      } finally {
        await node.end(signal);
      }
    };
    await live(today);
    await succeeds(release, 'compact', dir);
    await live(today);
    await live(release);
    await succeeds(today, 'compact', dir);
    await live(release, 'SIGKILL');
    await succeeds(today, 'verify', dir);
    await live(today, 'SIGKILL');

    flipIn(dir, 'guarded');
    assert.match((await today.cli(['verify', dir])).stderr, /history is missing or fails/);
  });
}

checksums.run();
