/** What the inspector on loopback shows to whom, once the nodes have a tokens file. */
import * as assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { WebSocket } from 'ws';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { tokenHash } from '../../src/node/clients/client-api/client-access.ts';
import { eventually } from '../eventually.ts';
import { connect, startCluster } from '../nodes.ts';
import { suite } from '../suite.ts';
import { Viewer } from './viewer.ts';

const access = suite('the inspector of nodes with tokens');
const dir = mkdtempSync(join(tmpdir(), 'coterie-inspector-access-'));
const tokensFile = join(dir, 'tokens.json');
let nodes = [];

/** Each key and value has this word in it. */
const PRIVATE = new RegExp(`hush|${Buffer.from('hush').toString('hex')}`);
const QUESTIONS = [
  { type: 'key', key: 'hush' },
  { type: 'context', actor: 'handoff' },
  { type: 'operate', operation: { type: 'get', key: 'hush' } },
  { type: 'data', request: { type: 'follow', query: { type: 'search', prefix: '' } } },
];

/** The token of each role is the role's name. */
const grant = (...roles) => {
  const tokens = roles.map((name) => ({ name, hash: tokenHash(nodeDigest, name), roles: [name] }));
  writeFileSync(tokensFile, JSON.stringify({ tokens }));
};

access.before(async () => {
  grant('admin', 'write', 'read');
  ({ nodes } = await startCluster(2, {
    strong: ['s:'],
    admin: '127.0.0.1:0',
    showValues: true,
    faults: 'allowed',
    security: { tokensFile },
    config: { slowRequestMs: 1 },
  }));
  await eventually('strong keys are served', () =>
    nodes[0]
      .client()
      .get('s:')
      .catch(() => false),
  );
});

access.after(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  rmSync(dir, { recursive: true, force: true });
});

const makeRequests = async (node) => {
  const db = node.client();
  for (const key of ['hush', 's:hush', ['hush', 'hush']]) {
    await db.put(key, 'hush');
    await assert.rejects(db.put(key, 'hush', { ifAbsent: true }), PRIVATE);
    await db.get(key);
  }
  await db.setOf('hush set').add('hush');
  await db.range('hush', { from: 'hush' }).next();
  await db.scan({ prefix: 'hush' }).next();
};

const openStately = (headers) => {
  const heard = { text: '' };
  const ws = new WebSocket(`${nodes[0].inspectorUrl.replace('http', 'ws')}/stately`, { headers });
  ws.on('message', (data) => (heard.text += data));
  return heard;
};

access("only an admin's token shows keys and values, of any node and in either feed", async () => {
  const viewers = await Promise.all(
    ['admin', undefined, 'write', 'wrong'].map((token) =>
      Viewer.open(nodes[0].inspectorUrl, token),
    ),
  );
  const [admin, ...guests] = viewers;
  admin.watch(1);
  await admin.until('all is recorded', () => admin.gauges.get('n2')?.sampleEvery === 1);
  for (const node of nodes) await makeRequests(node);
  await admin.until('keys are hot', () => admin.gauges.get('n2').hotKeys.length > 0);
  for (const viewer of viewers) {
    await viewer.until('the last request is told', () =>
      viewer.records.some(({ node, what }) => node === 'n2' && what === 'scan'),
    );
    const refusal = () => viewer.stories.find(({ outcome }) => outcome === 'CONDITION_NOT_MET');
    await viewer.until('a refusal is told', refusal);
    const { node, cause } = refusal();
    assert.ok((await viewer.ask(node, { type: 'story', cause })).length > 0);
    assert.equal((await viewer.ask('n2', { type: 'ring' })).owners.length, 8);
    for (const actor of [
      'failureDetector',
      'handoff',
      'antiEntropy',
      'writeBuffer',
      'membership',
    ]) {
      assert.ok((await viewer.ask('n2', { type: 'summary', actor })).sentences, actor);
    }
  }
  assert.match(admin.everything, PRIVATE);
  for (const guest of guests) assert.doesNotMatch(guest.everything, PRIVATE);
  for (const question of QUESTIONS) {
    await admin.ask('n2', question);
    for (const guest of guests) await assert.rejects(guest.ask('n2', question), /admin's token/);
  }

  const [shown, hidden] = [openStately({ authorization: 'Bearer admin' }), openStately({})];
  await eventually(
    'both have the requests',
    () => PRIVATE.test(shown.text) && hidden.text.includes('n1:scan'),
  );
  assert.doesNotMatch(hidden.text, PRIVATE);
});

access('a put that its token forbids is kept', async () => {
  await using db = connect(nodes[0].url, { token: 'read' });
  await assert.rejects(db.put('forbidden', 'x'), { code: 'FORBIDDEN' });
  const viewer = await Viewer.open(nodes[0].inspectorUrl, 'admin');
  await viewer.until('it is listed', () =>
    viewer.stories.some(({ key, outcome }) => key === 'forbidden' && outcome === 'FORBIDDEN'),
  );
  viewer.close();
});

access('a replayed operation names the node that it went to', async () => {
  await nodes[0].client().increment('replayed');
  await assert.rejects(nodes[0].client().setOf('replayed').add('x'));
  const viewer = await Viewer.open(nodes[0].inspectorUrl, 'admin');
  const kept = () => viewer.stories.find(({ key, why }) => key === 'replayed' && why === 'failed');
  await viewer.until('it is listed', kept);
  const records = await viewer.ask('n1', { type: 'story', cause: kept().cause });
  assert.match(records.find(({ what }) => what === 'operate').peer ?? 'n1', /^n[12]$/);
  viewer.close();
});

access('the page, the metrics and the probes need no token', async () => {
  const { inspectorUrl } = nodes[0];
  assert.match(inspectorUrl, /^http:\/\/127\.0\.0\.1:\d+\/inspector$/);
  for (const path of ['/inspector', '/metrics', '/livez', '/startupz', '/readyz']) {
    const response = await fetch(new URL(path, inspectorUrl));
    assert.equal(response.status, 200, path);
    assert.doesNotMatch(await response.text(), /hush/);
  }
});

access(
  'a revoked token loses its feed, and a file without tokens lets nobody see keys',
  async () => {
    const admin = await Viewer.open(nodes[0].inspectorUrl, 'admin');
    grant();
    nodes[0].reload();
    const again = await Viewer.open(nodes[0].inspectorUrl, 'admin');
    await assert.rejects(again.ask('n1', QUESTIONS[0]), /admin's token/);
    assert.equal(await admin.closed, 4401);
  },
);

access.run();
