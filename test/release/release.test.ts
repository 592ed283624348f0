/** The two promises of a release: programs keep working, and what it stored opens whole. */
import * as assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { open } from 'lmdb';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import * as library from '../../src/client/index.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { DATA_FORMAT } from '../../src/node/storage/meta/book-store.ts';
import { DueIndex } from '../../src/node/storage/indexes/due-index.ts';
import { Forest } from '../../src/node/storage/indexes/forest.ts';
import { META } from '../../src/node/storage/meta/meta-rows.ts';
import { decodeCursors } from '../../src/node/repair/streaming/cursors.ts';
import { openStorage } from '../../src/server/storage.ts';
import { eventually } from '../eventually.ts';
import { editRows, flipped, rowsOf } from '../live/data-file.ts';
import { connect } from '../nodes.ts';
import { respClient } from '../redis/resp-client.ts';
import { suite } from '../suite.ts';
import {
  FORMAT_COMMITS,
  RELEASES,
  ROOT,
  SUPPORTED,
  buildAt,
  isSettled,
  keptOf,
  releasesFrom,
} from './build.ts';
import { checkCollections } from './sample-collections.ts';
import { checkRows, textsIn } from './sample-rows.ts';
import { PREFIXES, checkKeys, nextToken } from './sample-strong.ts';
import { COMMANDS, checkTransactions, pushInOneTransaction } from './sample-transactions.ts';
import { checkSample } from './sample.ts';
import { inScratch, markAsOriginal, run } from './scratch.ts';
import { surfaceOf } from './surface.ts';

const promises = suite('what a release promised');
const today = buildAt(ROOT);

const countsIn = async (dir) => {
  const { code, stdout, stderr } = await today.cli(['verify', dir, '--json']);
  assert.equal(code, 0, stdout + stderr);
  const { records, siblings, tombstones, hints, end } = JSON.parse(stdout);
  return { records, siblings, tombstones, hints, end };
};

const keptBy = (commit) => {
  const kept = keptOf(commit);
  const facts = JSON.parse(readFileSync(join(kept, 'facts.json'), 'utf8'));
  const unpack = (name, dir) => {
    mkdirSync(dir);
    writeFileSync(join(dir, 'coterie.mdb'), gunzipSync(readFileSync(join(kept, `${name}.mdb.gz`))));
    return dir;
  };
  return { kept, facts, unpack };
};

promises('a directory of the newest data format is kept', () => {
  const formats = [...RELEASES, ...FORMAT_COMMITS].map((each) => keptBy(each).facts.stopped.format);
  assert.ok(formats.includes(DATA_FORMAT));
});

for (const commit of [...RELEASES, ...FORMAT_COMMITS]) {
  const { facts, unpack } = keptBy(commit);

  promises(`${commit}: a stopped node's directory opens whole, and takes its contexts`, () =>
    inScratch(async (dir, start) => {
      assert.deepEqual(await countsIn(unpack('stopped', join(dir, 'v'))), facts.stopped.found);
      unpack('stopped', join(dir, 'n1'));
      const db = (await start('n1')).client();
      await checkSample(db, library);
      const context = new Uint8Array(Buffer.from(facts.stopped.context, 'base64'));
      await db.put('siblings', 'both', { context });
      assert.deepEqual(
        (await db.get('siblings')).values.map((each) => `${Buffer.from(each)}`),
        ['both'],
      );
    }),
  );

  if (facts.streaming === undefined) continue;

  promises(`${commit}: a node that was killed in mid-stream has its cursors, and is filled`, () =>
    inScratch(async (dir, start) => {
      for (const name of ['source', 'receiver']) {
        const copy = unpack(name, join(dir, `verified-${name}`));
        assert.deepEqual(await countsIn(copy), facts.streaming[name].found);
        unpack(name, join(dir, name));
      }
      const storage = openStorage(join(dir, 'verified-receiver'));
      const cursors = decodeCursors(nodeDigest, storage.get('meta', META.cursors));
      await new Promise((resolve) => storage.close(resolve));
      assert.deepEqual([...new Set(cursors.map(({ source }) => source))], ['source']);

      const source = await start('source');
      const receiver = await start('receiver', { seeds: [source.url] });
      const isFilled = (status) => isSettled(status) && status.transfers.moving === 0;
      await eventually('the move ends', () =>
        [source, receiver].every((each) => isFilled(each.status())),
      );
      await source.stop();
      await checkSample(receiver.client(), library, { r: 1 });
    }),
  );
}

let surface;

for (const release of SUPPORTED) {
  promises(`${release}: no export, command, flag, setting, metric or route has gone`, async () => {
    const offered = new Set(await (surface ??= surfaceOf(today)));
    const promised = readFileSync(join(keptOf(release), 'surface.txt'), 'utf8')
      .trim()
      .split('\n');
    assert.ok(promised.length > 500);
    assert.deepEqual(
      promised.filter((line) => !offered.has(line)),
      [],
    );
  });
}

for (const release of RELEASES) {
  const { kept, facts, unpack } = keptBy(release);

  promises(`${release}: a crashed node's directory refills a cluster from its log and hints`, () =>
    inScratch(async (dir, start) => {
      const file = open({ path: join(unpack('crashed', join(dir, 'raw')), 'coterie.mdb') });
      const logged = file.openDB('log', { keyEncoding: 'binary' }).getKeysCount();
      await file.close();
      assert.ok(logged > 0, 'the log has not been applied');
      const { found } = facts.crashed;
      assert.deepEqual(await countsIn(unpack('crashed', join(dir, 'v'))), found);
      unpack('crashed', join(dir, 'n1'));
      const first = await start('n1');
      const hints = () => first.status().nodes[0].hints;
      assert.ok(found.hints > 0);
      assert.equal(hints(), found.hints);
      const [second, last] = [
        await start('n2', { id: 'n2', seeds: [first.url] }),
        await start('n3', { id: 'n3', seeds: [first.url] }),
      ];
      // The directory of n1 is a copy, so n1 too answers no read until it has been refilled.
      const isRefilled = (node) => isSettled(node.status());
      await eventually(
        'all refill',
        () => [first, second, last].every(isRefilled) && hints() === 0,
      );
      await checkSample(last.client(), library, { r: 3 });
      if (facts.collections) await checkCollections(last.client());
    }),
  );

  promises(`${release}: a backup is verified and restored whole`, () =>
    inScratch(async (_, start) => {
      const node = await start('new');
      for (const args of [['verify'], ['restore', '--url', node.url]]) {
        const { code, stderr } = await today.cli([...args, join(kept, 'backup')]);
        assert.equal(code, 0, stderr);
      }
      await checkSample(node.client(), library);
    }),
  );

  promises(`${release}: a tokens file grants what it granted, and no more`, () =>
    inScratch(async (_, start) => {
      const node = await start('n1', { security: { tokensFile: join(kept, 'tokens.json') } });
      const outcomes = async (token) => {
        const db = connect(node.url, { token });
        const tries = [
          db.put('cart:a', 'v'),
          db.put('cart:*a', 'v'),
          db.put('b', 'v'),
          db.get('b'),
        ];
        const ends = await Promise.allSettled(tries);
        await db.close();
        return ends.map(({ reason }) => reason?.code ?? 'ok').join(' ');
      };
      assert.equal(await outcomes(facts.tokens.shop), 'ok ok FORBIDDEN ok');
      // Only the first release stored the star of `write:cart:*` as a part of the prefix.
      const onCart = release === RELEASES[0] ? 'FORBIDDEN' : 'ok';
      assert.equal(await outcomes(facts.tokens.starred), `${onCart} ok FORBIDDEN FORBIDDEN`);
      assert.equal(await outcomes(facts.tokens.admin), 'ok ok ok ok');
    }),
  );

  if (facts.sites === undefined) continue;
  const { nodes, token, context, cursor } = facts.sites;

  promises(`${release}: two sites open with their rows, typed keys and votes, and catch up`, () =>
    inScratch(async (dir, start) => {
      for (const [id, { found, birthmark }] of Object.entries(nodes)) {
        assert.deepEqual(await countsIn(unpack(id, join(dir, `verified-${id}`))), found);
        await markAsOriginal(unpack(id, join(dir, id)), birthmark);
      }
      const us = await start('us1');
      const far = us.client();
      const count = async () => (await far.get('crossing')).text();
      await checkRows(far, library);
      assert.equal(await count(), '11');

      const eu = await start('eu1', { seeds: [us.url] });
      const db = eu.client();
      assert.deepEqual(
        eu.status().nodes.map(({ site }) => site),
        ['eu', 'us'],
      );
      await checkRows(db, library);
      await checkKeys(db);
      assert.deepEqual(await textsIn(db.range('room', { cursor })), ['is carol']);
      await db.put('added:value', 'next', { context: Buffer.from(context, 'base64') });
      assert.ok((await nextToken(db)) > token);
      await eventually('the last increment crosses', async () => (await count()) === '111');
      assert.equal((await far.get('added:value')).text(), 'next');
    }),
  );

  promises(`${release}: a backup with rows, typed keys and strong keys is restored whole`, () =>
    inScratch(async (_, start) => {
      const node = await start('new', { partitions: 1, strong: PREFIXES });
      await run('restore', join(kept, 'sites-backup'), '--url', node.url);
      const db = node.client();
      await checkRows(db, library);
      await checkKeys(db);
      assert.equal((await db.get('crossing')).text(), '11');
      assert.ok((await nextToken(db)) > token);
    }),
  );
}

/** Counts the leaves in which the stored index expects an expired value by now. */
const dueLeavesIn = async (dir) => {
  const storage = openStorage(dir);
  const [forest, { pruneAtLeast }] = [new Forest(storage), DEFAULT_CONFIG.reap];
  const index = new DueIndex({ storage, digest: nodeDigest, forest, pruneAtLeast });
  let count = 0;
  for (const partition of forest.partitions()) {
    const next = (from) => index.nextDue(['expiry'], partition, from, Date.now());
    for (let leaf = next(0); leaf !== undefined; leaf = next(leaf + 1)) count += 1;
  }
  await new Promise((resolve) => storage.close(resolve));
  return count;
};

for (const release of releasesFrom('055cc55b')) {
  const { kept, facts, unpack } = keptBy(release);

  promises(`${release}: a signed token grants what it granted, and its context is valid`, () =>
    inScratch(async (dir, start) => {
      unpack('signed', join(dir, 'n1'));
      const node = await start('n1', { security: { tokensFile: join(kept, 'tokens.json') } });
      await using db = connect(node.url, { token: facts.signed.token });
      assert.equal((await db.get('user:42:cart')).values.length, 2);
      await db.put('user:42:cart', 'both', {
        context: Buffer.from(facts.signed.context, 'base64'),
      });
      assert.equal((await db.get('user:42:cart')).text(), 'both');
      assert.deepEqual((await db.get('room:7:a')).values, []);
      await assert.rejects(db.put('room:7:a', 'v'), { code: 'FORBIDDEN' });
      await assert.rejects(db.get('user:4:cart'), { code: 'FORBIDDEN' });
    }),
  );

  promises(`${release}: its index of due leaves is used, and leads to what has expired`, () =>
    inScratch(async (dir, start) => {
      const { expired, found } = facts.due;
      assert.deepEqual(await countsIn(unpack('due', join(dir, 'v'))), found);
      // An index that could not be read would make every leaf with a record due.
      assert.equal(await dueLeavesIn(unpack('due', join(dir, 'n1'))), expired);
      const node = await start('n1', { config: { reap: { intervalMs: 1000 } } });
      await eventually('they are swept', () => node.status().reaping.expired === expired);
      assert.equal((await node.client().get('lasting:0')).text(), 'v');
    }),
  );
}

for (const release of releasesFrom('d244c345')) {
  const { facts, unpack } = keptBy(release);

  promises(`${release}: long transactions open whole, and their feature stays enabled`, () =>
    inScratch(async (dir, start) => {
      const { found, keys, birthmark } = facts.transactions;
      assert.deepEqual(await countsIn(unpack('transactions', join(dir, 'v'))), found);
      await markAsOriginal(unpack('transactions', join(dir, 'n1')), birthmark);
      const node = await start('n1', { redis: '127.0.0.1:0' });
      assert.ok(node.status().features.enabled.includes('transactions'));
      using redis = respClient(node.redisUrl);
      for (const key of keys) {
        await checkTransactions(node.client(), key, 1);
        const replies = await pushInOneTransaction(redis, key, COMMANDS);
        assert.equal(replies.at(-1), `:${2 * COMMANDS}`);
      }
    }),
  );
}

for (const release of releasesFrom('d36b020d')) {
  promises(`${release}: its checksums still guard the bookkeeping`, () =>
    inScratch(async (dir, start) => {
      const dataDir = keptBy(release).unpack('stopped', join(dir, 'n1'));
      const [row] = await rowsOf(dataDir, 'members');
      await editRows(dataDir, () => [{ type: 'put', ...row, value: flipped(row.value) }]);
      await assert.rejects(start('n1'), /fails its checksum/);
    }),
  );
}

/** Checks that a cluster whose nodes have all met has every feature, and can use the last ones. */
const checkBaseline = async (nodes) => {
  await eventually('all features', () =>
    nodes.every((node) => node.status().features.pending.length === 0 && isSettled(node.status())),
  );
  using redis = respClient(nodes.at(-1).redisUrl);
  for (const command of ['SELECT 1', 'WATCH scores', 'MULTI', 'ZADD scores 1 ada'])
    assert.match(await redis.call(command), /^\+/);
  assert.deepEqual(await redis.call('EXEC'), ['*', ':1']);
};

const WITH_REDIS = { redis: '127.0.0.1:0' };

promises(
  'a stop-all upgrade from the oldest release enables nothing until all nodes have met',
  () =>
    inScratch(async (dir, start) => {
      keptBy(RELEASES[0]).unpack('crashed', join(dir, 'n1'));
      const first = await start('n1');
      const second = await start('n2', { id: 'n2', seeds: [first.url] });
      const waiting = first.client().increment('visits', 1, { timeoutMs: 2500 });
      await assert.rejects(waiting, { code: 'NOT_READY', message: /n3/ });
      assert.deepEqual(first.status().features.enabled, []);
      const last = await start('n3', { id: 'n3', seeds: [first.url], ...WITH_REDIS });
      await checkBaseline([first, second, last]);
      await checkSample(last.client(), library);
    }),
);

promises('a stop-all upgrade from 515f42c3 keeps its features, and adds the later ones', () =>
  inScratch(async (dir, start) => {
    const { facts, unpack } = keptBy('515f42c3');
    for (const [id, { birthmark }] of Object.entries(facts.sites.nodes))
      await markAsOriginal(unpack(id, join(dir, id)), birthmark);
    const us = await start('us1');
    assert.equal(await us.client().increment('visits'), 1);
    assert.ok(!us.status().features.enabled.includes('collections'));
    const eu = await start('eu1', { seeds: [us.url], ...WITH_REDIS });
    await checkBaseline([us, eu]);
    await checkRows(eu.client(), library);
    await checkKeys(eu.client());
  }),
);

promises.run();
