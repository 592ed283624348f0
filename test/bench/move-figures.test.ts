/** What the rates of rebalancing in the `tail` benchmark rely on. */
import * as assert from 'node:assert/strict';
import { bareCopy } from '../../bench/moves/bare-copy.ts';
import { FilledCluster } from '../../bench/moves/filled-cluster.ts';
import { arrivalsOf } from '../../bench/moves/ownership.ts';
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

figures('the bare copy carries every row', async () => {
  const setup = { keys: 600, valueBytes: 10_000, deadlineMs: performance.now() + 120_000 };
  await FilledCluster.with(1, setup, async (cluster) => {
    await cluster.stop();
    const { rows, bytes } = await bareCopy(cluster.dirOf(0));
    assert.equal(rows, 600);
    assert.ok(Math.abs(bytes / 1e6 / cluster.megabytesOf(600) - 1) < 0.001, `${bytes} bytes`);
  });
});

figures.run();
