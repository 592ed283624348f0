/** A copy of a plain delete that comes after its typed key has forgotten its id (RULES T12). */
import * as assert from 'node:assert/strict';
import { writersOfSibling } from '../../src/core/datatypes/summary.ts';
import { RECORD_LIMITS } from '../../src/core/record/record.ts';
import { suite } from '../suite.ts';
import { codeOf } from './cluster.ts';
import { KEY, requestOf, send, typed } from './typed-cluster.ts';

const stories = suite('late deletes');

const MANY = RECORD_LIMITS.seenPutsMax + 8;

const busyKey = (options) => {
  const made = typed(options);
  const { ask, run, putOf, first } = made;
  const read = () =>
    ask(first, { type: 'get', key: KEY, typed: true, strict: false, timeoutMs: 3000 }, 50).context;
  const deleteOf = (contexts) => putOf(first, '', { value: 'tombstone', contexts });
  const apply = (request, at = first) => assert.equal(codeOf(ask(at, request, 200)), 'applied');
  const write = (lineOf, count = MANY) => {
    for (let index = 0; index < count; index++)
      assert.match(`${run(first, lineOf(index), {}, 100)}`, /^(\d+|OK)$/);
  };
  /** A delete whose client is so far ahead that the age of the key cannot protect later writes. */
  const deleteAhead = (more = {}) => {
    const request = deleteOf([read()]);
    return { ...request, writtenAt: request.writtenAt + 3000, ...more };
  };
  /** Removes the key without storing a delete time, as a first copy at a node of 0.5.0 does. */
  const applyUntimed = (request) => apply({ ...request, contexts: [] });
  const isolate = (at) => {
    const { world } = made;
    const heal = world.cutOff([world.hosts[at]]);
    world.clock.advance(10_000);
    return () => {
      heal();
      world.clock.advance(20_000);
    };
  };
  const siblings = () => made.world.hosts[first].node.recordOf(KEY).siblings;
  return { ...made, read, deleteOf, deleteAhead, apply, applyUntimed, write, isolate, siblings };
};

for (const [type, lineOf, size] of [
  ['counter', () => 'incr', 'get'],
  ['string', (index) => `set ${index + 1}`, 'get'],
  ['set', (index) => `sadd m${index}`, 'scard'],
  ['large map', (index) => `hset f${index} ${'x'.repeat(2000)}`, 'hlen'],
  ['list', (index) => `rpush e${index}`, 'llen'],
]) {
  stories(`late copies of a delete spare the ${type} that was written since`, () => {
    const { run, first, second, read, deleteOf, apply, write } = busyKey();
    run(first, lineOf(1000));
    const request = deleteOf([read()]);
    apply({ ...request, attempt: 2 });
    assert.equal(run(second, 'exists'), 0);
    write(lineOf);
    apply(request);
    assert.equal(Number(run(second, size, { r: 3 })), MANY);
    write((index) => lineOf(MANY + index));
    apply({ ...request, attempt: 3 }, second);
    assert.equal(Number(run(second, size, { r: 3 })), 2 * MANY);
    apply(deleteOf([read()]));
    assert.equal(run(second, 'exists', { r: 3 }), 0);
  });

  stories(`a late copy whose client is 3 s ahead spares the ${type}`, () => {
    const { run, first, second, deleteAhead, apply, write } = busyKey();
    run(first, lineOf(1000));
    const request = deleteAhead();
    apply(request);
    write(lineOf);
    apply(request);
    assert.equal(Number(run(second, size, { r: 3 })), MANY);
  });
}

stories('a late copy spares a key that a second site has kept alive', () => {
  const sites = ['eu', 'eu', 'eu', 'us', 'us', 'us'];
  const { world, run, first, read, deleteOf, apply, write } = busyKey({
    nodes: 6,
    sites,
    siteDelayMs: 40,
  });
  run(first, 'incr');
  const request = deleteOf([read()]);
  send(world, 3, requestOf('incrby 1000'));
  apply(request);
  write(() => 'incr');
  apply(request);
  assert.equal(run(3, 'get'), `${1000 + MANY}`);
});

stories('a late copy spares a key whose logical time is ahead, and a new delete removes it', () => {
  const { run, put, first, read, deleteOf, deleteAhead, apply, write } = busyKey();
  // Over 1,000 writes a second move the logical time ahead in the same way.
  put(first, '0', { writtenAt: deleteAhead().writtenAt + 60_000 }, 100);
  run(first, 'incr');
  const request = deleteOf([read()]);
  apply(request);
  write(() => 'incr');
  apply(request);
  assert.equal(run(first, 'get'), `${MANY}`);
  const next = deleteOf([read()]);
  write(() => 'incr');
  apply(next);
  assert.equal(run(first, 'exists'), 0);
});

for (const [what, isBlind, left] of [
  ['a late copy hides no later string', false, `${MANY}`],
  ['a blind delete is dated by its arrival', true, null],
]) {
  stories(`at a replica that has missed all writes, ${what}`, () => {
    const { run, first, second, read, deleteOf, apply, write, isolate } = busyKey();
    const heal = isolate(second);
    run(first, 'set old');
    const request = deleteOf(isBlind ? [] : [read()]);
    apply(request);
    write((index) => `set ${index + 1}`);
    apply({ ...request, w: 1 }, second);
    heal();
    assert.equal(run(first, 'get', { r: 3 }), left);
  });
}

for (const puts of [0, 1, 2]) {
  stories(`the time of a plain tombstone is kept after ${puts} puts have replaced it`, () => {
    const { run, put, first, read, deleteAhead, apply, write } = busyKey();
    put(first, 'old', {}, 100);
    const request = deleteAhead();
    apply(request);
    const contexts = [read()];
    for (let index = 0; index < puts; index++) put(first, '0', { contexts }, 100);
    write(() => 'incr');
    apply(request);
    assert.equal(run(first, 'get'), `${MANY}`);
  });
}

stories('an ignored copy is no reason to apply the copy of a delete that has seen its id', () => {
  const { run, first, deleteAhead, apply, write } = busyKey();
  const requests = [1, 2].map(() => {
    run(first, 'incr');
    const request = deleteAhead();
    apply(request);
    return request;
  });
  write(() => 'incr');
  for (const request of requests) apply(request);
  assert.equal(run(first, 'get'), `${MANY}`);
});

stories('ignored copies do not pile up as siblings, and their time is no writer', () => {
  const { run, first, deleteAhead, apply, write, siblings } = busyKey();
  run(first, 'incr');
  const requests = Array.from({ length: 5 }, () => deleteAhead());
  for (const request of requests) apply(request);
  write(() => 'incr');
  for (const request of requests) apply(request);
  assert.deepEqual(siblings().map(writersOfSibling), [1, 0]);
});

stories('an ignored copy gives the key no expiry of an earlier deleted sibling', () => {
  const { run, first, second, deleteAhead, apply, write, isolate, siblings } = busyKey();
  const heal = isolate(second);
  run(second, 'incr; expire 1000', { w: 1 }, 3000);
  run(second, 'del', { w: 1 }, 3000);
  const request = deleteAhead();
  apply(request);
  write(() => 'incr');
  heal();
  assert.deepEqual([run(first, 'ttl'), siblings().length], [-1, 2]);
  apply(request);
  assert.deepEqual([run(first, 'ttl'), run(first, 'get')], [-1, `${MANY}`]);
});

stories('an ignored copy under last-write-wins drops no later plain value', () => {
  const { run, put, get, first, deleteAhead, apply, write } = busyKey();
  run(first, 'incr');
  const request = deleteAhead({ mode: 'last-write-wins' });
  request.writtenAt += 60_000;
  apply(request);
  write(() => 'incr');
  run(first, 'del');
  put(first, 'later', {}, 100);
  apply(request);
  assert.deepEqual(get(first).texts, ['later']);
});

stories('a delete that would be ignored still fails its condition', () => {
  const { ask, run, first, read, deleteOf, apply, write } = busyKey();
  run(first, 'incr');
  const conditional = { ...deleteOf([read()]), onlyIf: 'seen' };
  apply(deleteOf([read()]));
  write(() => 'incr');
  assert.equal(codeOf(ask(first, conditional, 200)), 'CONDITION_NOT_MET');
});

stories('a plain tombstone that left a hot counter in place does not cancel its delete', () => {
  const { run, first, second, read, deleteOf, apply, write, isolate } = busyKey();
  const heal = isolate(second);
  run(first, 'incr');
  const request = deleteOf([read()]);
  run(first, 'incr');
  apply({ ...request, w: 1 }, second);
  heal();
  write(() => 'incr');
  apply({ ...request, attempt: 2 });
  assert.equal(run(first, 'exists'), 0);
});

stories(
  'a delete whose context covers a sibling is applied despite a later delete elsewhere',
  () => {
    const { run, first, second, read, deleteOf, apply, isolate } = busyKey();
    run(first, 'sadd old');
    const context = read();
    const heal = isolate(second);
    run(first, 'sadd seen');
    const request = deleteOf([read()]);
    // The date is ahead, so that the age of the key on the other side spares nothing.
    request.writtenAt += 3000;
    apply({ ...deleteOf([context]), writtenAt: request.writtenAt + 1, w: 1 }, second);
    for (let index = 0; index < MANY; index++) run(second, `sadd m${index}`, { w: 1 }, 100);
    heal();
    apply(request);
    assert.equal(run(first, 'exists', { r: 3 }), 0);
  },
);

stories('a late copy spares a key that did not exist at the delete, and its expiry', () => {
  const { run, first, read, deleteOf, apply, write } = busyKey();
  const request = deleteOf([read()]);
  apply(request);
  write(() => 'incr; expire 100');
  apply(request);
  assert.equal(run(first, 'incr'), MANY + 1);
  assert.ok(run(first, 'ttl') > 90);
});

stories('a key that one late copy has spared is spared by that of a later delete too', () => {
  const { run, first, read, deleteOf, apply, applyUntimed, write } = busyKey();
  const requests = [1, 2].map(() => {
    run(first, 'incr');
    const request = deleteOf([read()]);
    applyUntimed(request);
    return request;
  });
  write(() => 'incr');
  for (const [index, request] of requests.entries()) {
    apply(request);
    assert.equal(run(first, 'incr'), MANY + 1 + index);
  }
});

stories('without a stored time, a late copy that is 900 ms ahead spares the new key', () => {
  const { run, first, read, deleteOf, apply, applyUntimed, write } = busyKey();
  run(first, 'incr');
  const request = deleteOf([read()]);
  request.writtenAt += 900;
  applyUntimed(request);
  write(() => 'incr');
  apply(request);
  assert.equal(run(first, 'incr'), MANY + 1);
});

stories('without a stored time, a late copy removes only the sibling of the old key', () => {
  const { world, run, first, second, read, deleteOf, apply, applyUntimed, write } = busyKey();
  run(first, 'sadd old');
  const heal = world.cutOff([world.hosts[second]]);
  world.clock.advance(10_000);
  assert.equal(run(second, 'sadd unseen', { w: 1 }, 3000), 1);
  const request = deleteOf([read()]);
  applyUntimed(request);
  write((index) => `sadd m${index}`);
  heal();
  world.clock.advance(20_000);
  assert.equal(run(first, 'scard', { r: 3 }), MANY + 1);
  assert.equal(world.hosts[first].node.recordOf(KEY).siblings.length, 2);
  apply(request);
  assert.deepEqual([run(second, 'scard', { r: 3 }), run(second, 'sismember unseen')], [MANY, 0]);
});

for (const aheadMs of [0, -60_000, 60_000]) {
  stories(`a delete that many writes overtake removes its key, dated ${aheadMs} ms ahead`, () => {
    const { run, first, read, deleteOf, apply, write } = busyKey();
    run(first, 'incr');
    const request = deleteOf([read()]);
    write(() => 'incr');
    apply({ ...request, writtenAt: request.writtenAt + aheadMs });
    assert.equal(run(first, 'exists'), 0);
  });
}

stories('a delete with an old context removes a busy key that was begun well before it', () => {
  const { run, first, read, deleteOf, apply, write } = busyKey();
  const context = read();
  run(first, 'incr', {}, 2000);
  const request = deleteOf([context]);
  write(() => 'incr');
  apply(request);
  assert.equal(run(first, 'exists'), 0);
});

stories('a delete that its key would still know removes what was begun since', () => {
  const { run, first, read, deleteOf, apply, write } = busyKey();
  const request = deleteOf([read()]);
  write(() => 'incr', 3);
  apply(request);
  assert.equal(run(first, 'exists'), 0);
});

stories('a delete without a context, or with that of the first put, spares nothing', () => {
  for (const hasContext of [false, true]) {
    const { run, put, first, deleteOf, apply, write } = busyKey();
    const { context } = put(first, '0', {}, 100);
    const request = deleteOf(hasContext ? [context] : []);
    write(() => 'incr');
    apply(request);
    assert.equal(run(first, 'exists'), 0);
  }
});

stories.run();
