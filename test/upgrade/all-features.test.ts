/** A rolling upgrade from each supported release, with sites, groups, watches, typed and strong keys. */
import * as assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import { SUPPORTED } from '../release/build.ts';
import { checkCollections, writeCollections } from '../release/sample-collections.ts';
import { checkRows, writeRows } from '../release/sample-rows.ts';
import { PREFIXES, checkKeys, writeKeys } from '../release/sample-strong.ts';
import { checkSample, writeSample } from '../release/sample.ts';
import { suite } from '../suite.ts';
import { buildRelease, today, withCluster } from './clusters.ts';
import {
  clientMessages,
  keyWorkloads,
  redisMessages,
  redisTransactions,
} from './later-workloads.ts';
import { STRONG, clientWorkloads, redisWorkloads, startLoad } from './workloads.ts';

const upgrade = suite('an upgrade with every feature in use');
const PATIENT = { timeoutMs: 60_000 };
const TWO_SITES = {
  bootstrap: 'eu/n1,eu/n2,eu/n3,us/n4',
  settings: [
    '--site-n=us=1',
    '--partitions=8',
    `--strong=${[STRONG, ...PREFIXES]}`,
    '--strong-site=eu',
    '--redis=127.0.0.1:0',
    '--request-timeout-ms=30000',
  ],
};

const upgradeUnderLoad = async (release, { urls, start, settled, running }) => {
  const [old, current] = [await release.load('./client'), await today.load('./client')];
  await using oldClient = old.connect(urls.slice(0, 3), PATIENT);
  await using newClient = current.connect(urls.slice(0, 3), PATIENT);
  await using farClient = old.connect(urls[3], PATIENT);
  const hasAllFeatures = ({ features }) => features.pending.length === 0;
  await settled(hasAllFeatures);
  await writeSample(oldClient, old);
  await writeRows(oldClient, old);
  await writeKeys(oldClient);

  let restarting;
  const nodeOf = (count) => [0, 1, 2, 3].filter((at) => at !== restarting)[count % 3];
  const redisUrlOf = (count) => running.get(nodeOf(count)).redis;
  const siteOf = (count) => (nodeOf(count) === 3 ? 'us' : 'eu');
  const clients = Object.entries({ oldClient, newClient, farClient });
  const workloads = [
    ...clients.flatMap(([name, db]) => clientWorkloads(db, name)),
    ...redisWorkloads(redisUrlOf),
  ];
  await writeCollections(oldClient);
  workloads.push(
    ...clients.flatMap(([name, db]) => keyWorkloads(db, name)),
    await clientMessages(oldClient, newClient, 'to-new'),
    await clientMessages(newClient, oldClient, 'to-old'),
    await clientMessages(newClient, farClient, 'to-far'),
    redisMessages(redisUrlOf, 'to-redis'),
    // Not on a strong key: on a busy machine, that may time out (redis.md).
    redisTransactions(redisUrlOf, siteOf),
  );
  const load = startLoad(workloads);
  const restart = async (at, build) => {
    restarting = at;
    await load.advanced();
    assert.equal(await running.get(at).end(), 0);
    await start(at, build);
    await settled();
  };
  await restart(0, today);
  await restart(1, today);
  // The release must open what today's code has written in a mixed cluster.
  await restart(0, release);
  for (const at of [3, 2, 0]) await restart(at, today);
  await settled(hasAllFeatures);
  await load.advanced();
  await load.stop();

  for (const db of [newClient, farClient]) {
    const isWhole = () => load.check(db).then(Boolean, () => false);
    // The last check says what is missing.
    await eventually('all writes cross', isWhole).catch(() => load.check(db));
  }
  await checkSample(farClient, old);
  await checkRows(farClient, old);
  await checkKeys(oldClient);
  await checkCollections(oldClient);
  const run = (...args) => release.cli([...args, '--url', urls[0]]);
  assert.equal((await run('get', 'founded:value')).stdout, 'text\n');
  assert.equal((await run('status', '--every-node')).code, 0);
};

/** The commands of both builds back up old, mixed and new nodes. The release reads each backup. */
const backUpMeanwhile = async (release, { dir, urls, start, settled, running }) => {
  const old = await release.load('./client');
  await using db = old.connect(urls.slice(0, 3), PATIENT);
  await settled(({ features }) => features.pending.length === 0);
  await writeSample(db, old);
  await writeRows(db, old);
  await writeKeys(db);
  await writeCollections(db);
  let first;
  for (const upgraded of [[], [0], [1, 2]]) {
    for (const at of upgraded) {
      assert.equal(await running.get(at).end(), 0);
      await start(at, today);
      await settled();
    }
    for (const build of [release, today]) {
      const backup = mkdtempSync(join(dir, 'backup-'));
      const { code, stderr } = await build.cli(['backup', backup, '--url', urls[0]]);
      assert.equal(code, 0, stderr);
      assert.equal((await release.cli(['verify', backup])).code, 0);
      const { stdout } = await today.cli(['export', backup]);
      assert.equal(stdout, (first ??= stdout));
    }
  }
  assert.match(first, /"key":"room","sort":"alice"/);
  assert.match(first, /"key":"founded:value"/);
};

for (const commit of SUPPORTED) {
  upgrade(`${commit}: no request is refused, and no write is lost or applied twice`, async () => {
    const release = await buildRelease(commit);
    return withCluster(release, (cluster) => upgradeUnderLoad(release, cluster), TWO_SITES);
  });

  upgrade(
    `${commit}: backups have the same keys, whichever build sends or takes them`,
    async () => {
      const release = await buildRelease(commit);
      return withCluster(release, (cluster) => backUpMeanwhile(release, cluster), TWO_SITES);
    },
  );
}

upgrade.run();
