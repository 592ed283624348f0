/** What `coterie status` says about caches. */
import * as assert from 'node:assert/strict';
import { cacheLines, evictionByNode, limitNotes } from '../../../src/cli/admin/cache-status.ts';
import { suite } from '../../suite.ts';

const caches = suite('the status of caches');

/** Each node has a number of partitions, and a limit if it evicts. */
const statusesOf = (...shares) => {
  const nodes = shares.map(([partitions], at) => ({ id: `n${at + 1}`, partitions }));
  return shares.map(([, limitBytes], at) => ({
    node: nodes[at].id,
    nodes,
    eviction: limitBytes && { limitBytes, usedBytes: 2 ** 29, evicted: 12, refused: 1 },
  }));
};

caches('has a line for each node that evicts', () => {
  assert.deepEqual(cacheLines(evictionByNode(statusesOf([8], [8, 2 ** 30]))), [
    'cache at n2: 512 MiB of 1.00 GiB used (50 %), 12 keys evicted, 1 write refused',
  ]);
});

caches('notes limits that differ for equal shares, lowest first', () => {
  const [note] = limitNotes(statusesOf([154, 1e10], [153, 2 ** 30], [154, 1e10], [300, 2e10]));
  assert.match(note, /equal shares of the data: 1 GiB \(n2\), 10 GB \(n1 and n3\)\. /);
});

caches('accepts equal limits, limits that follow the shares, and nodes without data', () => {
  assert.deepEqual(limitNotes(statusesOf([154, 1e10], [153, 1e10], [154])), []);
  assert.deepEqual(limitNotes(statusesOf([100, 1e10], [200, 2e10], [0, 1e9], [0, 2e9])), []);
});

caches.run();
