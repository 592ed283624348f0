/** A rolling upgrade from each release that has signed tokens, under load from their holders. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../eventually.ts';
import { SUPPORTED } from '../release/build.ts';
import { suite } from '../suite.ts';
import { buildRelease, scratch, today, withCluster } from './clusters.ts';
import { clientMessages, keyWorkloads } from './later-workloads.ts';
import { STRONG, clientWorkloads, startLoad } from './workloads.ts';

const upgrade = suite('an upgrade with holders of signed tokens');

/** The release's own command writes the tokens file. */
const credentialsBy = async (release) => {
  const dir = mkdtempSync(join(scratch, 'tokens-'));
  const [file, keyFile] = ['tokens.json', 'shop.key'].map((name) => join(dir, name));
  const run = async (line, ...args) => {
    const { code, stdout, stderr } = await release.cli([
      ...line.split(' '),
      ...args,
      '--file',
      file,
    ]);
    assert.equal(code, 0, stderr);
    return stdout.trim();
  };
  await run(`issuer add --name shop --role write:user: --role write:${STRONG} --new-key`, keyFile);
  const token = await run('token add --name operator --role admin');
  return { file, token, privateKey: readFileSync(keyFile, 'utf8') };
};

/** The holder's tokens are so short-lived that it renews them while nodes restart. */
const holderOf = (library, urls, privateKey, subject) => {
  const prefix = `user:${subject}:`;
  const roles = [`write:${prefix}`, `write:${STRONG}${prefix}`, 'write:user:all:'];
  let signed = 0;
  const token = () => {
    signed += 1;
    return library.signToken({ privateKey, issuer: 'shop', subject, roles, ttlMs: 20_000 });
  };
  const db = library.connect(urls, { token, timeoutMs: 30_000 });
  return { db, prefix, hasRenewed: () => signed > 1, [Symbol.asyncDispose]: () => db.close() };
};

/**
 * Each put carries the context of the step before, which a node of the other build may have sealed.
 */
const contexts = (db, key) => {
  let context;
  return {
    step: async (count) => ({ context } = await db.put(key, `${count}`, { context })),
    check: async (reader, steps) =>
      assert.deepEqual(
        (await reader.get(key)).values.map((each) => `${Buffer.from(each)}`),
        [`${steps}`],
      ),
  };
};

const forbidden = (db, key) => ({
  step: () => assert.rejects(db.put(key, 'v'), { code: 'FORBIDDEN' }),
  check: async (reader) => assert.deepEqual((await reader.get(key)).values, []),
});

const upgradeUnderLoad = async (release, { token, privateKey }, cluster) => {
  const { urls, start, settled, running } = cluster;
  const [old, current] = [await release.load('./client'), await today.load('./client')];
  const hasAllFeatures = ({ features }) => features.pending.length === 0;
  await settled(hasAllFeatures);
  await using oldHolder = holderOf(old, urls, privateKey, 'old');
  await using newHolder = holderOf(current, urls, privateKey, 'new');
  const holders = [oldHolder, newHolder];
  const load = startLoad([
    ...holders.flatMap(({ db, prefix }) => [
      ...clientWorkloads(db, `${prefix}key`),
      ...keyWorkloads(db, `${prefix}key`, 0),
      contexts(db, `${prefix}context`),
      forbidden(db, 'user:other:key'),
    ]),
    await clientMessages(oldHolder.db, newHolder.db, 'user:all:to-new'),
    await clientMessages(newHolder.db, oldHolder.db, 'user:all:to-old'),
  ]);
  const restart = async (at, build) => {
    await load.advanced();
    assert.equal(await running.get(at).end(), 0);
    await start(at, build);
    await settled();
  };
  await restart(0, today);
  await restart(1, today);
  await restart(0, release);
  await restart(2, today);
  await eventually('tokens are renewed', () => holders.every((each) => each.hasRenewed()));
  await restart(0, today);
  await settled(hasAllFeatures);
  await load.advanced();
  await load.stop();
  await using operator = current.connect(urls, { token, timeoutMs: 60_000 });
  await load.check(operator);
};

for (const commit of SUPPORTED) {
  upgrade(
    `${commit}: holders keep their rights, watches and contexts, and lose no write`,
    async () => {
      const release = await buildRelease(commit);
      const credentials = await credentialsBy(release);
      const { file, token } = credentials;
      const settings = [
        `--tokens-file=${file}`,
        `--strong=${STRONG}`,
        '--partitions=8',
        '--request-timeout-ms=30000',
      ];
      await withCluster(release, (cluster) => upgradeUnderLoad(release, credentials, cluster), {
        settings,
        token,
      });
    },
  );
}

upgrade.run();
