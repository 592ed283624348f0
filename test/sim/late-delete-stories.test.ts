/** A copy of a plain delete that comes after its typed key has forgotten its id (RULES T6). */
import * as assert from 'node:assert/strict';
import { RECORD_LIMITS } from '../../src/core/record/record.ts';
import { suite } from '../suite.ts';
import { codeOf } from './cluster.ts';
import { KEY, typed } from './typed-cluster.ts';

const stories = suite('late deletes');

const MANY = RECORD_LIMITS.seenPutsMax + 8;

const busyKey = () => {
  const made = typed();
  const { ask, run, putOf, first } = made;
  const read = () =>
    ask(first, { type: 'get', key: KEY, typed: true, strict: false, timeoutMs: 3000 }, 50).context;
  const deleteOf = (contexts) => putOf(first, '', { value: 'tombstone', contexts });
  const apply = (request, at = first) => assert.equal(codeOf(ask(at, request, 200)), 'applied');
  const write = (lineOf, count = MANY) => {
    for (let index = 0; index < count; index++)
      assert.match(`${run(first, lineOf(index), {}, 100)}`, /^(\d+|OK)$/);
  };
  return { ...made, read, deleteOf, apply, write };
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
}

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
  const { run, first, read, deleteOf, apply, write } = busyKey();
  const requests = [1, 2].map(() => {
    run(first, 'incr');
    const request = deleteOf([read()]);
    apply(request);
    return request;
  });
  write(() => 'incr');
  for (const [index, request] of requests.entries()) {
    apply(request);
    assert.equal(run(first, 'incr'), MANY + 1 + index);
  }
});

stories('a late copy spares the new key although its client is 900 ms ahead', () => {
  const { run, first, read, deleteOf, apply, write } = busyKey();
  run(first, 'incr');
  const request = deleteOf([read()]);
  request.writtenAt += 900;
  apply(request);
  write(() => 'incr');
  apply(request);
  assert.equal(run(first, 'incr'), MANY + 1);
});

stories('a late copy removes a sibling of the old key, and spares that of the new one', () => {
  const { world, run, first, second, read, deleteOf, apply, write } = busyKey();
  run(first, 'sadd old');
  const heal = world.cutOff([world.hosts[second]]);
  world.clock.advance(10_000);
  assert.equal(run(second, 'sadd unseen', { w: 1 }, 3000), 1);
  const request = deleteOf([read()]);
  apply(request);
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
