/** What the benchmark of moves says was carried. */
import * as assert from 'node:assert/strict';
import { Tally } from '../../bench/moves/tally.ts';
import { nodeId } from '../../src/core/base/ids.ts';
import { suite } from '../suite.ts';

const tallies = suite('the tally of carried records');

const report = (peer: string, pulled: number, pushed: number) => ({
  ...{ peer: nodeId(peer), pulled, pushed },
  ...{ pulledBytes: 10 * pulled, pushedBytes: 10 * pushed },
});

tallies('keeps what went to and from a node that has left, and counts nothing twice', () => {
  const tally = new Tally();
  tally.hear([report('n2', 1, 2), report('n3', 400, 500)]);
  tally.hear([report('n2', 3, 4)]);
  tally.sent = { records: 60, bytes: 600 };
  assert.deepEqual(tally.total, { records: 967, bytes: 9670 });
});

tallies.run();
