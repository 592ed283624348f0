/** `coterie status` of a large cluster. */
import * as assert from 'node:assert/strict';
import { cutLinkNotes, seenByAll } from '../../../src/inspector/data/cut-links.ts';
import { withSites } from '../../../src/cli/admin/site-status.ts';
import { tableOf, versionNotes } from '../../../src/cli/admin/status.ts';
import { suite } from '../../suite.ts';

const statuses = suite('the status of 300 nodes');

const IDS = Array.from({ length: 300 }, (_, i) => `n${i + 1}`);

const uses = { rowCache: 0, segmentCache: 0, writeBuffer: 0, writeLog: 0, peers: 0, clients: 0 };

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
  n: 3,
  quorums: { r: 2, w: 2 },
  sites: [{ name: 'default' }],
  strong: [],
  aside: [],
  behind: [],
  tlsRefusals: [],
  watches: { open: 0, lost: 0 },
  memory: { budgetBytes: 0, residentBytes: 9, uses, clientsBytesMax: 8, cuts: 0 },
  notes: [],
  notesByCode: {},
  admission: { tasks: [] },
  reaping: {},
});

statuses('names those that are not healthy below the table', () => {
  const text = tableOf(viewOf('n1', (id) => id === 'n77'));
  assert.match(text, /^nodes: 299 healthy, 1 down \(n77\)$/m);
});

const firstLineOf = (status) => tableOf(status).split('\n')[0];

statuses('begins with a verdict, which says if only one node was asked', () => {
  const view = viewOf('n1', () => false);
  assert.equal(firstLineOf(view), '300 of 300 up, nothing to do (as seen by n1)');
  const troubled = viewOf('n1', (id) => id === 'n7' || id === 'n8');
  troubled.nodes[7].state = 'removed';
  const ofAll = { ...troubled, nodes: seenByAll(troubled, [view]), notes: ['a disk is full'] };
  assert.equal(firstLineOf(ofAll), '298 of 299 up, 2 issues');
});

statuses('counts a node once, though it is down and could not be asked', () => {
  const view = viewOf('n1', (id) => id === 'n7');
  const notes = ['n7', 'n70'].map((id) => `${id} could not be asked: UNREACHABLE`);
  const ofAll = { ...view, nodes: seenByAll(view, [view]), notes };
  assert.equal(firstLineOf(ofAll), '299 of 300 up, 2 issues');
});

statuses('does not call requests fast below the figures of a slow minute', () => {
  const admission = { tasks: [], pressure: 'easy', slices: 9, writeP99Ms: 272, thresholdMs: 50 };
  const text = tableOf({ ...viewOf('n1', () => false), admission });
  assert.match(text, /last minute.* 272.0 ms.*\n.*recent requests met the latency target/);
});

statuses('shows internals to a terminal only when they matter', () => {
  const healthy = {
    ...viewOf('n1', () => false),
    admission: { tasks: [], pressure: 'pressed' },
    reaping: { candidates: 5, blockedBy: 'n2 is down', blockedForMs: 1000 },
    incomplete: 0,
    transfers: { moving: 0 },
  };
  const shown = (change, detail = 'relevant') =>
    tableOf({ ...healthy, ...change }, detail).match(/^(memory|latency|background|cleanup)/gm);
  assert.equal(shown({}), null);
  assert.deepEqual(shown({}, 'all'), ['memory', 'latency', 'background', 'cleanup']);
  assert.deepEqual(shown({ memory: { ...healthy.memory, cuts: 1 } }), ['memory']);
  assert.deepEqual(shown({ memory: { ...healthy.memory, budgetBytes: 8 } }), ['memory']);
  assert.deepEqual(shown({ transfers: { moving: 3 } }), ['latency', 'background']);
  assert.deepEqual(shown({ reaping: { ...healthy.reaping, blockedForMs: 60_000 } }), ['cleanup']);
});

statuses('names versions that differ', () => {
  const views = ['0.9.0', '0.8.0', '0.8.0'].map((version, at) => ({ node: IDS[at], version }));
  assert.deepEqual(versionNotes(views), [
    'the nodes run different versions: 0.9.0 (n1), 0.8.0 (n2 and n3)',
  ]);
  assert.deepEqual(versionNotes(views.slice(1)), []);
});

statuses('stays short when the cluster is split in halves', () => {
  const half = new Set(IDS.slice(0, 150));
  const views = IDS.map((node) => viewOf(node, (id) => half.has(id) !== half.has(node)));
  const notes = cutLinkNotes(views);
  assert.deepEqual([notes.length, notes.at(-1)], [21, '22480 more links are down']);
  const lines = tableOf({ ...views[0], nodes: seenByAll(views[0], views) }).split('\n');
  assert.ok(lines.every(({ length }) => length < 200));
});

const siteOf = (id) => (IDS.indexOf(id) < 150 ? 'eu' : 'us');
const siteViewOf = (node, behindMs, isCut = false) => {
  const view = viewOf(node, (id) => isCut && siteOf(id) !== siteOf(node));
  return {
    ...view,
    site: siteOf(node),
    sites: ['us', 'eu'].map((name) => ({ name, n: 3, members: 150, moving: 0 })),
    nodes: view.nodes.map((each) => ({ ...each, site: siteOf(each.id) })),
    siteLinks: [{ site: siteOf(node) === 'eu' ? 'us' : 'eu', behindMs, sentBytes: 1024 }],
  };
};

statuses('of two sites has the greatest lag and the sum of bytes, and notes a long lag', () => {
  const lags = { n7: 9000, n200: 600_000 };
  const views = IDS.map((node) => siteViewOf(node, lags[node] ?? 2000));
  const text = tableOf(withSites(views[0], views));
  assert.match(text, /^eu +us +10 min +150 KiB\nus +eu +9 s +150 KiB$/m);
  assert.deepEqual(text.match(/^note: [^.]*/gm), ['note: the site us is up to 10 min behind eu']);
  views[9] = siteViewOf('n10', undefined);
  assert.match(tableOf(withSites(views[0], views)), /^us +eu +unknown: not compared yet/m);
});

statuses('of two sites tells of a cut between them in one note', () => {
  const views = IDS.map((node) => siteViewOf(node, 2000, true));
  const text = tableOf(withSites(views[0], views.slice(0, 150)));
  assert.match(text, /^eu +us +unknown: us is unreachable +150 KiB\nus +eu +2 s +-$/m);
  assert.match(text, /^note: n1 reaches no node of the site us/m);
  assert.match(
    cutLinkNotes(views).join('|'),
    /^the link between the sites eu and us is down[^|]*$/,
  );
});

statuses.run();
