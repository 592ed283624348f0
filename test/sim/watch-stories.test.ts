/** Watches at simulated nodes (RULES W): what they tell, and when they end. */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { withKnobs } from '../../src/core/base/knobs.ts';
import { rowKey } from '../../src/core/base/row-keys.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import { REAPING, clusterOf, codeOf, until } from './cluster.ts';
import { SHORT_TURNS, metered } from './metered.ts';
import { requestOf } from './typed-cluster.ts';

const stories = suite('watching');

const TERMS = { strict: false, degraded: true, timeoutMs: 3000 };
const ROOM = keyOfText('room');
const keyOf = (name) => (Array.isArray(name) ? rowKey(ROOM, name[0]) : keyOfText(name));
const limits = (watches) => ({ watches: { ...DEFAULT_CONFIG.watches, ...watches } });

/** A key is `'k'`, and a row of the room is `['a']`. */
const setUp = (options = {}) => {
  const made = clusterOf({ seed: 1, nodes: 3, ...options });
  const { world, ask, put, putOf } = made;
  const contexts = new Map();
  /** Replaces what this function wrote last; null deletes. */
  const write = (at, name, text, change = {}) => {
    const key = keyOf(name);
    const value = text === null ? { value: 'tombstone' } : {};
    const reply = put(
      at,
      text,
      { key, contexts: contexts.get(key) ?? [], ...value, ...change },
      50,
    );
    assert.equal(codeOf(reply), 'applied');
    contexts.set(key, [reply.context]);
  };
  /** `seen` has a line for each row, and marks. A `slow` watcher asks only when told to. */
  const open = (at, request, slow = false) => {
    const watcher = { seen: [], take: () => watcher.seen.splice(0) };
    const hear = (reply) => {
      if (reply.type === 'failed') return watcher.seen.push(reply.code);
      watcher.watch ??= reply.watch;
      watcher.last = reply;
      for (const { sort, values } of reply.rows) {
        const texts = values.map((value) => new TextDecoder().decode(value)).sort();
        watcher.seen.push(`${sort && `${sort}=`}${texts.join('+') || '-'}`);
      }
      if (reply.caughtUp && request.type === 'watch-group') watcher.seen.push('caught up');
      if (!slow) world.clock.schedule(watcher.more, 0.5);
    };
    watcher.more = () => watcher.watch.next(hear);
    world.ask(world.hosts[at], { ...TERMS, ...request }, hear);
    world.clock.advance(300);
    return watcher;
  };
  const watch = (at, name, slow, terms) =>
    open(at, { type: 'watch', key: keyOf(name), ...terms }, slow);
  const watchRoom = (at, slow, bounds) => {
    const range = { from: '', reverse: false, ...bounds };
    return open(at, { type: 'watch-group', group: ROOM, range }, slow);
  };
  const indexOf = (id) => world.hosts.findIndex((host) => host.id === id);
  const ownersOf = (name) => world.hosts[0].node.ringView.ownersOf(keyOf(name)).map(indexOf);
  const strangerTo = (name) => world.hosts.findIndex((_, at) => !ownersOf(name).includes(at));
  const cut = (a, b) => {
    world.network.cut(world.hosts[a].name, world.hosts[b].name);
    world.network.cut(world.hosts[b].name, world.hosts[a].name);
  };
  const report = (at) => world.hosts[at].node.status().watches;
  const pass = (ms) => world.clock.advance(ms);
  return { world, ask, putOf, write, watch, watchRoom, ownersOf, strangerTo, cut, report, pass };
};

stories('tells the present state, each newer one, and a delete, at an owner or elsewhere', () => {
  const { write, watch, ownersOf, strangerTo } = setUp({ nodes: 4 });
  const watchers = [watch(ownersOf('k')[0], 'k'), watch(strangerTo('k'), 'k')];
  assert.equal(watchers[0].last.rows[0].state, 'never-seen');
  write(0, 'k', 'one');
  write(1, 'other', 'x');
  write(2, 'k', 'two');
  write(3, 'k', 'beside', { contexts: [] });
  write(0, 'k', null);
  for (const { seen } of watchers) assert.deepEqual(seen, ['-', 'one', 'two', 'beside+two', 'two']);
});

stories('a slow watcher gets only the last state', () => {
  const { write, watch, pass } = setUp();
  const watcher = watch(0, 'k', true);
  for (const text of ['1', '2', '3']) write(1, 'k', text);
  watcher.more();
  pass(100);
  watcher.more();
  pass(2000);
  assert.deepEqual(watcher.seen, ['-', '3']);
});

stories('begins with what a quorum knows, and the older hint that follows is not shown', () => {
  const { world, write, watch, cut, pass } = setUp({
    nodes: 3,
    config: { hintScanIntervalMs: 9000 },
  });
  write(0, 'k', 'old', { w: 3 });
  cut(0, 2);
  pass(3000);
  write(0, 'k', 'new');
  assert.equal(world.hosts[2].node.recordOf(keyOf('k')).seen.count, 0, 'n3 is behind');
  const watcher = watch(2, 'k');
  world.network.heal();
  pass(15_000);
  assert.deepEqual(watcher.seen, ['new']);
});

stories('hears from another owner of a write that does not reach its anchor', () => {
  const { write, watch, cut, pass } = setUp({ config: { exchangeIntervalMs: 3_600_000 } });
  const watcher = watch(2, 'k');
  cut(0, 2);
  pass(3000);
  write(0, 'k', 'one');
  pass(600);
  assert.deepEqual(watcher.seen, ['-', 'one']);
});

/** Writes `count` watched keys behind a broken link, and returns a count of the watchers that know. */
const lagBehind = (count) => {
  const { world, watch, cut, pass, putOf } = setUp({ config: { exchangeIntervalMs: 3_600_000 } });
  const names = Array.from({ length: count }, (_, at) => `k${at}`);
  const watchers = names.map((name) => watch(2, name));
  cut(0, 2);
  pass(3000);
  for (const name of names)
    world.ask(world.hosts[0], putOf(0, 'one', { key: keyOf(name) }), () => undefined);
  return (afterMs) => {
    pass(afterMs);
    return watchers.filter(({ seen }) => seen.at(-1) === 'one').length;
  };
};

stories('repairs the keys that its anchor lacks 16 at a time, until none is left', () => {
  const freshAfter = lagBehind(100);
  assert.deepEqual([freshAfter(500), freshAfter(1200)], [16, 100]);
});

stories('leaves the lagging keys beyond its backlog to hints and anti-entropy', () =>
  withKnobs({ 'watch.repairs': 1, 'watch.repairBacklog': 3 }, () =>
    assert.equal(lagBehind(10)(3000), 4),
  ),
);

stories('ends when its node is cut off, goes on degraded, and ends again after the cut', () => {
  const { world, write, watchRoom, cut, pass } = setUp();
  const [left, before] = [watchRoom(0), watchRoom(2)];
  cut(0, 2);
  cut(1, 2);
  pass(3000);
  assert.deepEqual(before.seen, ['caught up', 'WATCH_LOST']);
  const right = watchRoom(2);
  write(0, ['a'], 'milk');
  write(2, ['b'], 'eggs', { w: 1 });
  assert.deepEqual([left.last.degraded, right.last.degraded], [false, true]);
  world.network.heal();
  pass(15_000);
  assert.deepEqual(left.seen, ['caught up', 'a=milk', 'b=eggs']);
  assert.deepEqual(right.seen, ['caught up', 'b=eggs', 'WATCH_LOST']);
  const after = watchRoom(2);
  assert.deepEqual([after.seen, after.last.degraded], [['a=milk', 'b=eggs', 'caught up'], false]);
});

stories('says that its node is cut off even if R is 1', () => {
  const { watch, cut, pass } = setUp({ config: { defaultR: 1 } });
  const before = watch(2, 'k');
  cut(0, 2);
  cut(1, 2);
  pass(3000);
  assert.deepEqual(before.seen, ['-', 'WATCH_LOST']);
  assert.equal(watch(2, 'k').last.degraded, true);
});

stories('sees the writes of another site, also those from while it was cut off', () => {
  const sites = ['eu', 'eu', 'eu', 'us', 'us', 'us'];
  const config = { siteExchangeIntervalMs: 1000 };
  const { world, write, watchRoom, cut, pass } = setUp({ nodes: 6, sites, config });
  until(world, 'the founding', () => world.hosts.every(({ node }) => !node.incomplete().length));
  const room = watchRoom(4);
  write(0, ['a'], 'relayed');
  for (const eu of [0, 1, 2]) for (const us of [3, 4, 5]) cut(eu, us);
  pass(3000);
  write(0, ['b'], 'streamed');
  assert.deepEqual(room.take(), ['caught up', 'a=relayed']);
  world.network.heal();
  until(world, 'the row arrives', () => room.seen.length > 0);
  assert.deepEqual(room.seen, ['b=streamed']);
});

stories('outlasts the death of an owner that is not its anchor, and ends with its anchor', () => {
  const { world, write, watch, ownersOf, strangerTo, report, pass } = setUp({ nodes: 5 });
  const at = strangerTo('k');
  const [anchor, other] = ownersOf('k');
  const watcher = watch(at, 'k');
  world.crash(world.hosts[other]);
  write(at, 'k', 'one');
  world.crash(world.hosts[anchor], 'power-loss');
  pass(4000);
  assert.deepEqual(watcher.seen, ['-', 'one', 'WATCH_LOST']);
  assert.deepEqual(report(at), { open: 0, topics: 0, sent: 2, lost: 1 });
  assert.deepEqual(watch(at, 'k').seen, ['one']);
});

stories('ends if a notification is lost, even the last one', () => {
  const { world, write, watch, strangerTo, ownersOf, pass } = setUp({ nodes: 4 });
  const [at, anchor] = [strangerTo('k'), ownersOf('k')[0]];
  const watcher = watch(at, 'k');
  world.network.cut(world.hosts[anchor].name, world.hosts[at].name);
  write(anchor, 'k', 'one');
  world.network.heal();
  pass(1500);
  assert.deepEqual(watcher.seen, ['-', 'WATCH_LOST']);
});

stories('ends when its anchor gives the partition away, and leaves nothing subscribed', () => {
  const { world, watch, ownersOf, strangerTo, report, pass } = setUp({ nodes: 5 });
  const [at, anchor] = [strangerTo('k'), ownersOf('k')[0]];
  const watcher = watch(at, 'k');
  world.hosts[at].node.changeMembership({ type: 'leave', node: world.hosts[anchor].id });
  until(world, 'the watch ends', () => watcher.seen.length > 1);
  assert.deepEqual(watcher.seen, ['-', 'WATCH_LOST']);
  pass(2000);
  for (const each of world.hosts.keys()) assert.equal(report(each).topics, 0);
});

stories('goes on at a node that is leaving and owns nothing any more, until it has left', () => {
  const { world, watch, strangerTo } = setUp({ nodes: 5 });
  const host = world.hosts[strangerTo('k')];
  const watcher = watch(strangerTo('k'), 'k');
  host.node.changeMembership({ type: 'leave', node: host.id });
  until(world, 'the watch ends', () => watcher.seen.length > 1);
  assert.deepEqual(watcher.seen, ['-', 'GOING_AWAY']);
});

stories('keeps the link to its anchor from going idle', () => {
  const config = { neighbours: 2, linkIdleMs: 3000 };
  const { world, write, watch, ownersOf, pass } = setUp({ nodes: 8, config });
  const watchers = world.hosts.map((_, at) => watch(at, 'k'));
  pass(12_000);
  write(ownersOf('k')[0], 'k', 'one');
  for (const { seen } of watchers) assert.deepEqual(seen, ['-', 'one']);
});

stories('moves away from an anchor whose disk is full', () => {
  const { world, write, watch, pass } = setUp();
  const first = watch(0, 'k');
  world.hosts[0].disk.fillUp(30 * 2 ** 20);
  write(0, 'other', 'makes it look at its disk');
  pass(2500);
  assert.deepEqual(first.seen, ['-', 'WATCH_LOST']);
  const second = watch(0, 'k');
  write(1, 'k', 'one');
  pass(5000);
  assert.deepEqual(second.seen, ['-', 'one']);
});

stories('tells an expiry when it is due, and nothing when the record is reaped', () => {
  const { world, write, watch, watchRoom, pass } = setUp({ config: REAPING });
  const [key, room] = [watch(0, ['a']), watchRoom(1)];
  write(2, ['a'], 'here', { expiresAt: world.hosts[2].clock.wallMs() + 1000 });
  pass(900);
  assert.deepEqual(
    [key.take(), room.take()],
    [
      ['a=-', 'a=here'],
      ['caught up', 'a=here'],
    ],
  );
  pass(100);
  assert.deepEqual([key.take(), room.take()], [['a=-'], ['a=-']]);
  until(world, 'it is reaped', () => world.hosts.every(({ node }) => !node.recordOf(keyOf(['a']))));
  pass(1000);
  assert.deepEqual([key.seen, room.seen], [[], []]);
});

stories('learns from the sweep of expiries for which it had no room', () => {
  const config = { reap: REAPING.reap, ...limits({ changedRowsMax: 2 }) };
  const { world, write, watchRoom, pass } = setUp({ config });
  const room = watchRoom(0);
  const nowMs = world.hosts[0].clock.wallMs();
  for (const [at, sort] of ['a', 'b', 'c'].entries()) {
    write(1, [sort], 'here', { expiresAt: nowMs + 2000 * (at + 1) });
  }
  room.take();
  pass(9000);
  assert.deepEqual([...new Set(room.seen)], ['a=-', 'b=-', 'c=-']);
});

stories('hears of every typed row that expires, although its clock is behind the anchor', () => {
  const config = { reap: REAPING.reap, ...limits({ changedRowsMax: 2 }) };
  const { world, ask, watchRoom, strangerTo, pass } = setUp({ nodes: 4, config });
  const at = strangerTo(['a']);
  world.hosts[at].clock.skewMs = -1500;
  const room = watchRoom(at);
  for (const [sort, ttlMs] of Object.entries({ a: 60_000, b: 60_000, c: 2000, d: 4000 })) {
    ask(at, requestOf(`incr; pexpire ${ttlMs}`, { key: keyOf([sort]) }), 100);
  }
  room.take();
  pass(9000);
  assert.deepEqual([...new Set(room.seen.filter((it) => !it.endsWith('=1')))], ['c=-', 'd=-']);
});

stories('ends rather than show an expired value again when the clock is put back', () => {
  const { world, write, watch, pass } = setUp({ nodes: 1 });
  const watcher = watch(0, 'k');
  write(0, 'k', 'here', { expiresAt: world.hosts[0].clock.wallMs() + 60_000 });
  world.hosts[0].clock.skewMs = 120_000;
  pass(1100);
  assert.deepEqual(watcher.take(), ['-', 'here', '-']);
  world.hosts[0].clock.skewMs = 0;
  pass(1100);
  assert.deepEqual(watcher.seen, ['WATCH_LOST']);
});

stories('and when a value that fast clocks have dropped gets its bytes back', () => {
  const { world, write, watch, pass } = setUp({ config: REAPING });
  const [, , away] = world.hosts;
  write(0, 'k', 'here', { expiresAt: away.clock.wallMs() + 200_000, dw: 3, w: 3 });
  world.crash(away);
  for (const skewMs of [300_000, 0]) {
    for (const host of world.hosts.slice(0, 2)) host.clock.skewMs = skewMs;
    pass(8000);
  }
  const watcher = watch(0, 'k');
  world.start(away);
  pass(3000);
  write(2, 'k', 'beside', { contexts: [] });
  pass(1000);
  assert.deepEqual(watcher.seen, ['-', 'WATCH_LOST']);
});

stories('a group: the rows within the bounds, a mark, then changes and deletes', () => {
  const { write, watchRoom, strangerTo } = setUp({ nodes: 4 });
  for (const sort of ['a', 'd', 'b', 'c', 'z']) write(0, [sort], sort);
  write(0, ['c'], null);
  const room = watchRoom(strangerTo(['a']), false, { from: 'b', to: 'z' });
  assert.deepEqual(room.take(), ['b=b', 'd=d', 'caught up']);
  for (const name of [['a'], ['z'], 'room', ['c']]) write(1, name, 'new');
  write(2, ['b'], null);
  assert.deepEqual(room.seen, ['c=new', 'b=-']);
});

stories('rows that change while a large group is listed are not missed', () => {
  const { write, watchRoom, pass } = setUp({ nodes: 1, config: limits({ changedRowsMax: 4 }) });
  const sorts = Array.from({ length: 600 }, (_, at) => String(1000 + at));
  for (const sort of sorts) write(0, [sort], 'old', { dw: 0 });
  const room = watchRoom(0, true);
  const next = () => (room.more(), pass(10), room.take());
  assert.equal(room.take().length, 256);
  write(0, ['1000'], 'new');
  write(0, ['1599'], 'new');
  assert.equal(next().length, 256, 'one change waits for the end of the listing');
  for (const sort of ['1001', '1002']) write(0, [sort], null);
  assert.deepEqual(next(), ['1000=new', '1001=-', '1002=-'], 'three are half of the limit');
  assert.deepEqual(next().slice(-2), ['1599=new', 'caught up']);
  assert.deepEqual(next(), []);
});

stories("a group's watcher that is too far behind is dropped at once", () => {
  const { write, watchRoom, report } = setUp({ config: limits({ changedRowsMax: 3 }) });
  const room = watchRoom(0, true);
  for (const sort of ['a', 'b', 'c', 'a', 'b', 'c']) write(1, [sort], 'x');
  assert.equal(report(0).open, 1);
  write(1, ['d'], 'x');
  assert.equal(report(0).open, 0);
  room.more();
  assert.deepEqual(room.seen, ['caught up', 'WATCH_LOST']);
});

stories('many watchers of a key at a node share its subscription and its reads', () => {
  const { world, write, watch, strangerTo } = setUp({ nodes: 4 });
  const watchers = Array.from({ length: 20 }, () => watch(strangerTo('k'), 'k'));
  const told = [];
  world.observe((event) => {
    if (event.type !== 'frame') return;
    for (const { tell } of decodePeerFrame(event.frame)) {
      if (tell !== undefined && tell.type !== 'renew') told.push(tell.type);
    }
  });
  write(0, 'k', 'one');
  for (const { seen } of watchers) assert.deepEqual(seen, ['-', 'one']);
  assert.deepEqual(told.sort(), ['answer', 'changed', 'changed', 'changed']);
});

stories('is refused beyond the limit of the node, with a bad R, and without a quorum', () => {
  const { world, watch, pass } = setUp({ config: limits({ perNodeMax: 1 }) });
  const first = watch(0, 'k');
  assert.deepEqual(watch(0, 'other').seen, ['TOO_MANY_WATCHES']);
  first.watch.cancel();
  assert.deepEqual(watch(0, 'k', false, { r: 4 }).seen, ['BAD_QUORUM']);
  for (const host of world.hosts.slice(1)) world.crash(host);
  pass(2000);
  assert.deepEqual(watch(0, 'k', false, { degraded: false }).seen, ['QUORUM_NOT_MET']);
  assert.equal(watch(0, 'k').last.degraded, true);
});

stories('XState runs a watcher as the compiled chart does', () => {
  const { write, watchRoom } = setUp({ actorHost: 'stock' });
  const room = watchRoom(0);
  write(1, ['a'], 'one');
  assert.deepEqual(room.seen, ['caught up', 'a=one']);
});

stories(
  'many watchers of a large set share its decoding, and are served over several turns',
  () => {
    const { world, ask, ownersOf, strangerTo, pass } = setUp({ nodes: 4, ...SHORT_TURNS });
    const members = Array.from({ length: 10_000 }, (_, at) => at);
    pass(5000);
    ask(0, requestOf(`sadd ${members.join(' ')}`), 500);
    for (const at of [ownersOf('k')[0], strangerTo('k')]) {
      const contents = [];
      const hear = ({ rows }) => contents.push(rows[0].content);
      for (let count = 0; count < 20; count++) {
        const request = { type: 'watch', key: keyOf('k'), ...TERMS };
        world.ask(world.hosts[at], request, ({ watch }) => watch.next(hear));
      }
      pass(300);
      const check = metered(world.hosts[at]);
      ask(0, requestOf(`srem ${members.pop()}`), 500);
      check(members.length * 100);
      assert.deepEqual(
        contents.map((it) => it.members.length),
        Array(20).fill(members.length),
      );
      assert.equal(new Set(contents).size, 1, 'one decoding for all');
    }
  },
);

stories.run();
