/** Pub/sub at simulated nodes (RULES P): who gets a message, what it costs, and who waits for whom. */
import * as assert from 'node:assert/strict';
import { whole } from '../../src/core/base/slices.ts';
import { byteString, bytesOfString } from '../../src/core/base/ids.ts';
import { Recorder } from '../../src/inspector/recorder/recorder.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import { clusterOf, codeOf, until } from './cluster.ts';

const stories = suite('pub/sub');
const MiB = 1024 * 1024;
const TWO_SITES = { nodes: 6, sites: ['eu', 'eu', 'eu', 'us', 'us', 'us'], siteDelayMs: 40 };
const FEW_LINKS = { neighbours: 2, linkIdleMs: 1000, exchangeIntervalMs: 600_000 };
const numbers = (length) => Array.from({ length }, (_, at) => String(at));

const setUp = (options = {}) => {
  const { world, put } = clusterOf({ seed: 1, nodes: 3, ...options });
  /** The messages between nodes, as `from>to`. */
  const copies = [];
  world.observe(({ type, from, to, frame }) => {
    if (type !== 'frame') return;
    for (const each of decodePeerFrame(frame))
      if (each.type === 'pubsub.message') copies.push(`${from}>${to}`);
  });
  const answerTo = (at, request) => {
    let answer;
    world.ask(
      world.hosts[at],
      { kind: 'channel', timeoutMs: 3000, ...request },
      (reply) => (answer = reply),
    );
    return () => {
      until(world, 'an answer', () => answer !== undefined, 9000, 0.1);
      return answer;
    };
  };
  const sendOff = (at, text, channel = 'c') =>
    answerTo(at, { type: 'publish', channel, payload: bytesOfString(text) });
  const publish = (...args) => {
    const reply = sendOff(...args)();
    return reply.code ?? Number(reply.results[0]);
  };
  const open = (at, names = ['c'], kind = 'channel') =>
    answerTo(at, { type: 'subscribe', kind, names })();
  /** Returns the list to which each message is added, and the code that ends them. */
  const read = ({ watch }) => {
    const heard = [];
    const hear = ({ code, rows }) => {
      if (code !== undefined) return heard.push(code);
      heard.push(...rows.map(({ values }) => byteString(values[0]).trim()));
      watch.next(hear);
    };
    watch.next(hear);
    return heard;
  };
  const subscribe = (...args) => read(open(...args));
  const pass = (ms) => world.clock.advance(ms);
  return { world, put, copies, sendOff, publish, open, read, subscribe, pass };
};

stories('a message goes only to the nodes with subscribers, once to each', () => {
  const { copies, publish, subscribe, pass } = setUp({ nodes: 5 });
  const all = [subscribe(1), subscribe(1), subscribe(1, ['c*'], 'pattern'), subscribe(0)];
  assert.deepEqual([publish(0, 'one'), publish(0, 'two', 'other')], [4, 0]);
  pass(10);
  assert.deepEqual(all.map(String), ['one', 'one', 'one', 'one']);
  assert.deepEqual(copies, ['n1>n2']);
});

stories('a subscription is confirmed only when a slow node knows all of it', () => {
  const { world, publish, subscribe, pass } = setUp();
  const way = [world.hosts[1].name, world.hosts[0].name];
  world.network.clog(...way);
  world.clock.schedule(() => world.network.unclog(...way), 100);
  const heard = subscribe(1, numbers(2000));
  assert.equal(publish(0, 'one', '1999'), 1);
  pass(10);
  assert.deepEqual(heard, ['one']);
});

stories(
  'a message crosses to another site once, and nobody waits for that site or counts it',
  () => {
    const { world, copies, publish, subscribe, pass } = setUp(TWO_SITES);
    pass(3000);
    const beganMs = world.clock.nowMs;
    const all = [subscribe(1), subscribe(4), subscribe(5)];
    assert.ok(world.clock.nowMs - beganMs < 20);
    pass(200);
    assert.equal(publish(0, 'one'), 1);
    assert.deepEqual(all[1], []);
    pass(200);
    assert.deepEqual(all.map(String), ['one', 'one', 'one']);
    assert.deepEqual(copies.toSorted(), ['n1>n2', 'n1>n4', 'n4>n5', 'n4>n6']);
  },
);

stories('publishers wait in order for the budget of a link, and a put passes them', () => {
  const { put, copies, sendOff, subscribe, pass } = setUp({ config: { peerBufferBytesMax: MiB } });
  const heard = subscribe(1);
  for (const text of numbers(200)) sendOff(0, text.padEnd(40_000));
  assert.equal(codeOf(put(0, 'v', { w: 3, dw: 0 }, 10)), 'applied');
  assert.ok(copies.length < 100, `${copies.length} copies`);
  pass(500);
  assert.deepEqual(heard, numbers(200));
});

stories(
  'a frozen node is sent one budget, holds nobody up for good, and refuses what waited for it',
  () => {
    const { world, sendOff, publish, subscribe, pass } = setUp({
      config: { peerBufferBytesMax: MiB },
    });
    const [frozen, awake] = [subscribe(1), subscribe(2)];
    world.hosts[1].clock.pause(4000);
    const stale = sendOff(1, 'stale');
    for (const text of numbers(20)) sendOff(0, text.padEnd(40_000));
    assert.deepEqual(subscribe(0, ['other']), []);
    assert.deepEqual([awake, frozen], [numbers(20), []]);
    assert.equal(stale().details.outcome, 'refused');
    pass(2000);
    assert.equal(publish(0, 'later'), 2);
    pass(10);
    assert.deepEqual(frozen, [...numbers(4), 'later']);
  },
);

stories('a node that restarts ends its subscriptions, and learns those of the others', () => {
  const { world, publish, subscribe, pass } = setUp();
  const [kept, ended] = [subscribe(0), subscribe(1), subscribe(2)];
  world.crash(world.hosts[2]);
  world.start(world.hosts[2]);
  world.stop(world.hosts[1], () => undefined);
  pass(5000);
  assert.deepEqual([publish(2, 'one'), publish(0, 'two')], [1, 1]);
  pass(10);
  assert.deepEqual([kept.toSorted(), ended], [['one', 'two'], ['GOING_AWAY']]);
});

stories('a node that has just joined sends and gets all messages', () => {
  const { world, copies, publish, subscribe, pass } = setUp({ nodes: 4, founders: 3 });
  const [first, , , last] = world.hosts;
  const heard = subscribe(1);
  pass(15_000);
  first.node.changeMembership({ type: 'join', node: last.id, zone: 'default', weight: 1 });
  until(world, 'the join', () => last.node.state === 'serving', 9000, 0.1);
  publish(3, 'from it');
  const own = subscribe(3, ['other']);
  assert.equal(publish(2, 'to it', 'other'), 1);
  pass(3000);
  assert.deepEqual([heard, own], [['from it'], ['to it']]);
  copies.length = 0;
  publish(3, 'later');
  pass(10);
  assert.deepEqual(copies, ['n4>n2']);
});

for (const type of ['leave', 'remove']) {
  stories(`after node ${type}, a subscriber gets every message until it is cut off`, () => {
    const { world, publish, subscribe, pass } = setUp({ nodes: 4 });
    const heard = subscribe(3);
    // The node stores the change before it acts on it, so it is the last to do so.
    world.hosts[3].disk.faults.commitMs = [300, 300];
    world.hosts[0].node.changeMembership({ type, node: 'n4' });
    let count = 0;
    while (!heard.includes('GOING_AWAY') && count < 1000) {
      publish(0, String(count++));
      pass(50);
    }
    // The last one may have been under way.
    assert.deepEqual(heard.slice(0, count - 1), numbers(count - 1));
    assert.equal(heard.at(-1), 'GOING_AWAY');
    pass(1000);
    subscribe(1);
    assert.equal(publish(0, 'later'), 1);
  });
}

stories('a node that has just restarted waits for its links before it sends or confirms', () => {
  const { world, publish, subscribe, pass } = setUp();
  const [first, second] = world.hosts;
  const far = subscribe(0);
  const restart = () => {
    world.stop(second, () => undefined);
    until(world, 'the stop', () => second.node === undefined);
    const mend = world.cutOff([second]);
    world.clock.schedule(mend, 300);
    world.start(second);
    until(world, 'the start', () => second.node.state === 'serving');
  };
  restart();
  publish(1, 'from it');
  restart();
  subscribe(1, ['other']);
  assert.equal(first.node.topics.countInSite('channel', 'other'), 1);
  pass(10);
  assert.deepEqual(far, ['from it']);
});

/** Restarts the second node, and lets `newcomer` join while it is down. */
const missJoinOf = (world, newcomer, meanwhile) => {
  const [first, second] = world.hosts;
  world.stop(second, () => undefined);
  until(world, 'the stop', () => second.node === undefined);
  first.node.changeMembership({ type: 'join', node: newcomer.id, zone: 'default', weight: 1 });
  until(world, 'the join', () => newcomer.node.state === 'serving', 9000, 0.1);
  world.clock.advance(3000);
  const result = meanwhile?.();
  world.start(second);
  until(world, 'the start', () => second.node.state === 'serving', 9000, 0.1);
  return result;
};

for (const [seed, commitMs, pauseMs] of [
  [1, 100, 0],
  [2, 100, 0],
  [3, 100, 0],
  [4, 1400, 0],
  [5, 100, 1400],
  [6, 500, 2200],
]) {
  const how = `commits of ${commitMs} ms, a pause of ${pauseMs} ms, seed ${seed}`;
  stories(`a node that restarts waits for news of a join that it has missed: ${how}`, () => {
    const { world, publish, subscribe, pass } = setUp({ seed, nodes: 5, founders: 3 });
    const [, second, , ...newcomers] = world.hosts;
    const slowDown = () => {
      // It acts on the news only once it has stored them.
      second.disk.faults.commitMs = [commitMs, commitMs];
      second.clock.pause(pauseMs);
      pass(pauseMs);
      // Right after a stall, it refuses requests as too late.
      if (pauseMs > 2000) pass(150);
    };
    const heard = missJoinOf(world, newcomers[0], () => subscribe(3));
    slowDown();
    publish(1, 'from it');
    second.disk.faults.commitMs = [1, 1];
    pass(3000);
    assert.deepEqual(heard, ['from it']);
    missJoinOf(world, newcomers[1]);
    slowDown();
    subscribe(1, ['other']);
    assert.equal(publish(4, 'to it', 'other'), 1);
  });
}

stories('a node that cannot store the join that it has missed publishes in the end', () => {
  const { world, publish, subscribe, pass } = setUp({ nodes: 4, founders: 3 });
  const heard = missJoinOf(world, world.hosts[3], () => subscribe(0));
  world.hosts[1].disk.faults.isPoolBusy = true;
  pass(5000);
  assert.equal(publish(1, 'held'), 'TIMEOUT');
  pass(2000);
  publish(1, 'sent');
  pass(10);
  assert.deepEqual(heard, ['sent']);
});

stories('a founder that has lost its disk waits for its links before it sends', () => {
  const { world, publish, subscribe, pass } = setUp();
  const [first, second] = world.hosts;
  const far = subscribe(0);
  world.crash(second);
  world.wipe(second);
  world.network.cut(second.name, first.name);
  world.clock.schedule(() => world.network.heal(), 300);
  world.start(second);
  until(world, 'the start', () => second.node.state === 'serving');
  publish(1, 'from it');
  pass(1000);
  assert.deepEqual(far, ['from it']);
});

stories('subscriptions that came and went do not delay the news of a later one', () => {
  const { world, open, subscribe, publish, pass } = setUp(TWO_SITES);
  pass(3000);
  for (let round = 0; round < 8; round++) open(0, numbers(2000)).watch.cancel();
  const heard = subscribe(0);
  pass(200);
  publish(4, 'one');
  pass(100);
  assert.deepEqual(heard, ['one']);
  assert.equal(whole(world.hosts[1].node.topics.namesInSite('channel', '*')).length, 1);
});

stories('a node drops a repeated message, and forgets its number after twenty minutes', () => {
  const { world, subscribe, pass } = setUp({ nodes: 2, config: { detectorTickMs: 60_000 } });
  const heard = subscribe(1);
  const message = { kind: 'channel', channel: 'c', payload: bytesOfString('x') };
  const copy = { type: 'pubsub.message', start: 'ab'.repeat(8), sequence: 1, message, onward: [] };
  const lengths = [11, 10, 0].map((minutes) => {
    world.hosts[0].node.sendTo('n2', copy);
    pass(10 + minutes * 60_000);
    return heard.length;
  });
  assert.deepEqual(lengths, [1, 1, 2]);
});

stories('a burst waits for the idle link to a site, and leaves room for other messages', () => {
  const { world, sendOff, subscribe, pass } = setUp({
    nodes: 5,
    sites: [...'abcde'],
    // One turn takes the whole burst. Otherwise it would wait in more coordinators than a node has.
    config: { ...FEW_LINKS, turnStepsMax: 1e9 },
  });
  const all = [1, 2, 3, 4].map((at) => subscribe(at));
  pass(12_000);
  for (const text of numbers(9000)) sendOff(0, text);
  world.clock.advance(0);
  for (const { id } of world.hosts.slice(1)) world.hosts[0].node.sendTo(id, { type: 'ping' });
  pass(500);
  assert.deepEqual(
    all.map(({ length }) => length),
    [9000, 9000, 9000, 9000],
  );
  assert.equal(world.hosts[0].node.status().peerMailDropped, 0);
});

stories('nodes that all publish after a long silence lose nothing', () => {
  const { world, sendOff, subscribe, pass } = setUp({ nodes: 6, config: FEW_LINKS });
  const all = world.hosts.map((_, at) => subscribe(at));
  for (let round = 0; round < 3; round++) {
    pass(12_000);
    for (const text of numbers(100)) {
      world.hosts.forEach((_, at) => sendOff(at, text));
      pass(0.05);
    }
  }
  pass(500);
  assert.deepEqual(
    all.map(({ length }) => length),
    Array(6).fill(1800),
  );
});

stories('a slow subscriber is cut off, and others are not', () => {
  const { publish, open, read, subscribe } = setUp({ config: { clientBufferBytesMax: MiB } });
  const [slow, quick] = [open(0), subscribe(0)];
  assert.deepEqual(
    numbers(4).map((text) => publish(0, text.padEnd(400_000))),
    [2, 2, 2, 1],
  );
  assert.deepEqual([read(slow), quick], [['WATCH_LOST'], numbers(4)]);
});

stories('the fullest inbox is ended when all together hold too much', () => {
  const { publish, open, read, pass } = setUp({ config: { clientBufferBytesMax: MiB } });
  const all = numbers(19).map((name) => open(0, [name]));
  for (const name of numbers(19)) publish(0, name.padEnd(name === '3' ? 950_000 : 900_000), name);
  const heard = all.map(read);
  pass(10);
  assert.deepEqual(heard.flat(), numbers(19).with(3, 'WATCH_LOST'));
});

stories('requests beyond a limit, or before the feature, are refused', () => {
  const watches = { ...DEFAULT_CONFIG.watches, perNodeMax: 2000 };
  const { publish, open } = setUp({ config: { watches } });
  assert.match(open(0, numbers(2001)).message, /2000 subscriptions/);
  assert.match(open(0, numbers(1025), 'pattern').message, /1024 different subscription patterns/);
  assert.equal(publish(0, 'x', '0'), 0);
  assert.equal(publish(0, 'x'.repeat(MiB + 1)), 'VALUE_TOO_LARGE');
});

stories('the inspector follows a subscription and a message from node to node', () => {
  const recorders = [];
  const watch = (self) => {
    recorders.push(new Recorder({ self, clock: new LifeClock(new WorldClock()) }));
    return recorders.at(-1);
  };
  const { publish, subscribe, pass } = setUp({ nodes: 2, watch });
  for (const recorder of recorders) {
    recorder.subscribe({ record: () => undefined, story: () => undefined });
    recorder.sample(1);
  }
  subscribe(1);
  publish(0, 'one');
  pass(10);
  assert.deepEqual(
    recorders.map((each) => each.stories().map(({ machine, key }) => `${machine} ${key}`)),
    [['publish c'], ['subscribe c']],
  );
  const records = recorders[0].backlog().filter(({ what }) => what.startsWith('pubsub'));
  assert.deepEqual(
    records.map(({ type, what, peer }) => `${type} ${what} ${peer}`),
    ['heard pubsub.topics n2', 'sent pubsub.ack n2', 'sent pubsub.message n2'],
  );
});

stories('a subscriber whose node has paused is told so, and misses nothing after that', () => {
  for (const [pauseMs, resets] of [
    [500, 0],
    [1600, 1],
    [2000, 1],
    [6000, 1],
  ]) {
    const { world, sendOff, open, pass } = setUp();
    const { watch } = open(0);
    const heard = [];
    const hear = ({ rows, caughtUp }) => {
      heard.push(
        ...(caughtUp ? ['reset'] : []),
        ...rows.map(({ values }) => byteString(values[0])),
      );
      watch.next(hear);
    };
    watch.next(hear);
    pass(3000);
    world.hosts[0].clock.pause(pauseMs);
    const sent = numbers(pauseMs / 20 + 50);
    let sentAtReset = 0;
    for (const [at, text] of sent.entries()) {
      if (!heard.includes('reset') && resets > 0) sentAtReset = at + 1;
      sendOff(1, text);
      pass(20);
    }
    assert.equal(heard.filter((it) => it === 'reset').length, resets, `${pauseMs} ms`);
    assert.deepEqual(
      sent.slice(sentAtReset).filter((it) => !heard.includes(it)),
      [],
    );
  }
});

stories('a subscription that begins just after a pause is told that it may miss messages', () => {
  const { world, open, pass } = setUp();
  pass(3000);
  world.hosts[0].clock.pause(1600);
  pass(1610);
  const batches = [];
  open(0).watch.next(({ caughtUp }) => batches.push(caughtUp));
  pass(500);
  assert.deepEqual(batches, [true]);
});

stories.run();
