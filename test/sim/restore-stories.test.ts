/** What a node does with the pages of a restore (RULES C13). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { PAGE_FORM, restoredUnder } from '../../src/core/backup/restore-quorum.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { encodeForm } from '../../src/core/record/record-bytes.ts';
import { BLIND, EMPTY_RECORD, write } from '../../src/core/record/record.ts';
import { recordOfState } from '../../src/core/strong/register.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { encodeStored, recordKey } from '../../src/node/storage/rows/stored.ts';
import { encodePage } from '../../src/node/repair/streaming/page.ts';
import { checkTrees, rootsAreEqual } from '../../src/sim/checkers/checks.ts';
import { suite } from '../suite.ts';
import { clusterOf, codeOf, until } from './cluster.ts';
import { requestOf } from './typed-cluster.ts';

const stories = suite('pages of a restore');

const K = keyOfText('k');
const bytesOf = (text) => new TextEncoder().encode(text);

const recordOf = (text, more = {}) => {
  const mint = { actor: '1'.repeat(28), putId: '2'.repeat(16), writtenAt: 1, nowMs: 1 };
  const put = { ...mint, value: bytesOf(text), mode: 'causal', ...more };
  return write(EMPTY_RECORD, BLIND, put).record;
};

const setUp = (options = {}) => {
  const made = clusterOf({ seed: 1, nodes: 3, ...options });
  const { world, ask } = made;
  const placeOf = (key) => world.hosts[0].node.ringView.placeOf(key);
  const rowOf = (record, key = K, values = 'with-values') => ({
    key: recordKey(placeOf(key).partition, placeOf(key).position, key),
    value: encodeStored(nodeDigest, key, { form: encodeForm(record, values) }).bytes,
  });
  const admin = (command, args) => ({ type: 'admin', command, args, timeoutMs: 1000 });
  const pageOf = (rows, more = {}) => {
    const { partition } = placeOf(K);
    return admin('restore.page', { form: PAGE_FORM, partition, rows: encodePage(rows), ...more });
  };
  const send = (at, rows, more) => ask(at, pageOf(rows, more), 100);
  const holds = (at, key = K) => world.hosts[at].node.recordOf(key) !== undefined;
  return { ...made, placeOf, rowOf, admin, pageOf, send, holds };
};

stories('a page is on disk when it is answered, and leaves no hints', () => {
  const { world, rowOf, pageOf, holds } = setUp();
  const [host] = world.hosts;
  let answer;
  world.ask(host, pageOf([rowOf(recordOf('saved'))]), (reply) => (answer = reply));
  until(world, 'it is answered', () => answer !== undefined, 1000, 0.05);
  assert.equal(codeOf(answer), 'admin-is');
  world.crash(host, 'power-loss');
  world.start(host);
  assert.deepEqual([holds(0), holds(1), holds(2)], [true, false, false]);
  assert.ok(host.node.status().nodes.every(({ hints }) => hints === 0));
  until(world, 'the others are repaired', () => rootsAreEqual(world), 120_000, 100);
  checkTrees(world);
});

stories('a page merges, and tells of writes that the backup lacks', () => {
  const { rowOf, send, put, get } = setUp();
  const newerAt = (at) => send(at, [rowOf(recordOf('saved'))]).result.newer;
  assert.deepEqual([newerAt(0), newerAt(0)], [0, 0]);
  put(1, 'beside', { w: 3 }, 100);
  assert.equal(newerAt(1), 1);
  const read = get(1, 3);
  assert.deepEqual(read.texts, ['beside', 'saved']);
  put(1, '', { value: 'tombstone', contexts: [read.context], w: 3 }, 100);
  assert.equal(newerAt(2), 1);
  assert.deepEqual(get(2, 3).texts, []);
});

stories('a restored value is shown to watchers, and expires', () => {
  const { world, rowOf, send } = setUp();
  const [host] = world.hosts;
  const expiresAt = Math.ceil(host.clock.wallMs()) + 5000;
  let watched;
  const terms = { strict: false, degraded: true, timeoutMs: 3000 };
  const seen = [];
  const hear = (reply) => {
    watched ??= reply.watch;
    seen.push(...reply.rows.map(({ values }) => values.length));
    world.clock.schedule(() => watched.next(hear), 1);
  };
  world.ask(host, { type: 'watch', key: K, ...terms }, hear);
  world.clock.advance(500);
  for (const at of [0, 1, 2]) send(at, [rowOf(recordOf('saved', { expiresAt }))]);
  assert.deepEqual(seen, [0, 1]);
  world.clock.advance(6000);
  assert.deepEqual(seen, [0, 1, 0]);
});

stories('a page with a row that does not belong in one is refused', () => {
  const { rowOf, send, holds, placeOf } = setUp();
  const sound = rowOf(recordOf('saved'));
  const flipped = { ...sound, value: sound.value.map((byte, at) => (at === 20 ? ~byte : byte)) };
  const value = { bytes: bytesOf('held'), isTyped: false };
  const huge = recordOf('', { value: new Uint8Array(DEFAULT_CONFIG.links.peerFrameBytesMax) });
  for (const [rows, more, message] of [
    [[sound], { form: 2 }, /form/],
    [[sound], { partition: 1e6 }, /partition/],
    [[sound], { partition: placeOf(K).partition ^ 1 }, /misplaced/],
    [[], { rows: Uint8Array.of(0, 0, 0, 9) }, /a batch of keys: /],
    [[sound, flipped], {}, /damaged/],
    [[{ ...sound, key: Uint8Array.of(0) }], {}, /damaged/],
    [[rowOf(recordOf('saved'), K, 'header')], {}, /lacks its values/],
    [[rowOf(recordOfState({ version: 3, writtenAt: 1, value }))], {}, /was strong/],
    [[rowOf(huge)], {}, /a record exceeds the limit/],
  ]) {
    const reply = send(0, rows, more);
    assert.equal(codeOf(reply), 'BAD_ARGUMENT', String(message));
    assert.match(reply.message, message);
  }
  assert.ok(!holds(0));
});

stories('a page takes no strong key, and no collection that has segments', () => {
  const collections = { ...DEFAULT_CONFIG.collections, inlineBytesMax: 512 };
  const strong = [{ prefix: 'lock:', home: 'default' }];
  const { world, ask, rowOf, send, placeOf } = setUp({ strong, config: { collections } });
  const lock = keyOfText('lock:a');
  const { partition } = placeOf(lock);
  assert.match(send(0, [rowOf(recordOf('saved'), lock)], { partition }).message, /is strong/);
  ask(0, requestOf(`sadd ${Array.from({ length: 300 }, (_, at) => `m${at}`).join(' ')}`));
  const large = world.hosts[0].node.recordOf(K);
  assert.match(send(0, [rowOf(large)]).message, /is a large collection/);
});

stories('no page is taken on a full disk', () => {
  const { world, rowOf, send, holds, put } = setUp();
  world.hosts[1].disk.fillUp(DEFAULT_CONFIG.replica.freeBytesMin / 2);
  // A node measures its disk after each commit.
  put(0, 'other', { key: keyOfText('other') }, 1000);
  assert.equal(codeOf(send(1, [rowOf(recordOf('saved'))])), 'INSUFFICIENT_STORAGE');
  assert.equal(holds(1), false);
});

stories('a node that holds no copy takes nothing, and its answer does not count', () => {
  const { world, rowOf, send, holds } = setUp({ nodes: 4 });
  const owners = world.hosts[0].node.ringView.ownersOf(K);
  const [owner, other] = [true, false].map((isOwner) =>
    world.hosts.findIndex(({ id }) => owners.includes(id) === isOwner),
  );
  const receipts = [owner, other].map((at) => send(at, [rowOf(recordOf('saved'))]).result);
  assert.deepEqual([holds(owner), holds(other)], [true, false]);
  assert.equal(restoredUnder(receipts, 2), undefined);
});

stories('a leaver and one owner are too few for a page, until the newcomer has it', () => {
  const { world, ask, admin, rowOf, send } = setUp({ nodes: 4 });
  const ring = world.hosts[0].node.ringView;
  const [leaver, owner] = ring.ownersOf(K).map((id) => world.hosts.indexOf(world.hostOf(id)));
  const newcomer = world.hosts.findIndex(({ id }) => !ring.ownersOf(K).includes(id));
  for (const at of world.hosts.keys()) ask(at, admin('transfers.pause', {}), 10);
  world.hosts[0].node.changeMembership({ type: 'leave', node: world.hosts[leaver].id });
  world.clock.advance(5000);
  const receiptAt = (at) => send(at, [rowOf(recordOf('saved'))]).result;
  const receipts = [leaver, owner].map(receiptAt);
  assert.equal(restoredUnder(receipts, 2), undefined);
  assert.ok(restoredUnder([...receipts, receiptAt(newcomer)], 2));
});

stories('pages that counted during a leave are on W of the owners that it ends with', () => {
  const { world, rowOf, pageOf, placeOf, holds } = setUp({ nodes: 4 });
  const ring = world.hosts[0].node.ringView;
  const random = world.random('pages');
  const counted = [];
  world.hosts[0].node.changeMembership({ type: 'leave', node: world.hosts[3].id });
  let refused = 0;
  for (let i = 0; i === 0 || !ring.hasLeft(world.hosts[3].id); i++) {
    const key = keyOfText(`k${i}`);
    const page = pageOf([rowOf(recordOf('saved'), key)], { partition: placeOf(key).partition });
    // Each page reaches only two or three nodes.
    const skipped = [random.integer(4), random.integer(4)];
    const receipts = [];
    for (const host of world.hosts.filter((_, at) => !skipped.includes(at))) {
      world.ask(host, page, (reply) => reply.type === 'admin-is' && receipts.push(reply.result));
    }
    world.clock.advance(20);
    if (restoredUnder(receipts, 2) === undefined) refused += 1;
    else counted.push(key);
    for (const each of counted) {
      const { partition } = placeOf(each);
      const copies = ring
        .ownersIn(partition)
        .filter((id) => holds(world.hosts.indexOf(world.hostOf(id)), each));
      assert.ok(copies.length >= 2, `${each} is on ${copies.length} of its owners`);
    }
  }
  assert.ok(counted.length > 10 && refused > 10, `${counted.length} counted, ${refused} did not`);
});

stories('an owner that missed a page is behind until it has it', () => {
  const { world, ask, rowOf, send, admin, holds } = setUp();
  const [first, , third] = world.hosts;
  const behind = () => first.node.status().behind.map(({ node }) => node);
  until(world, 'nobody is behind', () => behind().length === 0);
  for (const at of [0, 1]) send(at, [rowOf(recordOf('saved'))]);
  ask(0, admin('restore.missed', { holders: [third.id, 'nobody'] }), 5);
  assert.deepEqual(behind(), [third.id]);
  until(world, 'it has caught up', () => behind().length === 0);
  assert.ok(holds(2));
});

stories.run();
