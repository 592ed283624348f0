import * as assert from 'node:assert/strict';
import { stateOf } from '../../src/core/datatypes/record-state.ts';
import { suite } from '../suite.ts';
import { REAPING, codeOf, until } from './cluster.ts';
import { KEY, lastOf, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('operations');

/** Runs `write` while node 0 is alone, and lets the replicas converge. */
const duringCut = ({ world }, write) => {
  const [alone, ...others] = world.hosts.map(({ name }) => name);
  for (const other of others) {
    world.network.cut(alone, other);
    world.network.cut(other, alone);
  }
  world.clock.advance(8000);
  write();
  world.network.heal();
  until(world, 'equal records', () => {
    const vectors = world.hosts.map(({ node }) => JSON.stringify(node.recordOf(KEY)?.vector));
    return new Set(vectors).size === 1;
  });
};

const ALONE = { w: 1 };

stories('increments from all nodes at once get one number each, and share rounds', () => {
  const { world, run, first } = typed();
  const numbers = [];
  for (let each = 0; each < 90; each++) {
    world.ask(world.hosts[each % 3], requestOf('incr'), (reply) => numbers.push(lastOf(reply)));
  }
  world.clock.advance(1000);
  assert.deepEqual(
    numbers.toSorted((a, b) => a - b),
    Array.from({ length: 90 }, (_, at) => at + 1),
  );
  assert.equal(run(1, 'get'), '90');
  const { vector } = world.hosts[first].node.recordOf(KEY);
  assert.equal(vector.length, 1);
  assert.ok(vector[0].n < 20, `${vector[0].n} writes`);
});

stories('a string is the same key and bytes for operations and for plain requests', () => {
  const { run, put, get } = typed();
  put(0, 'plain');
  assert.equal(run(1, 'append !'), 6);
  assert.deepEqual(get(2).texts, ['plain!']);
  put(1, 'later', { mode: 'last-write-wins' });
  assert.deepEqual([run(0, 'get'), get(0).texts], ['later', ['later']]);
  put(2, '5', { contexts: [get(2).context] });
  assert.deepEqual([run(0, 'incr'), get(1).texts], [6, ['6']]);
});

stories('a plain put or get never takes a set for a value, and a plain delete removes it', () => {
  const { run, put, ask } = typed();
  run(0, 'sadd a b');
  assert.equal(codeOf(put(1, 'x', { mode: 'last-write-wins' })), 'WRONG_TYPE');
  const get = { type: 'get', key: KEY, strict: false, timeoutMs: 3000 };
  assert.equal(codeOf(ask(1, get)), 'WRONG_TYPE');
  assert.equal(codeOf(put(2, '', { value: 'tombstone' })), 'applied');
  assert.deepEqual([run(0, 'exists'), ask(1, get).state], [0, 'deleted']);
});

for (const [way, remove] of Object.entries({
  DEL: ({ run }) => run(0, 'del', ALONE),
  'a plain delete': ({ put }) => put(0, '', { value: 'tombstone', ...ALONE }),
})) {
  stories(`${way} takes only the increments that it saw`, () => {
    const made = typed();
    made.run(0, 'incrby 100');
    duringCut(made, () => [remove(made), made.run(1, 'incrby 7')]);
    assert.equal(made.run(2, 'get'), '7');
  });

  for (const [origin, write] of Object.entries({
    SET: ({ run }) => run(0, 'set session EX 1000'),
    'a plain put': ({ put }) => put(0, 'session'),
  })) {
    stories(`${way} beats a touch of what ${origin} wrote`, () => {
      const made = typed();
      write(made);
      duringCut(made, () => {
        if (origin === 'SET') remove(made);
        else if (way === 'DEL') made.run(0, 'del', ALONE);
        else made.put(0, '', { value: 'tombstone', mode: 'last-write-wins', ...ALONE });
        assert.equal(made.run(1, 'expire 5000'), 1);
      });
      assert.deepEqual([made.run(2, 'get'), made.get(2).texts], [null, []]);
    });
  }
}

stories('an add outlives its own expiry if a concurrent one is later', () => {
  const made = typed();
  made.run(0, 'sadd a; expire 20');
  duringCut(made, () => [made.run(0, 'sadd b', ALONE), made.run(1, 'expire 1000')]);
  made.world.clock.advance(90_000);
  assert.deepEqual(made.run(2, 'smembers'), ['a', 'b']);
});

stories('an expiry does not take what is added after it by a node that missed it', () => {
  const made = typed();
  made.run(0, 'incrby 100');
  duringCut(made, () => [made.run(1, 'expire 1', {}, 2000), made.run(0, 'incrby 7', ALONE)]);
  assert.deepEqual([made.run(2, 'get'), made.run(2, 'ttl')], ['7', -1]);
});

for (const before of ['incr; expire 100', 'set 1 ex 100']) {
  for (const elsewhere of ['expire 2', 'del', 'del; incr; expire 2']) {
    stories(`an increment keeps the expiry of "${before}" beside "${elsewhere}"`, () => {
      const made = typed();
      made.run(0, before);
      duringCut(made, () => [made.run(1, elsewhere, {}, 4000), made.run(0, 'incr', ALONE)]);
      assert.equal(made.run(2, 'incr'), 2);
      const ttl = made.run(1, 'ttl');
      assert.ok(ttl > 50 && ttl < 100, `${ttl} s`);
    });
  }
}

stories('a last-write-wins put does not drop a typed string that is later', () => {
  const { world, run, put } = typed();
  run(0, 'set first');
  const writtenAt = world.hosts[0].clock.wallMs() - 100;
  run(0, 'set last');
  put(1, 'between', { mode: 'last-write-wins', writtenAt });
  assert.equal(run(2, 'get'), 'last');
});

stories('a plain put does not bring back a set that has expired', () => {
  const { run, put, get } = typed();
  run(0, 'sadd a; expire 1', {}, 2000);
  put(1, 'v');
  assert.deepEqual([run(2, 'get'), get(2).texts], ['v', ['v']]);
});

// A replica that has missed a purge holds the old state in the same way.
for (const [before, after, value, hasTtl] of [
  ['incrby 100; expire 1', 'incr; expire 1000', '1', true],
  ['incrby 100; expire 1', 'set 5', '5', false],
  ['incrby 100; expire 500; del', 'incr', '1', false],
]) {
  stories(`a key begun anew by "${after}" inherits nothing from "${before}"`, () => {
    const made = typed();
    duringCut(made, () => [made.run(0, before, ALONE, 2000), made.run(1, after)]);
    assert.deepEqual([made.run(2, 'get'), made.run(2, 'ttl') > 0], [value, hasTtl]);
  });
}

stories('the next owner takes over, and a counter grows by a writer for each start', () => {
  const { world, run, first, second } = typed();
  const host = world.hosts[first];
  for (let start = 0; start < 3; start++) {
    run(second, 'incr');
    run(second, 'incr');
    world.crash(host);
    world.clock.advance(3000);
    run(second, 'incr');
    world.start(host);
    world.clock.advance(5000);
  }
  assert.equal(run(second, 'incr'), 10);
  assert.equal(stateOf(host.node.recordOf(KEY), 0).writers.size, 4 + 1);
});

stories('an operation whose owner dies is unknown, and is not repeated', () => {
  const { world, run, first, second } = typed();
  for (const { disk } of world.hosts) disk.faults.commitMs = [20, 20];
  let reply;
  world.ask(world.hosts[second], requestOf('incr'), (answer) => (reply = answer));
  until(world, 'the write', () => world.hosts[second].node.recordOf(KEY) !== undefined, 1000, 0.05);
  world.crash(world.hosts[first]);
  world.clock.advance(5000);
  assert.equal(reply.details.outcome, 'unknown');
  assert.equal(run(second, 'get'), '1');
});

stories('deleted and expired typed keys are reaped, and begin again from nothing', () => {
  const { world, run } = typed({ config: REAPING });
  for (const line of ['incrby 5; del', 'incrby 5; expire 2']) {
    run(0, line);
    assert.notEqual(world.hosts[0].node.recordOf(KEY), undefined);
    until(world, 'the reaping', () => world.hosts.every(({ node }) => !node.recordOf(KEY)), 90_000);
  }
  assert.equal(run(1, 'incr'), 1);
});

stories('a removal that finds nothing is on as many disks as it asks for', () => {
  const { world, run, first, second } = typed({ config: { flushIntervalMs: 5000 } });
  run(first, 'sadd a b', { w: 3, dw: 3 });
  assert.equal(run(first, 'srem a', { dw: 1 }, 50), 1);
  assert.equal(run(first, 'srem a', { dw: 2 }, 50), 0);
  world.killForGood(world.hosts[first]);
  const others = world.hosts.filter(({ node }) => node !== undefined);
  for (const host of others) world.crash(host, 'power-loss');
  for (const host of others) world.start(host);
  world.clock.advance(5000);
  assert.deepEqual(run(second, 'smembers'), ['b']);
});

stories('a full queue of one key says that other keys are welcome', () => {
  const { world, first } = typed({ config: { coordinatorsMax: 64 } });
  const sent = Array.from({ length: 48 }, () => send(world, first, requestOf('incr')));
  world.clock.advance(1000);
  const { reply } = sent.find((each) => /already queued for this key/.test(each.reply.message));
  assert.ok(reply.details.sameKey > 0);
});

stories.run();
