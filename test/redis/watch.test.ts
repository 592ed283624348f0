/** What the port asks of its node for WATCH, and when (RULES T13). Whole clusters are in sim/redis-watch-stories. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { parseGrant } from '../../src/core/access/access.ts';
import { bytesOfString } from '../../src/core/base/ids.ts';
import { withKnobs } from '../../src/core/base/knobs.ts';
import { CHANGED } from '../../src/core/datatypes/commands/key-version.ts';
import { OK } from '../../src/core/datatypes/results.ts';
import { tokenHash } from '../../src/node/clients/client-api/client-access.ts';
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

/**
 * Sends the steps of `script` on one connection, to a node whose keys never change, and returns the
 * outcome of each EXEC. `a b > c d` watches `a` and then `b`, and writes `c` and `d` in a transaction.
 */
const outcomesOf = (script) => {
  const { client, asked } = portWith();
  /** Returns the requests that the command caused. */
  const run = (command) => {
    client.send(command);
    for (const { answer, text } of asked)
      answer(...(text.endsWith(': keyversion') ? [V1] : text.split(' ').slice(1).fill(OK)));
    return asked.splice(0).map(({ text }) => text);
  };
  return script.split(' | ').flatMap((step) => {
    if (!step.includes('>')) return (run(step), client.heard(), []);
    const [watched, written] = step.split('>').map((keys) => keys.match(/\w+/g) ?? []);
    for (const key of watched) run(`WATCH ${key}`);
    assert.deepEqual(client.heard(), Array(watched.length).fill('+OK'), step);
    for (const command of ['MULTI', ...written.map((key) => `SET ${key} v`)]) run(command);
    const [requests, reply] = [run('EXEC'), client.heard().at(-1)];
    const guarded = /(\w+).*: keyversion/.exec(requests[0])?.[1];
    if (Array.isArray(reply)) return guarded === undefined ? 'unguarded' : `guards ${guarded}`;
    assert.deepEqual(requests, [], step);
    return reply === NIL_EXEC ? 'nil' : reply.slice(1);
  });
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

watch('after a WATCH of several keys, EXEC fails and runs nothing, however late it comes', () => {
  for (const earlier of [[], ['WATCH k k']]) {
    for (const keys of [
      ['k', 'a'],
      ['a', 'b'],
      ['k', ''],
    ]) {
      const { client, asked, time } = portWith();
      client.send(...earlier);
      asked.pop()?.answer(V1);
      client.send(['WATCH', ...keys]);
      time.advance(4000);
      client.send(...WRITE);
      const heard = [keys.includes('') ? '-ERR' : '+OK', '+OK', '+QUEUED', '-CROSSSLOT'];
      assert.deepEqual([client.heard().slice(earlier.length), asked], [heard, []]);
    }
  }
});

const SCRIPTS = {
  'after a forgotten WATCH, EXEC is nil, and its retry commits': {
    'WATCH a | b > b | b > b': ['nil', 'guards b'],
    'WATCH a | b > c | b > c': ['nil', 'guards b'],
    'WATCH a | b > a | b > a': ['nil', 'guards b'],
    'WATCH a | b > | b >': ['nil', 'guards b'],
    'WATCH a | > c | WATCH a | WATCH b | > c | > c': ['guards a', 'nil', 'unguarded'],
    'WATCH a | WATCH b | c > c d | c > c d': ['nil', 'guards c'],
    'WATCH a | WATCH b | a > a | a > a': ['nil', 'guards a'],
    'WATCH a | SELECT 1 | a > a | a > a': ['nil', 'guards a'],
    'WATCH a x | b > b | b > b': ['nil', 'guards b'],
    'WATCH a x | WATCH a | b > b | b > b': ['nil', 'guards b'],
  },
  'a WATCH of several keys fails only its own transaction': {
    'WATCH a b | > a | > a | a > a': ['CROSSSLOT', 'unguarded', 'guards a'],
    'WATCH old | WATCH a b | > c | > c': ['CROSSSLOT', 'unguarded'],
    'WATCH a b | UNWATCH | > a': ['unguarded'],
  },
  'a transaction that names two watched keys is CROSSSLOT': {
    'a b > a b | b > b': ['CROSSSLOT', 'guards b'],
    'a b c > b c': ['CROSSSLOT'],
    'WATCH old | WATCH a b | > a b': ['CROSSSLOT'],
    'a b a > a a': ['nil'],
    'WATCH a | WATCH b | SELECT 1 | > a b': ['nil'],
  },
  'the third EXEC in a row with the same watched keys is CROSSSLOT': {
    'a b > b | a b > b | a b > b | a b > b': ['nil', 'nil', 'CROSSSLOT', 'CROSSSLOT'],
    'a b a > a | b a > c | UNWATCH | RESET | a b >': ['nil', 'nil', 'CROSSSLOT'],
    'WATCH x | a b > b | a b > b | a b > b | a b > b': ['nil', 'nil', 'nil', 'CROSSSLOT'],
  },
  'an EXEC with other watched keys, or with none, restarts that count': {
    'a b > b | a b > b | a c > b | a b > b': ['nil', 'nil', 'nil', 'nil'],
    'a b > b | a b > b | a b c > b | a b > b': ['nil', 'nil', 'nil', 'nil'],
    'a b > b | a b > b | b > b | a b > b': ['nil', 'nil', 'guards b', 'nil'],
    'a b > b | a b > b | > b | a b > b': ['nil', 'nil', 'unguarded', 'nil'],
  },
  'UNWATCH and DISCARD forget all keys': {
    'WATCH a | WATCH b | UNWATCH | a > a b': ['guards a'],
    'WATCH a | WATCH b | MULTI | DISCARD | b > a b': ['guards b'],
  },
};

for (const [name, scripts] of Object.entries(SCRIPTS)) {
  watch(name, () => {
    for (const [script, expected] of Object.entries(scripts))
      assert.deepEqual(outcomesOf(script), expected, script);
  });
}

watch('a connection remembers few keys, and commits nothing beyond them', () => {
  const many = Array.from({ length: 100 }, (_, at) => `k${at}`).join(' ');
  assert.deepEqual(outcomesOf(`${many} > k99 | k99 > k99`), ['nil', 'guards k99']);
  const thrice = (step) => outcomesOf([step, step, step].join(' | '));
  assert.deepEqual(thrice(`${many} > k98 k99`), ['nil', 'nil', 'CROSSSLOT']);
  withKnobs({ 'redis.watchLaterKeysMax': 0 }, () => {
    assert.deepEqual(thrice('a b > a b'), ['nil', 'nil', 'CROSSSLOT']);
  });
});

watch('an EXEC after two keys runs no command without a key either', () => {
  const { port, client, asked, texts } = watching();
  client.send('WATCH a', 'MULTI', 'SET a 1', 'PUBLISH c m', 'SELECT 1', 'EXEC', 'GET a');
  assert.deepEqual([client.heard().at(-1), texts()], [NIL_EXEC, ['a: get']]);
  const { values } = port.metrics().find(({ name }) => name.includes('watch_conflicts'));
  assert.deepEqual([values[0].value, asked.length], [1, 1]);
});

watch('an invalid second key is an error, and EXEC runs nothing', () => {
  for (const name of ['', 'x'.repeat(1025)]) {
    const { client, asked } = watching();
    client.send(['WATCH', name], ...WRITE);
    assert.deepEqual([client.heard(), asked], [['-ERR', '+OK', '+QUEUED', NIL_EXEC], []]);
  }
});

watch('a denied second key is an error, and EXEC runs nothing', () => {
  const token = { name: 't', hash: tokenHash(nodeDigest, 't'), grants: [parseGrant('write:k')] };
  const { client, asked } = portWith({ tokens: [token] });
  client.send('AUTH t', 'WATCH k');
  asked.pop().answer(V1);
  client.send('WATCH secret', ...WRITE);
  assert.deepEqual(client.heard(), ['+OK', '+OK', '-NOPERM', '+OK', '+QUEUED', NIL_EXEC]);
  assert.deepEqual(asked, []);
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

watch('a stopping port waits for the transaction of a WATCH that follows a forgotten one', () => {
  for (const key of ['k', 'a']) {
    const { port, client, time } = watching();
    time.advance(10_000);
    client.send(`WATCH ${key}`);
    port.stop.beforeDrain(() => undefined);
    time.advance(2000);
    assert.equal(client.state, 'open', key);
  }
});

watch('a client that forgets one WATCH after another holds up no stop for long', () => {
  const { port, client, time } = watching();
  port.stop.beforeDrain(() => undefined);
  for (let sent = 0; sent < 70; sent++) {
    time.advance(100);
    client.send(`WATCH k${sent}`);
  }
  assert.equal(client.state, 'ended');
});

watch('an abandoned watch holds up no stop for long', () => {
  const { port, client, time } = watching();
  port.stop.beforeDrain(() => undefined);
  time.advance(3100);
  assert.equal(client.state, 'ended');
});

watch.run();
