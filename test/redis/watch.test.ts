/** What the port asks of its node for WATCH, and when (RULES T13). Whole clusters are in sim/redis-watch-stories. */
import * as assert from 'node:assert/strict';
import { bytesOfString } from '../../src/core/base/ids.ts';
import { CHANGED } from '../../src/core/datatypes/commands/key-version.ts';
import { OK } from '../../src/core/datatypes/results.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { suite } from '../suite.ts';
import { portWith } from './mock-port.ts';

const watch = suite('WATCH at the Redis port');
const [V1, V2] = ['one', 'two'].map((version) => bytesOfString(version));
const NIL_EXEC = '*-1';
const WRITE = ['MULTI', 'SET k v', 'EXEC'];

/** A port whose client has watched `k`, and found `V1`. `asked` is empty. */
const watching = (options) => {
  const made = portWith(options);
  made.client.send('WATCH k');
  made.asked.pop().answer(V1);
  assert.deepEqual(made.client.heard(), ['+OK']);
  return made;
};

watch('it runs after the earlier commands, and before the later ones', () => {
  const { client, asked, texts } = portWith();
  client.send('SET a 1', 'WATCH k', 'GET b');
  assert.deepEqual(texts(), ['a: set']);
  asked[0].answer(OK);
  assert.deepEqual(texts(), ['a: set', 'k: keyversion']);
  asked[1].answer(V1);
  assert.equal(texts()[2], 'b: get');
});

watch('the other keys wait for the guard, and later commands for all of them', () => {
  const { client, asked, texts } = watching();
  client.send('MULTI', 'SET a 1', 'INCR k', 'ECHO x', 'EXEC', 'SET a 2');
  assert.deepEqual(texts(), ['k: keyversion incr']);
  asked[0].answer(OK, 1n);
  assert.deepEqual(texts().slice(1), ['a: set']);
  asked[1].answer(OK);
  assert.deepEqual(client.heard().at(-1), ['*', '+OK', ':1', '$x']);
  assert.deepEqual(texts().slice(1), ['a: set', 'a: set']);
});

watch('after a failed guard nothing runs, and the watch is over', () => {
  const { port, client, asked, texts } = watching();
  client.send('MULTI', 'SET a 1', 'PUBLISH c m', 'SELECT 1', 'UNWATCH', 'EXEC', ...WRITE);
  asked[0].answer(CHANGED);
  assert.equal(client.heard()[5], NIL_EXEC);
  assert.deepEqual(texts(), ['k: keyversion', 'k: set']);
  const { values } = port.metrics().find(({ name }) => name.includes('watch_conflicts'));
  assert.equal(values[0].value, 1);
});

watch('a failed operation is one error, and nothing else runs', () => {
  for (const outcome of ['refused', 'unknown']) {
    const { client, asked } = watching();
    client.send('MULTI', 'SET a 1', 'SET k v', 'EXEC');
    asked[0].fail('TIMEOUT', outcome);
    assert.deepEqual([client.heard().at(-1), asked.length], [`-${outcome.toUpperCase()}`, 1]);
  }
});

watch('a read of another version answers, and makes a pipelined EXEC nil', () => {
  const { client, asked, texts } = watching();
  client.send('MGET k a', ...WRITE);
  asked[1].answer(null);
  asked[0].answer(V2, bytesOfString('old'));
  assert.deepEqual(texts(), ['k: keyversion get', 'a: get']);
  assert.deepEqual(client.heard(), [['*', '$old', 'nil'], '+OK', '+QUEUED', NIL_EXEC]);
});

watch('a failed WATCH makes EXEC nil, also after another WATCH', () => {
  const { client, asked } = portWith();
  client.send('WATCH k', 'WATCH k', 'WATCH other', ...WRITE, ['WATCH', ''], ...WRITE);
  asked[0].fail('TIMEOUT', 'refused');
  const nil = ['+OK', '+QUEUED', NIL_EXEC];
  assert.deepEqual(client.heard(), ['-REFUSED', '+OK', '+OK', ...nil, '-ERR', ...nil]);
  assert.equal(asked.length, 1);
});

watch('an old watch makes EXEC nil', () => {
  const { client, asked, time } = watching();
  time.advance(DEFAULT_CONFIG.replica.retryHorizonMs / 2);
  client.send(...WRITE);
  assert.deepEqual([client.heard().at(-1), asked.length], [NIL_EXEC, 0]);
});

watch('a second key is an error, and the first stays guarded', () => {
  const { client, texts } = watching();
  client.send('WATCH k k', 'WATCH a', 'WATCH k a', 'SELECT 1', 'WATCH k', 'MULTI', 'EXEC');
  assert.deepEqual(client.heard(), ['+OK', '-ERR', '-ERR', '+OK', '-ERR', '+OK']);
  assert.deepEqual(texts(), ['k: keyversion']);
});

watch('a WATCH of several keys guards the first, but no transaction that comes much later', () => {
  for (const [pauseMs, expected] of [
    [1000, 'k: keyversion set'],
    [4000, 'k: set'],
  ]) {
    const { client, asked, time, texts } = portWith();
    client.send('WATCH k a');
    asked.pop().answer(V1);
    time.advance(pauseMs);
    client.send(...WRITE);
    assert.deepEqual([client.heard()[0], texts()], ['-ERR', [expected]]);
  }
});

watch('a client that ignores the error of such a WATCH stays guarded', () => {
  for (const [next, results, expected] of [
    ['GET k', [V1, null], 'k: keyversion set'],
    ['WATCH b', [V1], 'b: keyversion'],
  ]) {
    const { client, asked, time, texts } = portWith();
    client.send('WATCH k a');
    asked.pop().answer(V1);
    client.send(next);
    asked.pop().answer(...results);
    time.advance(4000);
    client.send(...WRITE);
    assert.deepEqual(texts(), [expected]);
  }
});

watch('the guard does not count against the limit of a transaction', () => {
  const { client, asked, time } = watching();
  client.send('MULTI', ...Array(10_000).fill('INCR k'), 'EXEC');
  time.advance(1000);
  assert.equal(asked[0].text.split(' ').length, 10_002);
});

watch('a stopping port waits for the transaction of a recent watch', () => {
  const { port, client, asked, time } = watching();
  port.stop.beforeDrain(() => undefined);
  time.advance(2000);
  client.send(...WRITE, 'WATCH k');
  asked[0].answer(OK, OK);
  assert.deepEqual([client.heard().at(-1), client.state, asked.length], [['*', '+OK'], 'ended', 1]);
});

watch('an abandoned watch holds up no stop for long', () => {
  const { port, client, time } = watching();
  port.stop.beforeDrain(() => undefined);
  time.advance(3100);
  assert.equal(client.state, 'ended');
});

watch.run();
