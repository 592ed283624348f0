/** What `bench:moves --figures` relies on: its count of what moves, its copy, and its checks. */
import * as assert from 'node:assert/strict';
import { bareCopy } from '../../bench/moves/bare-copy.ts';
import { CheckedWrites } from '../../bench/moves/checked-writes.ts';
import { FilledCluster } from '../../bench/moves/filled-cluster.ts';
import { arrivalsOf } from '../../bench/moves/ownership.ts';
import { keyOfRecordKey } from '../../src/node/storage/rows/stored.ts';
import { openStorage } from '../../src/server/storage.ts';
import { suite } from '../suite.ts';

const figures = suite('the figures of moves');

figures('only a new owner of a partition counts as a move, and a new rank does not', () => {
  const before = ['ab', 'bc', 'ca'].map((owners) => [...owners]);
  const after = ['ba', 'bd', 'db'].map((owners) => [...owners]);
  assert.deepEqual(
    arrivalsOf(before, after).map(({ node, partition }) => node + partition),
    ['d1', 'd2', 'b2'],
  );
});

figures('the bare copy carries every row, and a row that a node lacks is found', async () => {
  const setup = { keys: 600, valueBytes: 10_000, deadlineMs: performance.now() + 120_000 };
  await FilledCluster.with(1, setup, async (cluster) => {
    assert.deepEqual(await cluster.missingOnDisk(), []);
    const { rows, bytes } = await bareCopy(cluster.dirOf(0));
    assert.equal(rows, 600);
    assert.ok(Math.abs(bytes / 1e6 / cluster.megabytesOf(600) - 1) < 0.001, `${bytes} bytes`);

    const storage = openStorage(cluster.dirOf(0));
    const [{ key }] = storage.range('records', { limit: 1 });
    await new Promise((done) => storage.commit([{ type: 'remove', table: 'records', key }], done));
    await new Promise((done) => storage.close(done));
    const lacking = `n1 lacks 1 keys, such as ${keyOfRecordKey(key)}`;
    assert.deepEqual(await cluster.missingOnDisk(), [lacking]);
    assert.notDeepEqual(await cluster.damageIn(0), []);
  });
});

figures('a lost put and a lost delete are found, and a failed write is not judged', async () => {
  const stored = new Map(['user1', 'user2', 'user4', 'user5'].map((key) => [key, ['filled']]));
  const enough = new AbortController();
  const write = async (key, values) => {
    if (key === 'new6') enough.abort();
    if (key === 'new3') throw new Error('no answer');
    if (key !== 'user1' && key !== 'user5') stored.set(key, values);
  };
  const client = {
    get: async (key) => ({ values: stored.get(key) ?? [] }),
    put: (key, value) => write(key, [value]),
    delete: (key) => write(key, []),
  };
  const writes = new CheckedWrites(client, 100);
  await writes.writeUntil(enough.signal);
  assert.deepEqual((await writes.lost()).sort(), [
    'the acknowledged delete of user5 is lost',
    'the acknowledged put of user1 is lost',
  ]);
});

figures.run();
