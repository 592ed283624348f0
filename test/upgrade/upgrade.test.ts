/**
 * Today's code beside the first release, which has no cluster features: its client against today's
 * nodes, a rolling upgrade and rollback under load, a join beside it, a second site, and what it
 * says once a cluster feature is enabled.
 */
import * as assert from 'node:assert/strict';
import { appendFileSync, cpSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import { yieldToStartingNodes } from '../launch.ts';
import { RELEASES, ROOT, buildAt, isSettled } from '../release/build.ts';
import { checkSample, writeSample } from '../release/sample.ts';
import { suite } from '../suite.ts';
import { buildRelease, scratch, today, withCluster } from './clusters.ts';

const upgrade = suite('beside the first release');

/** A copy of today's build that supports one more cluster feature, which backups need. */
const buildWithProbe = () => {
  const root = join(scratch, 'probe');
  for (const path of ['package.json', 'dist/src', 'dist/actors']) {
    cpSync(join(ROOT, path), join(root, path), { recursive: true });
  }
  symlinkSync(join(ROOT, 'node_modules'), join(root, 'node_modules'));
  const [file] = readdirSync(root + '/dist/src/core', { recursive: true }).filter((path) =>
    /(^|\/)features\.js$/.test(path),
  );
  appendFileSync(join(root, 'dist/src/core', file), "FEATURES.push('probe');\n");
  // Without its bundle, the command runs the changed file.
  rmSync(join(root, 'dist/src/bundle'), { recursive: true });
  return buildAt(root);
};

/** Puts fresh keys and reads earlier ones until stopped; then reads back all that was applied. */
const loadOn = (db, name) => {
  const load = { written: [], failures: [], isStopped: false };
  const check = async (key) => {
    const text = (await db.get(key, { timeoutMs: 20_000 })).text();
    if (text !== `value of ${key}`) load.failures.push(`${key} was read as ${text}`);
  };
  const work = async (worker) => {
    for (let count = 0; !load.isStopped; count++) {
      await yieldToStartingNodes();
      const key = `${name}:${worker}:${count}`;
      try {
        await db.put(key, `value of ${key}`, { timeoutMs: 20_000 });
        load.written.push(key);
        await check(load.written[load.written.length >> 1]);
      } catch (error) {
        load.failures.push(`${key}: ${error}`);
      }
    }
  };
  const workers = [0, 1].map(work);
  return async () => {
    const isEnough = () => load.written.length > 100 || load.failures.length > 0;
    await eventually('over 100 keys are written', isEnough).finally(() => (load.isStopped = true));
    await Promise.all(workers);
    const keys = load.written.values();
    const readBack = async () => {
      for (const key of keys) await check(key);
    };
    await Promise.all(Array.from({ length: 16 }, readBack));
    await db.close();
    return load;
  };
};

const probe = buildWithProbe();

/** An older client reads a counter as text, fails on a set, and can delete both. */
const checkTypedKeys = async (old, urls) => {
  await using db = (await today.load('./client')).connect(urls);
  await db.increment('typed:hits', 5, { w: 3 });
  await db.setOf('typed:tags', { w: 3 }).add('a');
  assert.equal((await old.get('typed:hits')).text(), '5');
  await assert.rejects(old.get('typed:tags'), { message: /is a set/, outcome: 'refused' });
  await old.delete('typed:hits');
  await old.delete('typed:tags', { context: [] });
  for (const key of ['typed:hits', 'typed:tags']) {
    assert.equal((await old.get(key)).state, 'deleted');
  }
};

/** An older client that was connected before the prefix became strong reads each write at once. */
const checkStrongKeys = async (old, urls) => {
  assert.equal((await today.cli(['strong', 'add', 'strong:', '--url', urls[0]])).code, 0);
  await using db = (await today.load('./client')).connect(urls);
  const patient = { timeoutMs: 20_000 };
  const { context } = await old.put('strong:k', '0', { ifAbsent: true, ...patient });
  for (let count = 1; count <= 20; count++) {
    await db.put('strong:k', `${count}`, patient);
    assert.equal((await old.get('strong:k', { r: 1, ...patient })).text(), `${count}`);
  }
  await assert.rejects(old.put('strong:k', 'stale', { context }), { code: 'CONDITION_NOT_MET' });
  await old.delete('strong:k');
  assert.equal((await db.get('strong:k')).state, 'deleted');
};

const [commit] = RELEASES;
const release = await buildRelease(commit);

upgrade(`${commit}: its client and its command work against today's nodes`, async () => {
  const library = await release.load('./client');
  for (const coordination of ['server', 'client']) {
    await withCluster(today, async ({ urls }) => {
      const db = library.connect(urls, { coordination });
      try {
        await writeSample(db, library);
        await checkSample(db, library);
        await checkTypedKeys(db, urls);
        await checkStrongKeys(db, urls);
      } finally {
        await db.close();
      }
      const run = (...args) => release.cli([...args, '--url', urls[0]]);
      assert.equal((await run('get', 'overwritten')).stdout, 'new\n');
      assert.equal((await run('status', '--every-node')).code, 0);
    });
  }
});

upgrade(`${commit}: an upgrade, a rollback, an upgrade and a second site fail no request`, () =>
  withCluster(release, async ({ urls, start, roll, settled }) => {
    const [old, current] = [await release.load('./client'), await today.load('./client')];
    const run = (...args) => today.cli([...args, '--url', urls[0]]);
    await using first = old.connect(urls);
    await writeSample(first, old);
    const { cluster } = await first.status();
    assert.match(
      (await run('node', 'set-n', '2', '--site=us', '--yes')).stderr,
      /runs a release without sites/,
    );
    const loads = [loadOn(old.connect(urls), 'old'), loadOn(current.connect(urls), 'new')];
    let ends, far;
    try {
      await roll(today, ['--hold-features']);
      await roll(release);
      await roll(today);
      await settled(({ features }) => features.enabled.includes('streams'));
      far = await Promise.all([3, 4].map((at) => start(at, today, ['--site=us'])));
      const add = () => run('site', 'add', 'us', 'n4,n5', '--n=2', '--yes');
      await eventually('the site is added', async () => (await add()).code === 0);
      const isFilled = ({ sites }) => sites.length === 2 && sites.every(({ moving }) => !moving);
      await settled((status) => isSettled(status) && isFilled(status), 5);
    } finally {
      ends = await Promise.all(loads.map((stop) => stop()));
    }
    for (const { failures } of ends) assert.deepEqual(failures, []);
    await using last = current.connect(urls);
    await checkSample(last, current);
    assert.equal((await first.status()).cluster, cluster);

    const idsOf = async (db) => (await db.ring()).nodes.map(({ id }) => id).join();
    assert.equal(await idsOf(first), 'n1,n2,n3');
    for (const coordination of ['server', 'client']) {
      await using there = old.connect(far[0].url, { coordination });
      assert.equal(await idsOf(there), 'n4,n5');
      await checkSample(there, old);
      assert.deepEqual((await there.put(coordination, 'v')).acks.toSorted(), ['n4', 'n5']);
    }
    await using there = current.connect(far[1].url, { timeoutMs: 60_000 });
    const keys = ends.flatMap(({ written }) => written);
    await eventually('every write has crossed', async () => {
      for await (const { index, values } of there.getMany(keys)) {
        if (values?.text() !== `value of ${keys[index]}`) return false;
      }
      return true;
    });
  }),
);

upgrade(`${commit}: today's node joins beside it without streams, and its backup fits`, () =>
  withCluster(release, async ({ dir, urls, start, settled, running }) => {
    const library = await today.load('./client');
    const run = async (build, url, ...args) => {
      const { code, stdout, stderr } = await build.cli([...args, '--url', url]);
      assert.equal(code, 0, stderr);
      return stdout;
    };
    const alone = await today.start([`--data=${join(dir, 'alone')}`, '--listen=127.0.0.1:0']);
    running.set('alone', alone);
    await using writer = library.connect(alone.url);
    await writer.admin('features.require', { features: ['streams'] });
    await writeSample(writer, library);
    await run(today, alone.url, 'backup', join(dir, 'backup'));
    await run(release, urls[0], 'restore', join(dir, 'backup'));

    // So that the newcomer has sources of both kinds.
    await running.get(0).end();
    await start(0, today);
    const joiner = await start(3, today);
    await settled();
    await run(today, urls[0], 'node', 'join', 'n4', '--yes');
    const hasMoved = ({ nodes, transfers }) =>
      nodes.length === 4 && transfers.moving === 0 && transfers.departing === 0;
    await settled((status) => isSettled(status) && hasMoved(status), 4);
    await using reader = library.connect(joiner.url);
    const { features, streams } = await reader.status();
    assert.deepEqual([features.enabled, streams.records], [[], 0]);
    assert.match(await run(today, joiner.url, 'features'), /streams is not .*: upgrade n2 and n3/);

    for (const [at, build] of [today, release].entries()) {
      await run(build, urls[0], 'backup', join(dir, `mixed-${at}`));
      const { stdout } = await today.cli(['export', join(dir, `mixed-${at}`), '--prefix=plain:']);
      assert.equal(stdout.match(/"value of plain:/g).length, 40);
    }

    // Before any read, which would repair what is missing.
    const copies = new Map();
    for (const url of [...urls, joiner.url]) {
      await using db = library.connect(url, { addresses: 'given' });
      for (const partition of (await db.admin('backup.plan')).owned) {
        const { rows } = await db.admin('backup.read', { partition });
        const keys = rows.map(([key]) => `${Buffer.from(key)}`);
        for (const key of keys) copies.set(key, (copies.get(key) ?? 0) + 1);
      }
    }
    const plain = [...copies].filter(([key]) => key.startsWith('plain:'));
    assert.deepEqual(
      plain.map(([, count]) => count),
      Array(40).fill(3),
    );
    await checkSample(reader, library, { r: 3 });
  }),
);

upgrade(`${commit}: once a feature is enabled it refuses data and backups, and cannot join`, () =>
  withCluster(release, async ({ dir, urls, start, roll, running }) => {
    const run = (build, ...args) => build.cli([...args, '--url', urls[0]]);
    const formatOf = (name) => JSON.parse(readFileSync(join(dir, name, 'manifest.json'))).format;
    await roll(probe, ['--hold-features']);
    await run(probe, 'put', 'k', 'v');
    assert.match(
      (await run(probe, 'features')).stdout,
      /probe is not enabled yet: .*--hold-features/,
    );
    await run(probe, 'backup', join(dir, 'before'));
    assert.equal(formatOf('before'), 1);
    assert.match((await run(probe, 'features', 'enable')).stdout, /^enabled: .*probe, .*streams/);
    await run(probe, 'backup', join(dir, 'after'));
    assert.match(
      (await run(release, 'restore', join(dir, 'after'))).stderr,
      /expected format 1, found 2/,
    );
    assert.match((await run(today, 'restore', join(dir, 'after'))).stderr, /needs .*probe/);
    assert.equal((await run(probe, 'restore', join(dir, 'after'))).code, 0);

    const joiner = await start(3, release);
    await eventually('it is told why', () =>
      /has enabled the feature .* needs a newer release/.test(joiner.log()),
    );
    assert.match(
      (await run(probe, 'node', 'join', 'n4', '--yes')).stderr,
      /n4 cannot join: this cluster has enabled/,
    );

    await running.get(0).end();
    await assert.rejects(start(0, release), /exited with 3: .*its format is 3/s);
    await assert.rejects(start(0, today), /exited with 3: .*has enabled probe/s);

    const alone = await today.start([`--data=${join(dir, 'alone')}`, '--listen=127.0.0.1:0']);
    running.set('alone', alone);
    const { code, stderr } = await probe.cli(['restore', join(dir, 'after'), '--url', alone.url]);
    assert.equal(code, 3);
    assert.match(stderr, /probe is not enabled yet: upgrade node-/);
  }),
);

upgrade.run();
