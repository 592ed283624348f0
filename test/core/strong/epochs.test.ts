/** The names of shards, and the choice of the next acceptors (RULES S2, S6). */
import * as assert from 'node:assert/strict';
import {
  firstEpoch,
  homeOfShard,
  isShardId,
  nextAcceptors,
  partitionOfShard,
  shardId,
} from '../../../src/core/strong/epochs.ts';
import { suite } from '../../suite.ts';

const test = suite('epochs');

/** `a1` is the node a with the disk 1. `a?` is out of reach, and `a!` is also removed. */
const owners = (text) =>
  text.split(' ').map(([node, mark]) => ({
    node,
    disk: /\d/.test(mark) ? mark : undefined,
    isRemoved: mark === '!',
  }));

for (const [claim, wanted, expected] of [
  ['another order needs no epoch', 'c1 a1 b1', undefined],
  ['an acceptor out of reach needs no epoch', 'a1 b1 c?', undefined],
  ['a new owner replaces an old one', 'd1 a1 b1', 'd1 a1 b1'],
  ['a new disk is a new acceptor', 'a1 b2 c1', 'a1 b2 c1'],
  ['an acceptor out of reach keeps its place', 'a1 b? d1', 'a1 b1 d1'],
  ['a new owner out of reach is waited for', 'a1 b1 d?', undefined],
  ['a new owner that was removed is left out', 'a1 b1 d!', 'a1 b1'],
  ['a minority in reach gets no epoch', 'a? b? d1', undefined],
  ['half in reach gets no epoch', 'a? d1', undefined],
  ['no epoch is empty', 'd!', undefined],
]) {
  test(claim, () => {
    const next = nextAcceptors(firstEpoch(owners('a1 b1 c1')), owners(wanted));
    assert.equal(next?.map(({ node, disk }) => node + disk).join(' '), expected);
  });
}

test('the name of a shard holds its partition and its home site', () => {
  const shard = shardId(12, 'eu');
  assert.deepEqual(
    [isShardId(shard), partitionOfShard(shard), homeOfShard(shard)],
    [true, 12, 'eu'],
  );
  assert.deepEqual([12, '12', 'eu', '-1 eu', '123456 eu', '12 e\0u'].filter(isShardId), []);
});

test.run();
