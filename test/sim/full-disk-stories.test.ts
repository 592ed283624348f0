/** Another program takes all free space, so that commits do not fit (RULES A14). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import { cluster, clusterOf, codeOf, until } from './cluster.ts';

const stories = suite('a disk that another program fills');

const KEYS = Array.from({ length: 30 }, (_, i) => keyOfText(`k${i}`));

const fill = ({ disk }) => (disk.faults.freeBytes = 0);
const free = ({ disk }) => (disk.faults.freeBytes = 2 ** 40);

/** Fills the disk of `host` while a write is in its buffer, and returns once that commit waits. */
const blockCommit = ({ world, put }, host, options = {}) => {
  const write = { key: keyOfText('buffered'), dw: 0, ...options };
  assert.equal(codeOf(put(world.hosts.indexOf(host), 'v', write, 20)), 'applied');
  fill(host);
  until(world, 'the commit waits', () => host.disk.waitsForSpace);
};

stories('quiet nodes measure their disks again before they buffer a write', () => {
  const { world, put, get } = cluster();
  put(0, 'old');
  world.hosts.forEach(fill);
  world.clock.advance(100);
  assert.equal(codeOf(put(0, 'new')), 'INSUFFICIENT_STORAGE');
  assert.deepEqual(get(1).texts, ['old']);
  assert.ok(world.hosts.every(({ node }) => node.status().buffered === 0));
});

stories('while a commit waits, its node serves reads and buffers nothing', () => {
  const c = cluster();
  const { world, put, get } = c;
  const [full, , down] = world.hosts;
  blockCommit(c, full);
  const { buffered } = full.node.status();
  for (const [i, key] of KEYS.entries()) {
    assert.deepEqual(put(i % 3, 'v', { key }, 1000).acks.toSorted(), ['n2', 'n3']);
    // This would repair the replica of the full node.
    assert.deepEqual(get(0, 3, key, 1000).texts, ['v']);
  }
  world.crash(down);
  assert.equal(codeOf(put(0, 'v')), 'QUORUM_NOT_MET');
  assert.deepEqual(get(0, 2, 'buffered').texts, ['v']);
  assert.equal(full.node.status().buffered, buffered);
  assert.match(full.node.status().notes.join(), /n1 cannot save its latest changes/);
  assert.doesNotMatch(full.node.status().notes.join(), /stops by itself/);

  world.start(down);
  free(full);
  until(world, 'it has caught up', () => KEYS.every((key) => full.node.recordOf(key)));
  assert.equal(codeOf(put(0, 'v', { key: KEYS[0], w: 3, dw: 3 })), 'applied');
  assert.equal(full.lives, 1);
});

stories('a waiting commit refuses writes, even if replica.freeBytesMin is 0', () => {
  const c = cluster(1, 1, { replica: { ...DEFAULT_CONFIG.replica, freeBytesMin: 0 } });
  const [host] = c.world.hosts;
  blockCommit(c, host);
  // The disk now reports space, but the commit has not been retried yet.
  host.disk.faults.isPoolBusy = true;
  free(host);
  assert.equal(codeOf(c.put(0, 'v', {}, 200)), 'INSUFFICIENT_STORAGE');
});

stories('a write whose commit waits is acknowledged only once it is durable', () => {
  const { world, putOf, get } = cluster(1);
  const [host] = world.hosts;
  host.disk.faults.commitMs = [50, 50];
  let reply;
  world.ask(host, putOf(0, 'v', { dw: 1 }), (answer) => (reply = answer));
  world.clock.advance(20);
  fill(host);
  world.clock.advance(2000);
  assert.deepEqual([reply, host.disk.waitsForSpace], [undefined, true]);
  free(host);
  until(world, 'the reply', () => reply !== undefined);
  assert.equal(codeOf(reply), 'applied');
  world.crash(host, 'power-loss');
  world.start(host);
  world.clock.advance(3000);
  assert.deepEqual(get(0, 1).texts, ['v']);
});

stories('replies do not queue behind a commit that waits', () => {
  const c = cluster();
  const { world } = c;
  const [full, peer] = world.hosts;
  blockCommit(c, full);
  const replies = [];
  world.observe(({ type, frame }) => {
    if (type === 'frame') replies.push(...decodePeerFrame(frame).filter((it) => it.request > 1e6));
  });
  const ask = (request) => {
    peer.node.sendTo(full.id, { type: 'sync', request, key: keyOfText('buffered') });
    peer.node.sendTo(full.id, { type: 'roots.ask', request });
    world.clock.advance(1000);
  };
  ask(1e6 + 1);
  free(full);
  world.clock.advance(1000);
  ask(1e6 + 2);
  assert.deepEqual(
    replies.filter(({ type }) => ['written', 'roots'].includes(type)).map(({ request }) => request),
    [1e6 + 2, 1e6 + 2],
  );
});

stories('hinted handoff pauses while a commit waits, and then resumes', () => {
  const c = cluster();
  const { world, put } = c;
  const [full, , down] = world.hosts;
  world.crash(down);
  world.clock.advance(5000);
  for (const key of KEYS) put(0, 'v', { key }, 500);
  blockCommit(c, full);
  const { buffered } = full.node.status();
  world.start(down);
  world.clock.advance(30_000);
  assert.equal(full.node.status().buffered, buffered);
  assert.deepEqual(full.node.hintTargetsOf(KEYS[0]), [down.id]);
  free(full);
  until(world, 'the hints drain', () => full.node.hintGauges().length === 0);
});

stories('a former owner transfers nothing while a commit waits, and then resumes', () => {
  const c = cluster();
  const { world, put } = c;
  const [full, ...others] = world.hosts;
  for (const key of KEYS) put(0, 'v', { key, w: 3, dw: 3 }, 100);
  const surplus = () =>
    KEYS.filter(
      (key) => full.node.recordOf(key) && !full.node.ringView.ownersOf(key).includes(full.id),
    ).length;
  full.node.changeMembership({ type: 'set-n', n: 2 });
  until(world, 'it holds records of other owners', () => surplus() > 0, 60_000, 0.1);
  // This keeps the transfer from ending before the disk is full.
  const mend = world.cutOff(others);
  const key = KEYS.find((each) => full.node.ringView.ownersOf(each).includes(full.id));
  blockCommit(c, full, { key, w: 1 });
  const before = surplus();
  mend();
  world.clock.advance(30_000);
  assert.ok(before > 0);
  assert.equal(surplus(), before);
  free(full);
  until(world, 'the transfer ends', () => surplus() === 0);
});

stories('a node whose commit waits stops within its drain timeout', () => {
  const c = cluster();
  const { world } = c;
  const [full] = world.hosts;
  blockCommit(c, full);
  let isStopped = false;
  world.stop(full, () => (isStopped = true));
  until(world, 'it has stopped', () => isStopped, DEFAULT_CONFIG.drainTimeoutMs + 500);
  assert.match(world.transcript.join('\n'), /n1 error node\.stop\.unsaved .*ENOSPC/);
  world.start(full);
  until(world, 'its start fails', () => full.node === undefined);
  free(full);
  world.start(full);
  until(world, 'it has caught up', () => full.node.recordOf(keyOfText('buffered')));
});

stories('strong keys stay readable after a write has met two full disks', () => {
  const key = keyOfText('k');
  const c = clusterOf({ seed: 1, nodes: 3, strong: [{ prefix: key, home: 'default' }] });
  const { world, put, get } = c;
  assert.equal(codeOf(put(0, 'old')), 'applied');
  // Another acceptor must now propose, with a new ballot.
  const [first, second] = world.hosts[0].node.ringView.ownersOf(key).map((id) => world.hostOf(id));
  [first, second].forEach(fill);
  world.clock.advance(200);
  assert.equal(put(0, 'new').details.diskFull, true);
  for (const at of [0, 1, 2]) assert.deepEqual(get(at).texts, ['old']);
});

const STRONG = [{ prefix: keyOfText('k'), home: 'default' }];

stories('a node votes again after its disk was full during a change of acceptors', () => {
  const { world, put, get } = clusterOf({ seed: 1, nodes: 4, founders: 3, strong: STRONG });
  const [full, leaver, down, joiner] = world.hosts;
  for (const key of KEYS) assert.equal(codeOf(put(0, 'v', { key }, 200)), 'applied');
  fill(full);
  down.node.changeMembership({ type: 'join', node: joiner.id, zone: '', weight: 1 });
  world.clock.advance(30_000);
  assert.ok(full.disk.waitsForSpace);
  free(full);
  world.clock.advance(30_000);
  down.node.changeMembership({ type: 'leave', node: leaver.id });
  world.clock.advance(60_000);
  assert.equal(full.node.status().votes.missing, 0);
  world.crash(down);
  world.clock.advance(5000);
  for (const key of KEYS) assert.deepEqual(get(0, 2, key, 500).texts, ['v']);
  assert.equal(full.lives, 1);
});

stories('a prefix becomes strong although a disk fills before the first epochs are saved', () => {
  const { world, ask, put } = cluster();
  const [first] = world.hosts;
  const stateOf = () => first.node.stateOf('firstEpochs').value;
  const add = { type: 'admin', command: 'strong.add', args: { prefix: Buffer.from('k') } };
  world.ask(first, { ...add, timeoutMs: 5000 }, () => undefined);
  until(world, 'the epochs are proposed', () => stateOf() === 'accepting', 60_000, 0.05);
  // The proposer's own vote is saved, and a write then waits for space while the other votes arrive.
  for (const { name } of world.hosts.slice(1)) world.network.clog(name, first.name);
  world.clock.advance(20);
  blockCommit({ world, put: (...all) => put(...all.with(2, { ...all[2], w: 1 })) }, first);
  for (const { name } of world.hosts.slice(1)) world.network.unclog(name, first.name);
  until(world, 'the epochs are agreed', () => stateOf() === 'persisting');
  free(first);
  until(world, 'the proposer has finished', () => stateOf() === 'idle');
  world.clock.advance(5000);
  assert.equal(codeOf(put(0, 'v')), 'applied');
  assert.ok(ask(1, { type: 'get', key: keyOfText('k'), timeoutMs: 3000 }).version > 0);
});

stories.run();
