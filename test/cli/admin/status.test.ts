/** `coterie status` of a large cluster. */
import * as assert from 'node:assert/strict';
import { cutLinkNotes, seenByAll } from '../../../src/cli/admin/cut-links.ts';
import { tableOf } from '../../../src/cli/admin/status.ts';
import { suite } from '../../suite.ts';

const statuses = suite('the status of 300 nodes');

const IDS = Array.from({ length: 300 }, (_, i) => `n${i + 1}`);

const viewOf = (node, isDown) => ({
  node,
  nodes: IDS.map((id) => ({
    id,
    state: 'serving',
    health: isDown(id) ? 'down' : 'healthy',
    zone: 'default',
    weight: 1,
    partitions: 10,
    hints: 0,
    address: `ws://${id}:1`,
  })),
  notes: [],
  admission: { tasks: [] },
  reaping: {},
});

statuses('names those that are not healthy below the table', () => {
  const text = tableOf(viewOf('n1', (id) => id === 'n77'));
  assert.match(text, /^nodes: 299 healthy, 1 down \(n77\)$/m);
});

statuses('stays short when the cluster is split in halves', () => {
  const half = new Set(IDS.slice(0, 150));
  const views = IDS.map((node) => viewOf(node, (id) => half.has(id) !== half.has(node)));
  const notes = cutLinkNotes(views);
  assert.deepEqual([notes.length, notes.at(-1)], [21, '22480 more links are down']);
  const lines = tableOf({ ...views[0], nodes: seenByAll(views[0], views) }).split('\n');
  assert.ok(lines.every(({ length }) => length < 200));
});

statuses.run();
