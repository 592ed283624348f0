/** What `startNode` does for strong keys: it adds prefixes, and recovers a moved lone node. */
import * as assert from 'node:assert/strict';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { nodesIn } from '../nodes.ts';
import { suite } from '../suite.ts';

const starts = suite('strong keys at the start of a node');
const dir = mkdtempSync(join(tmpdir(), 'coterie-strong-start-'));
starts.after(() => rmSync(dir, { recursive: true }));

const start = nodesIn(dir, { partitions: 2 });
const during = async (name, options, task) => {
  const node = await start(name, options);
  return task(node.client()).finally(() => node.stop());
};
const nextVersion = async (db) => (await db.put('s:k', 'v')).version;

starts('a moved lone node names cause and cure, and goes on with higher versions', async () => {
  assert.equal(await during('old', { strong: ['s:'], recoverStrong: true }, nextVersion), 1);
  cpSync(join(dir, 'old'), join(dir, 'moved'), { recursive: true });
  const lines = [];
  const logging = { logLevel: 'error', logTo: { write: (line) => lines.push(line) } };
  const advice = /copied, moved.*recoverStrong/;
  await during('moved', logging, (db) => assert.rejects(nextVersion(db), advice));
  assert.match(lines.join(), advice);

  const read = await during('moved', { recoverStrong: true }, (db) => db.get('s:k'));
  assert.equal(read.text(), 'v');
  const version = await during('moved', {}, nextVersion);
  assert.ok(version > 2 ** 32);
  assert.equal(await during('moved', { recoverStrong: true }, nextVersion), version + 1);
  assert.ok(
    (await during('old', { restored: true, recoverStrong: true }, nextVersion)) > version + 1,
  );
});

starts(
  'a prefix is added before the node is returned, unless a key under it has a value',
  async () => {
    await during('plain', {}, (db) => db.put('used:k', 'v'));
    assert.equal(await during('plain', { strong: ['s:'] }, nextVersion), 1);
    for (const [options, message] of [
      [{ strong: ['used:'] }, /used: cannot be made strong: .* has keys with this prefix/],
      [{ strong: ['s'] }, /cannot overlap/],
      [{ strong: ['t:'], strongSite: 'asia' }, /found asia/],
    ]) {
      await assert.rejects(start('plain', options), { name: 'RangeError', message });
    }
    const kept = await during('plain', { strong: ['s:longer'] }, (db) => db.get('used:k'));
    assert.equal(kept.text(), 'v');
  },
);

starts('members may all add one prefix at once, and none may recover by itself', async () => {
  const listens = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const shared = { bootstrap: 'a,b', seeds: listens.map((listen) => `ws://${listen}`) };
  const together = async (options, task) => {
    const started = await Promise.allSettled(
      ['a', 'b'].map((id, at) => start(id, { id, listen: listens[at], ...shared, ...options })),
    );
    try {
      for (const { reason } of started) assert.ifError(reason);
      return await task(started[1].value.client());
    } finally {
      await Promise.all(started.map(({ value }) => value?.stop()));
    }
  };
  await together({}, (db) => db.put('plain', 'v'));
  assert.equal(await together({ strong: ['s:'] }, nextVersion), 1);
  const refusal = { name: 'RangeError', message: /only in a cluster of one member/ };
  await assert.rejects(start('a', { recoverStrong: true }), refusal);
  await assert.rejects(start('newcomer', { seeds: shared.seeds, recoverStrong: true }), refusal);
});

starts.run();
