/** After a clean stop, at most one start goes on with its actors (RULES A4). */
import * as assert from 'node:assert/strict';
import { keyOfText } from '../../src/core/base/ids.ts';
import { withKnobs } from '../../src/core/base/knobs.ts';
import { stateOf } from '../../src/core/datatypes/record-state.ts';
import { suite } from '../suite.ts';
import { codeOf, until } from './cluster.ts';
import { KEY, lastOf, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('clean restarts');

const stop = (world, host) => {
  world.stop(host, () => undefined);
  until(world, 'it has stopped', () => host.node === undefined);
};

/** Returns whether the start goes on with earlier actors. */
const start = (world, host, ms = 3000) => {
  const from = world.transcript.length;
  world.start(host);
  world.clock.advance(ms);
  return world.transcript.slice(from).some((line) => line.includes(' node.writers.resumed '));
};

const writersAt = ({ node }) => stateOf(node.recordOf(KEY), 0).writers.size;

stories('rolling deploys add no writer to a busy counter', () => {
  const { world, run } = typed();
  let count = 0;
  for (let deploy = 0; deploy < 5; deploy++) {
    for (const [at, host] of world.hosts.entries()) {
      stop(world, host);
      assert.equal(run((at + 1) % 3, 'incr'), ++count);
      assert.ok(start(world, host));
      assert.equal(run(at, 'incr'), ++count);
    }
  }
  assert.deepEqual(world.hosts.map(writersAt), [2, 2, 2]);
});

stories('a node that has missed 35 deploys brings back no overwritten value', () => {
  const { world, put, get } = typed();
  put(2, 'old', { w: 3 }, 100);
  stop(world, world.hosts[2]);
  for (let restart = 0; restart < 70; restart++) {
    const at = restart % 2;
    stop(world, world.hosts[at]);
    start(world, world.hosts[at], 1500);
    put(at, `${restart}`, { contexts: [get(at, 2, 'k', 50).context] }, 50);
  }
  start(world, world.hosts[2]);
  assert.deepEqual(get(2, 3).texts, ['69']);
});

stories('a volume that is rolled back to a clean stop loses no write, cut off or not', () => {
  const { world, run, first } = typed();
  const host = world.hosts[first];
  run(first, 'incrby 1');
  stop(world, host);
  const restore = host.disk.snapshot();
  assert.ok(start(world, host));
  run(first, 'incrby 10', { w: 3, dw: 3 });
  stop(world, host);
  restore('in-place');
  const mend = world.cutOff([host]);
  start(world, host, 12_000);
  assert.equal(run(first, 'incrby 100', { w: 1 }, 3500), 101);
  mend();
  world.clock.advance(20_000);
  assert.equal(run(first, 'get', { r: 3 }), '111');
});

stories('of two clones that run at once, only the first gets the token', () => {
  const { world, put, putOf, get } = typed();
  const [host, keeper, third] = world.hosts;
  put(0, 'before');
  stop(world, host);
  const twin = world.startTwin(host);
  host.twin = undefined;
  // The keeper hears of no commit of the twin, and so cannot tell the original that it is behind.
  twin.disk.faults.commitMs = [1000, 1000];
  world.clock.advance(1200);
  const cut = (a, b) => [world.network.cut(a.name, b.name), world.network.cut(b.name, a.name)];
  cut(twin, keeper);
  cut(twin, host);
  cut(host, third);
  world.ask(twin, putOf(1, 'twin'), () => undefined);
  const hasResumed = start(world, host, 1500);
  assert.equal(codeOf(put(0, 'original')), 'applied');
  world.killTwin(twin);
  world.network.heal();
  world.clock.advance(20_000);
  assert.deepEqual(get(1, 3).texts, ['before', 'original', 'twin']);
  assert.equal(keeper.node.recordOf(KEY).vector.length, 2, 'the twin went on');
  assert.ok(!hasResumed);
});

const DOUBTS = {
  '--restored': (_, host) => (host.isRestored = true),
  'a copy of the file': (_, host) => host.disk.snapshot()('copied'),
  'a restart of the keeper': (world) => {
    stop(world, world.hosts[1]);
    start(world, world.hosts[1]);
  },
  'a token that has expired': (world) => world.clock.advance(21_000),
  'a keeper that slept beyond the expiry': (world) => {
    world.hosts[1].clock.sleep(21_000);
    world.clock.advance(20_900);
  },
  'a start that was killed before it met the keeper': (world, host) => {
    const mend = world.cutOff([host]);
    start(world, host);
    world.crash(host);
    mend();
  },
};

for (const [doubt, cause] of Object.entries({ nothing: () => undefined, ...DOUBTS })) {
  const goesOn = doubt === 'nothing';
  stories(`after ${doubt}, a start ${goesOn ? 'goes on' : 'begins new actors'}`, () =>
    withKnobs({ 'restart.tokenMs': 20_000 }, () => {
      const { world, put } = typed();
      const [host] = world.hosts;
      put(0, 'before', {}, 100);
      stop(world, host);
      cause(world, host);
      assert.equal(start(world, host, 8000), goesOn);
      put(0, 'after', {}, 100);
      assert.equal(host.node.recordOf(KEY).vector.length, goesOn ? 1 : 2);
    }),
  );
}

stories('a stop whose last commit fails passes nothing on', () => {
  const { world, put, get } = typed({ config: { drainTimeoutMs: 100 } });
  const [host] = world.hosts;
  put(0, 'a');
  host.disk.faults.commitMs = [2000, 2000];
  host.disk.faults.failing = true;
  assert.equal(codeOf(put(0, 'b', { dw: 0 }, 20)), 'applied');
  stop(world, host);
  Object.assign(host.disk.faults, { failing: false, commitMs: [1, 1] });
  assert.ok(!start(world, host));
  put(0, 'c');
  assert.deepEqual(get(1, 3).texts, ['a', 'b', 'c']);
});

stories('a drain that runs out of time still stores every dot', () => {
  const { world, run, first } = typed({ config: { drainTimeoutMs: 100 } });
  const host = world.hosts[first];
  host.disk.faults.commitMs = [1500, 1500];
  const sent = Array.from({ length: 20 }, () => {
    world.clock.advance(50);
    return send(world, first, requestOf('incr', { dw: 0 }));
  });
  world.clock.advance(20);
  stop(world, host);
  assert.equal(lastOf(sent.at(-1).reply), 20);
  host.disk.faults.commitMs = [1, 1];
  assert.ok(start(world, host));
  assert.deepEqual([run(first, 'incr'), writersAt(host)], [21, 1]);
});

stories('writes before the token do not wait for it, and share no actor with later ones', () => {
  const { world, put } = typed();
  const [host, keeper] = world.hosts;
  const actorOf = (name) => {
    const key = keyOfText(name);
    assert.equal(codeOf(put(0, 'v', { key }, 400)), 'applied');
    return host.node.recordOf(key).vector[0].actor;
  };
  const before = ['a', 'b', 'c'].map(actorOf);
  stop(world, host);
  keeper.clock.pause(3000);
  assert.ok(!start(world, host, 1000));
  const early = actorOf('d');
  world.clock.advance(5000);
  const late = actorOf('e');
  assert.equal(new Set([...before, early, late]).size, 5);
  assert.deepEqual(
    [early, late].map((actor) => actor.startsWith(before[0].slice(0, 16))),
    [false, true],
  );
});

// A writer is named by the put id (T4), so both nodes would go on with the same one.
stories('a delete of a large collection that is retried elsewhere begins no writer', () => {
  for (const command of ['zincrby 1 NAME', 'hincrby NAME 1']) {
    const { world, run, ask, putOf, first } = typed();
    const lines = Array.from({ length: 900 }, (_, at) =>
      command.replace('NAME', 'x'.repeat(50) + at),
    );
    run(first, lines.join('; '), { w: 3 });
    for (const host of world.hosts) world.cutOff([host]);
    world.clock.advance(12_000);
    const deleting = putOf(0, '', { value: 'tombstone', w: 1 });
    for (const attempt of [1, 2]) {
      const at = (first + attempt) % 3;
      assert.equal(codeOf(ask(at, { ...deleting, attempt })), 'applied');
      assert.equal(writersAt(world.hosts[at]), 1);
    }
  }
});

stories.run();
