/** Nodes whose reads miss the page cache (RULES A22). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { Recorder } from '../../src/inspector/recorder/recorder.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { suite } from '../suite.ts';
import { codeOf, until } from './cluster.ts';
import { KEY, lastOf, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('cold reads');

const collections = { ...DEFAULT_CONFIG.collections, inlineBytesMax: 200 };
const MEMBERS = Array.from({ length: 400 }, (_, at) => `m${at}`);

/** After `write`, all nodes restart, so that none has anything in memory. */
const coldAfter = (write, options = {}) => {
  const made = typed({ config: { collections }, ...options });
  const { world } = made;
  write(made);
  world.clock.advance(3000);
  for (const host of world.hosts) world.crash(host);
  for (const host of world.hosts) world.start(host);
  world.clock.advance(15_000);
  for (const { disk } of world.hosts) disk.faults.readMs = [1, 20];
  return { ...made, coldGets: () => world.hosts.flatMap(({ disk }) => disk.coldGets) };
};

stories('a get, a put and an INCR wait for no page', () => {
  const other = { key: keyOfText('other') };
  const { get, put, run, second, coldGets } = coldAfter((made) => {
    made.put(0, 'stored', { key: keyOfText('read') }, 100);
    made.put(0, 'old', other, 100);
    made.run(0, 'incr');
  });
  assert.deepEqual(get(0, 3, 'read', 200).texts, ['stored']);
  assert.equal(codeOf(put(1, 'new', { ...other, w: 3, dw: 3 }, 200)), 'applied');
  assert.equal(run(second, 'incr'), 2);
  assert.deepEqual(coldGets(), []);
});

stories('nor does a put that another node forwards', () => {
  const { world, put, coldGets } = coldAfter((made) => made.put(0, 'old', {}, 100), { nodes: 4 });
  const owners = world.hosts[0].node.ringView.ownersOf(KEY);
  const other = world.hosts.findIndex(({ id }) => !owners.includes(id));
  assert.equal(codeOf(put(other, 'new', {}, 200)), 'applied');
  assert.deepEqual(coldGets(), []);
});

stories('nor does a strong key', () => {
  const strong = [{ prefix: KEY, home: 'default' }];
  const { run, second, coldGets } = coldAfter((made) => made.run(0, 'incr'), { strong });
  assert.equal(run(second, 'incr'), 2);
  assert.deepEqual(coldGets(), []);
});

for (const [line, result] of [
  ['sismember m77', 1],
  ['srem m77; scard', 399],
  ['smembers', MEMBERS.toSorted()],
]) {
  stories(`nor does ${line} for the segments of a large set`, () => {
    const { run, second, coldGets } = coldAfter((made) => made.run(0, `sadd ${MEMBERS.join(' ')}`));
    assert.deepEqual(run(second, line), result);
    assert.deepEqual(coldGets(), []);
  });
}

stories('nor does a get of all of it', () => {
  const { ask, coldGets } = coldAfter((made) => made.run(0, `sadd ${MEMBERS.join(' ')}`));
  const get = { type: 'get', key: KEY, typed: true, strict: false, timeoutMs: 3000 };
  assert.equal(ask(0, get, 500).content.members.length, 400);
  assert.deepEqual(coldGets(), []);
});

stories('requests of one key keep their order, and other keys go on', () => {
  const { world, first, run } = coldAfter((made) => made.run(0, 'rpush 0'));
  const { faults } = world.hosts[first].disk;
  faults.readMs = [800, 800];
  const earlier = send(world, first, requestOf('rpush 1'));
  world.clock.advance(10);
  faults.readMs = undefined;
  const later = send(world, first, requestOf('rpush 2'));
  assert.equal(run(first, 'incr', { key: keyOfText('other') }, 300), 1);
  until(world, 'both answers', () => earlier.reply !== undefined && later.reply !== undefined);
  assert.deepEqual([lastOf(earlier.reply), lastOf(later.reply)], [2, 3]);
});

stories('a write whose time passes while it waits is not applied', () => {
  const { world, first, run } = coldAfter((made) => made.run(0, 'incr'));
  world.hosts[first].disk.faults.readMs = [900, 900];
  assert.equal(run(first, 'incr', { timeoutMs: 500 }, 2000), 'TIMEOUT');
  assert.equal(run(first, 'get', {}, 2000), '1');
});

stories('a node that stops answers those that wait', () => {
  const { world, first } = coldAfter((made) => made.run(0, 'incr'));
  const host = world.hosts[first];
  host.disk.faults.readMs = [900, 900];
  const sent = send(world, first, requestOf('incr'));
  world.clock.advance(10);
  host.node.stop(() => undefined);
  world.clock.advance(10);
  assert.equal(lastOf(sent.reply), 'GOING_AWAY');
});

stories('only so many wait, however slow the disk is', () => {
  const { world, first } = coldAfter(() => undefined);
  const { disk, node } = world.hosts[first];
  disk.faults.readMs = [900, 900];
  const request = { type: 'replica-get', timeoutMs: 3000 };
  let answers = 0;
  for (let at = 0; at < 5000; at++)
    node.handler.handle({ ...request, key: keyOfText(`k${at}`) }, () => answers++);
  assert.ok(answers > 900 && answers < 1000, `${answers} did not wait`);
  world.clock.advance(1000);
  assert.equal(answers, 5000);
});

stories('the sweep of strong keys reads only those shards that have changed or are due', () => {
  const reap = { ...DEFAULT_CONFIG.reap, scanIntervalMs: 1000 };
  const { world, run, first } = typed({
    strong: [{ prefix: KEY, home: 'default' }],
    config: { reap },
  });
  const host = world.hosts[first];
  const readsAfterRestart = (ms) => {
    world.crash(host);
    world.start(host);
    host.disk.faults.readMs = [1, 1];
    host.disk.coldGets.length = 0;
    world.clock.advance(ms);
    return host.disk.coldGets.filter(({ table, name }) => table === 'strong' && name.endsWith(KEY))
      .length;
  };
  run(first, 'incr');
  world.clock.advance(5000);
  assert.equal(readsAfterRestart(5000), 0);
  assert.equal(readsAfterRestart(5000), 0);
  run(first, 'pexpire 12000', {}, 50);
  assert.ok(readsAfterRestart(6000) > 0, 'it was written');
  assert.equal(readsAfterRestart(2000), 0);
  until(world, 'its deletion', () => host.node.recordOf(KEY).siblings[0].value === 'tombstone');
});

stories('a recorded request is still recorded after its wait, on every node', () => {
  const recorders = new Map();
  const watch = (self, nowMs) => {
    const clock = { monotonicMs: nowMs, wallMs: nowMs };
    return recorders.set(self, new Recorder({ self, clock })).get(self);
  };
  const { world, first, second } = coldAfter((made) => made.run(0, 'incr'), { watch });
  const [asked, owner] = [second, first].map((at) => recorders.get(world.hosts[at].id));
  const { handler } = world.hosts[second].node;
  asked.sampling('wanted', () => handler.handle(requestOf('incr'), () => undefined));
  world.clock.advance(500);
  for (const recorder of [asked, owner])
    assert.ok(recorder.backlog().some(({ type, cause }) => type === 'born' && cause === 'wanted'));
});

stories.run();
