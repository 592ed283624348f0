/** An MGET is one read of many keys, and each key's commands keep their order (RULES A30). */
import * as assert from 'node:assert/strict';
import { suite } from '../../suite.ts';
import { portWith, times } from '../mock-port.ts';

const test = suite('MGET as one read');

const [OLD, NEW] = [Buffer.from('old'), Buffer.from('new')];
const holding = (config) => portWith({ holdsMany: true, ...config });
const keysOf = (many) => many.map(({ keys }) => keys.join(' '));
const mgetOf = (count) => `MGET ${Array.from({ length: count }, (_, at) => `k${at}`).join(' ')}`;

test('only the keys that are not agreed get a GET, and each key is counted once', () => {
  const { client, many, asked, texts, activity, budget } = holding();
  client.send('MGET a b c');
  assert.deepEqual([keysOf(many), texts()], [['a b c'], []]);
  many[0].answer(OLD, undefined, OLD);
  assert.deepEqual([texts(), client.heard()], [['b: get'], []]);
  asked[0].answer(NEW);
  assert.deepEqual(client.heard(), [['*', '$old', '$new', '$old']]);
  const counts = activity.meters.durations.map(({ labels, buckets }) => [labels.op, buckets.count]);
  assert.deepEqual([counts, activity.meters.topKeys(1, 0).asked], [[['operate', 3]], 3]);
  assert.equal(budget.heldBytes, 0);
});

test('after a refusal each key has its own GET', () => {
  const { client, many, texts } = holding();
  client.send('MGET a b');
  many[0].reply({ type: 'failed', code: 'OVERLOADED', details: { outcome: 'refused' } });
  assert.deepEqual([many.length, texts()], [1, ['a: get', 'b: get']]);
});

test('a later write of a key waits for the read, and follows the GET of that key', () => {
  const { client, many, texts } = holding();
  client.send('MGET a b', 'INCR other', 'DEL a');
  assert.deepEqual(texts(), ['other: incr']);
  many[0].answer(undefined, OLD);
  assert.deepEqual(texts(), ['other: incr', 'a: get del']);
});

test('a key with an earlier write in flight is read behind that write', () => {
  const { client, many, asked, texts } = holding();
  client.send('INCR b', 'MGET a b c');
  assert.deepEqual(keysOf(many), ['a c']);
  many[0].answer(OLD, NEW);
  asked.shift().answer(1n);
  assert.deepEqual(texts(), ['b: get']);
  asked.shift().answer(Buffer.from('1'));
  assert.deepEqual(client.heard(), [':1', ['*', '$old', '$1', '$new']]);
});

test('a second MGET shows nothing older than the GET that the first one needed', () => {
  const { client, many, asked } = holding();
  client.send('MGET a b', 'MGET a b');
  many[1].answer(OLD, OLD);
  many[0].answer(undefined, OLD);
  while (asked.length > 0) {
    const { text, answer } = asked.shift();
    answer(...times(text.split(' ').length - 1, NEW));
  }
  assert.deepEqual(client.heard(), times(2, ['*', '$new', '$old']));
});

test('after a large value, keys are read singly until a small one comes', () => {
  const { client, many, asked, texts } = holding();
  client.send('GET large');
  asked.shift().answer(new Uint8Array(6000));
  client.send('MGET a b');
  assert.deepEqual([many.length, texts()], [0, ['a: get', 'b: get']]);
  for (const { answer } of asked.splice(0)) answer(OLD);
  client.send('MGET a b');
  assert.deepEqual(keysOf(many), ['a b']);
});

test('agreed values count as memory while they wait, and towards the limit of a reply', () => {
  const { client, many, budget, time } = holding({ clientBufferBytesMax: 2_000_000 });
  const value = new Uint8Array(4000).fill(120);
  client.send(mgetOf(640));
  many.shift().answer(...times(128, value));
  assert.ok(budget.heldBytes > 128 * 4000, `${budget.heldBytes}`);
  while (many.length > 0) many.shift().answer(...times(128, value));
  time.advance(10);
  assert.deepEqual([client.heard(), budget.heldBytes], [['-TOOLARGE'], 0]);
});

test('each key is charged to the turn', () => {
  const { client, turns } = holding();
  client.send(mgetOf(100));
  assert.ok(turns.counts.steps > 100 * 2000, `${turns.counts.steps}`);
});

test.run();
