/** Clean restarts across an upgrade from 0.4.0, a rollback and a second upgrade (RULES A4). */
import * as assert from 'node:assert/strict';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import { suite } from '../suite.ts';
import { buildRelease, today, withCluster } from './clusters.ts';

const writers = suite('restart tokens beside a release');
const release = await buildRelease('bc2ebc67');
const { connect } = await today.load('./client');
const KEYS = [...'abcdefgh'];

const upgradeTwice = async ({ dir, urls, start, settled, running }) => {
  let count = 0;
  const write = async (at) => {
    await using db = connect(urls[at], { addresses: 'given', timeoutMs: 30_000 });
    count += 1;
    for (const key of KEYS) assert.equal(await db.increment(key), count);
    await db.put('siblings', `${count}`);
    assert.equal((await db.get('siblings')).values.length, count);
  };
  const hasResumed = (at) => running.get(at).log().includes('"node.writers.resumed"');
  const deploy = async (build, { resumes = false, compacts = false } = {}) => {
    for (const at of urls.keys()) {
      assert.equal(await running.get(at).end(), 0);
      await write((at + 1) % 3);
      if (compacts) assert.equal((await build.cli(['compact', join(dir, `n${at + 1}`)])).code, 0);
      const { log } = await start(at, build, build === today ? ['--hold-features'] : []);
      await settled();
      await eventually('it is ready', () => log().includes('"phase":"ready"'));
      if (resumes) await eventually('its writers go on', () => hasResumed(at));
      await write(at);
      assert.equal(hasResumed(at), resumes);
    }
  };
  await settled(({ features }) => features.pending.length === 0);
  await deploy(today);
  await deploy(today, { resumes: true });
  await deploy(release);
  await deploy(today);
  await deploy(today, { resumes: true, compacts: true });
};

writers('only a start that follows a stop of this build goes on, and no write is lost', () =>
  withCluster(release, upgradeTwice, {
    settings: ['--partitions=8', '--request-timeout-ms=30000'],
  }),
);

writers.run();
