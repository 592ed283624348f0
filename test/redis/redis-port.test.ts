/** The Redis port on a virtual clock, in front of a node whose replies the test gives. */
import * as assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { parseGrant } from '../../src/core/access/access.ts';
import { bytesOfString } from '../../src/core/base/ids.ts';
import { tokenHash } from '../../src/node/clients/client-api/client-access.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { failureOf } from '../../src/redis/requests/failures.ts';
import { EPOCH_MS } from '../../src/sim/runtime/clock.ts';
import { suite } from '../suite.ts';
import { listingOf, portWith, times } from './mock-port.ts';
import { encoded } from './resp-client.ts';

const redis = suite('the Redis port');

/** A token that is named like its one grant. */
const token = (name, more = {}) => ({
  name,
  hash: tokenHash(nodeDigest, name),
  grants: [parseGrant(name)],
  ...more,
});

redis('a pipeline runs across keys at once, in order for each key, and replies in order', () => {
  const { client, asked, texts } = portWith();
  client.send('INCR a', 'INCR b', 'PING');
  client.send('DECR a', 'STRLEN a');
  assert.deepEqual(texts(), ['a: incr', 'b: incr']);
  asked[1].answer(2n);
  assert.deepEqual(client.heard(), []);
  asked[0].answer(1n);
  assert.deepEqual(client.heard(), [':1', ':2', '+PONG']);
  assert.equal(asked[2].text, 'a: decr strlen');
  asked[2].answer(3n, 4n);
  assert.deepEqual(client.heard(), [':3', ':4']);
});

redis('writes that waited through a stall are refused, in the socket or behind their key', () => {
  const { client, asked, texts, time, stall } = portWith();
  client.send('INCR a');
  client.send('SET a old');
  stall();
  client.send('SET b old', 'STRLEN c');
  time.advance(200);
  client.send('DECR a');
  for (const at of [0, 1, 2]) asked[at].answer(1n);
  assert.deepEqual(texts(), ['a: incr', 'c: strlen', 'a: decr']);
  assert.deepEqual(client.heard(), [':1', '-REFUSED', '-REFUSED', ':1', ':1']);
});

/** With so much input waiting, a connection is not read on. */
const LONG_SET = `SET long ${'x'.repeat(40_000)}`;

redis('a connection that was not read during a stall and soon after it is closed', () => {
  const { client, connect, asked, time, stall } = portWith({ inFlightMax: 1 });
  client.send('INCR a', 'FLUSHDB');
  client.send(LONG_SET);
  stall();
  connect().send('PING');
  time.advance(200);
  asked[0].answer(1n);
  assert.deepEqual(client.heard(), [':1', '-REFUSED', '-REFUSED']);
  assert.deepEqual([asked.length, client.state], [1, 'ended']);
});

redis('HELLO changes the protocol only of the replies after it, also of inline commands', () => {
  const { client, asked } = portWith();
  client.write('GET a\r\nHELLO 3\r\nGET "b c"\n');
  asked[0].answer(null);
  asked[1].answer(null);
  const [before, hello, after] = client.heard();
  assert.deepEqual([before, hello[0], after, asked[1].text], ['nil', '%', '_', 'b c: get']);
});

redis('MULTI makes one operation of each key, and one can fail alone', () => {
  const { client, asked, texts } = portWith();
  client.send('MULTI', 'INCR a', 'INCR b', 'EXPIRE a 5');
  assert.deepEqual([texts(), client.heard()], [[], ['+OK', ...times(3, '+QUEUED')]]);
  client.send('EXEC');
  assert.deepEqual(texts(), ['a: incr expire', 'b: incr']);
  asked[0].answer(7n, 1n);
  asked[1].fail('QUORUM_NOT_MET', 'refused');
  assert.deepEqual(client.heard(), [['*', ':7', '-REFUSED', ':1']]);
});

redis('a command after EXEC sees what the transaction did to the connection', () => {
  const { client, asked } = portWith();
  client.send('MULTI', 'INCR a', 'CLIENT SETNAME me', 'EXEC', 'CLIENT GETNAME');
  asked[0].answer(1n);
  assert.deepEqual(client.heard().slice(-2), [['*', ':1', '+OK'], '$me']);
});

redis('a transaction with a bad command, or beyond a limit, runs nothing', () => {
  for (const [config, commands, error] of [
    [{}, ['XADD a 1'], '-ERR'],
    [{}, times(10_000, 'INCR a'), '-TOOLARGE'],
    [{ links: { clientFrameBytesMax: 100 } }, times(2, `SET a ${'x'.repeat(60)}`), '-TOOLARGE'],
    [{ clientBufferBytesMax: 1000 }, [`SET b ${'x'.repeat(1000)}`], '-TOOLARGE'],
  ]) {
    const { client, asked } = portWith(config);
    client.send('MULTI', 'INCR a', ...commands, 'EXEC');
    assert.deepEqual([client.heard().slice(-2), asked], [[error, '-EXECABORT'], []]);
  }
});

redis('after a refused SELECT no command touches data, until SELECT 0 or RESET', () => {
  const data = 'GET a|MSET a 1|EVAL return 1 a|SCAN 0|KEYS *|DBSIZE|FLUSHDB|FLUSHALL'.split('|');
  for (const cure of ['SELECT 0', 'RESET']) {
    const { client, texts } = portWith();
    client.send('SELECT 16', ...data, 'PING', 'MULTI', 'DEL a', 'EXEC');
    assert.deepEqual(client.heard(), [...times(9, '-ERR'), '+PONG', '+OK', '-ERR', '-EXECABORT']);
    client.send(cure, 'GET b');
    assert.deepEqual(texts(), ['b: get']);
  }
});

redis('a refused SELECT aborts its transaction', () => {
  const { client, asked } = portWith();
  client.send('MULTI', 'DEL a', 'SELECT 16', 'DEL b', 'EXEC', 'DEL c');
  assert.deepEqual([client.heard().slice(-2), asked], [['-EXECABORT', '-ERR'], []]);
});

redis('a transaction shares an operation only with commands that have small replies', () => {
  const { client, asked, texts } = portWith();
  const transaction = ['MULTI', 'INCR a', 'TTL a', 'EXEC'];
  client.send(...transaction, ...transaction, 'GET a', ...transaction);
  asked[0].answer(...times(5, 1n));
  assert.deepEqual(texts(), ['a: incr ttl incr ttl get', 'a: incr ttl']);
});

redis('an unknown outcome is told apart from a refusal, and is never repeated', () => {
  const { client, asked, time } = portWith();
  client.send('GET a', 'INCR a', 'INCR b', 'INCR c');
  asked[0].fail('TIMEOUT', 'unknown');
  asked[1].fail('QUORUM_NOT_MET', 'refused');
  asked[2].fail('OVERLOADED', 'unknown');
  time.advance(60_000);
  assert.deepEqual(client.heard(), ['-REFUSED', '-UNKNOWN', '-REFUSED', '-UNKNOWN']);
  assert.equal(asked.length, 3);
});

redis('reads do not fail with the writes of their batch, unless they could see a later one', () => {
  const { client, asked, texts } = portWith();
  client.send('TTL a', 'INCR a', 'STRLEN a', 'TTL b', 'INCR b', 'STRLEN b');
  client.send('DECR a');
  asked[0].fail('QUORUM_NOT_MET', 'refused');
  asked[1].fail('TIMEOUT', 'unknown');
  assert.deepEqual(texts().slice(2), ['a: ttl strlen', 'b: strlen']);
  asked[2].answer(1n, 2n);
  asked[3].fail('TIMEOUT', 'unknown');
  assert.deepEqual(client.heard(), [':1', '-REFUSED', ':2', '-REFUSED', '-UNKNOWN', '-REFUSED']);
  assert.deepEqual(texts().slice(4), ['a: decr']);
});

redis('the error of a read never says that it may have been applied', () => {
  const message = 'it may have been applied';
  const lost = { code: 'CONNECTION_LOST', message, details: { outcome: 'unknown' } };
  assert.doesNotMatch(failureOf(lost, 'read').text, /applied/);
});

redis('a full disk does not refuse a DEL for the SET behind it', () => {
  const { client, asked, texts } = portWith();
  client.send('DEL a', 'SET a 1');
  asked[0].fail('INSUFFICIENT_STORAGE', 'refused');
  asked[1].answer(1n);
  asked[2].fail('INSUFFICIENT_STORAGE', 'refused');
  assert.deepEqual(texts(), ['a: del set', 'a: del', 'a: set']);
  assert.deepEqual(client.heard(), [':1', '-REFUSED']);
});

redis('a write of several keys is refused only if all of them were', () => {
  const { client, asked } = portWith();
  client.send('DEL a b', 'DEL c d');
  asked[0].answer(1n);
  for (const each of asked.slice(1)) each.fail('QUORUM_NOT_MET', 'refused');
  assert.deepEqual(client.heard(), ['-UNKNOWN', '-REFUSED']);
});

redis('a command waits for an overloaded node, and goes on with the time that it has left', () => {
  const outcomeAfter = (overloadedMs, command) => {
    const { client, asked, time } = portWith({
      intercept: (handle) => (request, reply, deadline) =>
        time.nowMs < overloadedMs
          ? reply({ type: 'failed', code: 'OVERLOADED', details: {} })
          : handle(request, reply, deadline),
    });
    client.send(command);
    time.advance(DEFAULT_CONFIG.requestTimeoutMs + 100);
    return [...asked.map(({ leftMs }) => leftMs), ...client.heard()];
  };
  assert.deepEqual(outcomeAfter(3000, 'INCR a'), [2000]);
  assert.deepEqual(outcomeAfter(4900, 'INCR a'), ['-REFUSED']);
  assert.deepEqual(outcomeAfter(4900, 'GET a'), [100]);
  assert.deepEqual(outcomeAfter(6000, 'GET a'), ['-REFUSED']);
});

redis('the time of a command starts when it leaves the queue of its key', () => {
  const { client, asked, time } = portWith();
  client.send('INCR a');
  client.send('DECR a');
  time.advance(4900);
  asked[0].answer(1n);
  assert.equal(asked[1].leftMs, DEFAULT_CONFIG.requestTimeoutMs);
});

redis('the keys of a command that begin after a stall are not written', () => {
  const { client, asked, time, stall } = portWith({ inFlightMax: 1 });
  client.send('MSET a 1 b 2');
  stall();
  time.advance(200);
  asked[0].answer(null);
  assert.deepEqual([asked.length, client.heard()], [1, ['-UNKNOWN']]);
});

redis('nothing runs before a valid token, or after RESET', () => {
  const { client, asked } = portWith({ tokens: [token('admin')] });
  client.send('GET a', 'HELLO 3', 'AUTH x', 'HELLO 3 AUTH default x', 'PING');
  assert.deepEqual(client.heard(), ['-NOAUTH', '-NOAUTH', '-WRONGPASS', '-WRONGPASS', '-NOAUTH']);
  client.send('AUTH anyone admin', 'PING', 'RESET', 'GET a');
  assert.deepEqual([client.heard(), asked], [['+OK', '+PONG', '+RESET', '-NOAUTH'], []]);
});

redis('roles and prefixes hold for each key, in transactions and for scripts', () => {
  for (const [grant, allowed, denied] of [
    ['read', 'MGET a b', 'SET a 1|GETEX a|GETDEL a|EVAL return 1 a|EVAL return 0'],
    [
      'write:a',
      'MSET a 1 ab 2',
      'GET b|MSET a 1 b 2|DEL a b|EVAL return 1 b|SCAN 0|KEYS a*|DBSIZE',
    ],
    ['write', 'DEL a b', 'FLUSHDB|FLUSHALL|SCRIPT FLUSH'],
  ]) {
    const { client, asked } = portWith({ tokens: [token(grant)] });
    for (const command of denied.split('|')) {
      client.send(`AUTH ${grant}`, command, 'MULTI', command, 'EXEC');
      assert.deepEqual(client.heard(), ['+OK', '-NOPERM', '+OK', '-NOPERM', '-EXECABORT'], command);
    }
    assert.equal(asked.length, 0);
    client.send(allowed);
    assert.equal(asked.length, 2);
  }
});

redis("a token's prefix holds in every database", () => {
  const { client, texts } = portWith({ tokens: [token('write:a')] });
  client.send('AUTH write:a', 'SELECT 3', 'GET b', 'GET a');
  assert.deepEqual(client.heard(), ['+OK', '+OK', '-NOPERM']);
  assert.deepEqual(texts(), ['"a" in database 3: get']);
});

redis('a token that has expired loses its connection', () => {
  const { client, asked, time } = portWith({
    tokens: [token('read', { expiresAtMs: EPOCH_MS + 60_000 })],
  });
  client.send('AUTH read');
  time.advance(60_000);
  assert.equal(client.state, 'open');
  client.send('GET a');
  assert.deepEqual([client.state, asked], ['cut', []]);
});

redis('without a token a client has little time, few commands and small ones', () => {
  const { client: silent, connect, time } = portWith({ tokens: [token('admin')] });
  const [guessing, large] = [connect(), connect()];
  guessing.send(...times(16, 'AUTH x'), 'AUTH admin');
  assert.deepEqual([guessing.heard().at(-1), guessing.state], ['-NOAUTH', 'ended']);
  large.write('*2\r\n$4\r\nAUTH\r\n$20000\r\n');
  assert.deepEqual([large.heard(), large.state, silent.state], [['-ERR'], 'ended', 'open']);
  time.advance(DEFAULT_CONFIG.helloTimeoutMs);
  assert.equal(silent.state, 'cut');
});

redis('a connection that begins like HTTP is closed before anything runs', () => {
  const { connect, asked } = portWith();
  for (const method of ['GET', 'POST', 'OPTIONS', 'SET']) {
    const page = connect();
    page.write(`${method} / HTTP/1.1\r\nHost: localhost\r\n\r\nSET a 1\r\n`);
    assert.deepEqual([page.state, page.heard(), asked], ['cut', [], []]);
  }
});

redis("coterie's own client is told that it has the wrong port, and runs nothing", () => {
  const { client, asked } = portWith();
  client.write('GET /v1 HTTP/1.1\r\nUpgrade: websocket\r\n\r\nSET a 1\r\n');
  assert.deepEqual([client.state, client.heard(), asked], ['ended', ['-ERR'], []]);
});

redis('a command that is too large is refused, and a nested one ends the connection', () => {
  const { client, asked } = portWith({ links: { clientFrameBytesMax: 2000 } });
  client.send(
    `SET a ${'x'.repeat(2000)}`,
    ['SADD', ...times(100_000, '')],
    `GET ${'k'.repeat(1025)}`,
    'PING',
  );
  assert.deepEqual(client.heard(), ['-TOOLARGE', '-TOOLARGE', '-ERR', '+PONG']);
  client.write(`*1\r\n${encoded('GET a')}`);
  assert.deepEqual([client.heard(), client.state, asked], [['-ERR'], 'ended', []]);
});

redis('a command of many keys may be as large as a transaction, and is planned in slices', () => {
  const { client, asked, turns } = portWith({ clientBufferBytesMax: 6 << 20 });
  const keys = Array.from({ length: 25_000 }, (_, at) => `${at}`.padEnd(100, 'k'));
  client.send(['UNLINK', ...keys, ...keys], ['UNLINK', ...keys]);
  for (const each of asked) each.answer(1n);
  assert.deepEqual(client.heard(), ['-TOOLARGE', ':25000']);
  assert.ok(turns.counts.waits >= 5, `${turns.counts.waits} waits`);
});

redis('a long reply is decoded only as the client reads, and nothing overtakes it', () => {
  const { client, asked, time } = portWith();
  const { decoded, result } = listingOf(50_000);
  client.send('SMEMBERS a', 'PING');
  client.unreadBytes = 1 << 20;
  asked[0].answer(result);
  assert.ok(decoded.count < 100, `${decoded.count} items`);
  client.send('PING');
  assert.deepEqual([client.heard(), client.isRead], [[], true]);
  client.unreadBytes = 0;
  client.events.sent();
  time.advance(1);
  const [members, ...others] = client.heard();
  assert.deepEqual(
    [members.length, members.at(-1), others],
    [1 + 50_000, '$member 49999', ['+PONG', '+PONG']],
  );
});

redis('sets are combined as they arrive, a few at a time, whatever they take together', () => {
  const { client, asked } = portWith({ clientBufferBytesMax: 200_000 });
  client.send('SDIFF a b c d e f');
  for (const at of [0, 1, 2, 3, 4, 5]) {
    assert.ok(asked.length <= at + 3);
    asked[at].answer(listingOf(at === 0 ? 5000 : 4999).result);
  }
  client.send('SINTERCARD 4 a b c d', 'SUNION a b c');
  for (let at = 6; at < 13; at++)
    asked[at].answer(listingOf(5000, (n) => `${at < 10 || at} ${n}`).result);
  assert.deepEqual(client.heard(), [['*', '$member 4999'], ':5000', '-TOOLARGE']);
});

redis('the replies to MGET and EXEC have a limit', () => {
  const { client, asked } = portWith({ clientBufferBytesMax: 1000, allClientsBytesMax: 1e6 });
  client.send('MGET a b');
  for (const each of asked) each.answer(new Uint8Array(600));
  assert.deepEqual(client.heard(), ['-TOOLARGE']);
  client.send('MULTI', 'COMMAND', 'COMMAND', 'EXEC');
  assert.equal(client.heard().at(-1)[2], '-TOOLARGE');
});

redis('with too many keys in flight it stops reading, and refuses nothing', () => {
  const { client, asked } = portWith({ inFlightMax: 2 });
  client.send('DEL a b c', 'INCR d');
  client.send(LONG_SET);
  assert.deepEqual([asked.length, client.isRead], [2, false]);
  for (const each of asked) each.answer(1n);
  assert.deepEqual([client.heard(), client.isRead], [[':3', ':1', ':1'], true]);
});

redis('the rates of a connection and of a token slow a client down', () => {
  const rate = { requestsPerSecondMax: 10 };
  for (const config of [rate, { tokens: [token('read', rate)] }]) {
    const { client, asked, time } = portWith(config);
    client.send('AUTH read', ...Array.from({ length: 30 }, (_, at) => `TTL k${at}`));
    time.advance(1000);
    assert.ok(asked.length <= 20, `${asked.length} commands`);
    time.advance(2000);
    assert.deepEqual([asked.length, client.heard()], [30, ['+OK']]);
  }
});

redis('a client with many unread replies waits until it reads', () => {
  const { connect, texts, time } = portWith({ clientBufferBytesMax: 1000 });
  const [slow, stuck] = [connect(), connect()];
  for (const [name, client] of Object.entries({ slow, stuck })) {
    client.events.received(bytesOfString('PING\r\n'));
    client.unreadBytes = 501;
    client.send(`GET ${name}`);
  }
  assert.deepEqual(texts(), []);
  slow.unreadBytes = 0;
  slow.events.sent();
  time.advance(2 * DEFAULT_CONFIG.links.heartbeatMs);
  assert.deepEqual([texts(), slow.state, stuck.state], [['slow: get'], 'open', 'open']);
});

/** A connection has room for four values, and all of them together for 128. */
const SMALL_BUFFERS = { valueBytesMax: 1000, clientBufferBytesMax: 8000 };
const keys = (count) => Array.from({ length: count }, (_, at) => `k${at}`);
const gets = (count) => keys(count).map((key) => `GET ${key}`);

redis('a read in flight counts as an unread value', () => {
  for (const commands of [gets(100), [['MGET', ...keys(100)]], ['MULTI', ...gets(20), 'EXEC']]) {
    const { client, asked } = portWith(SMALL_BUFFERS);
    client.send(...commands);
    assert.equal(asked.length, 4);
    asked[1].answer(new Uint8Array(1000));
    assert.equal(asked.length, 4);
    for (const each of asked) if (each !== asked[1]) each.answer(null);
    assert.equal(client.heard().length, commands.length);
  }
});

redis('connections with small replies share room for more reads, and each may have one', () => {
  const { connect, asked } = portWith(SMALL_BUFFERS);
  const readsOfNext = () => {
    const client = connect();
    client.send('GET small');
    asked.pop().answer(null);
    const before = asked.length;
    client.send(...gets(100));
    return asked.length - before;
  };
  assert.deepEqual(times(19).map(readsOfNext), [32, ...times(16, 4), 1, 1]);
  for (const each of asked) each.answer(null);
  assert.equal(readsOfNext(), 32);
});

/** A client that has not read its replies, and writes on for as long as the port reads. */
const writerOf = ({ connect, time }, commands, pauseMs) => {
  const client = connect();
  client.send('PING');
  client.unreadBytes = 4001;
  for (client.written = 0; client.isRead && client.written < commands.length;) {
    client.send(commands[client.written++]);
    time.advance(pauseMs);
  }
  client.heard();
  return client;
};

redis('a client may write a long pipeline, slowly, before it reads', () => {
  const world = portWith(SMALL_BUFFERS);
  const echoes = keys(50).map((key) => `ECHO ${key}`);
  const client = writerOf(world, echoes, DEFAULT_CONFIG.links.heartbeatMs);
  client.events.ended();
  world.time.advance(1);
  assert.deepEqual([client.written, client.state], [50, 'open']);
  client.unreadBytes = 0;
  client.events.sent();
  world.time.advance(1);
  assert.deepEqual([client.heard(), client.state], [keys(50).map((key) => `$${key}`), 'ended']);
});

redis('such pipelines take half of the memory at most, and go on when there is room', () => {
  const world = portWith(SMALL_BUFFERS);
  const commands = times(100, `ECHO ${'x'.repeat(10_000)}`);
  const [first, second] = times(2).map(() => writerOf(world, commands, 0));
  assert.deepEqual([first.isRead, second.isRead, second.written], [false, false, 1]);
  assert.ok(first.written >= 6 && first.written <= 7, `${first.written} commands`);
  first.events.closed();
  world.time.advance(1);
  world.port.review();
  world.time.advance(1);
  assert.deepEqual([second.isRead, second.state], [true, 'open']);
});

redis('if all connections together hold too much, the largest is cut off', () => {
  const { connect } = portWith({ clientBufferBytesMax: 10_000 });
  const clients = [9000, ...times(19, 8000)].map((bytes) => {
    const client = connect();
    client.send('MULTI', `SET a ${'x'.repeat(bytes)}`);
    return client;
  });
  assert.deepEqual(
    clients.map(({ state }) => state),
    ['cut', ...times(19, 'open')],
  );
});

redis('many small holders count, too', () => {
  const { connect, budget } = portWith({ clientBufferBytesMax: 64_000, allClientsBytesMax: 1 });
  const clients = times(300).map(connect);
  for (const client of clients) client.send('MULTI', `SET a ${'x'.repeat(1000)}`);
  const open = clients.filter(({ state }) => state === 'open').length;
  assert.ok(open > 100 && open <= 192 && budget.heldBytes <= 192_000, `${open} are open`);
});

redis('large commands of many connections are read a few at a time, and all of them run', () => {
  const { connect, budget, asked, time } = portWith({
    clientBufferBytesMax: 2_000_000,
    allClientsBytesMax: 8_000_000,
    links: { clientFrameBytesMax: 500_000 },
  });
  const command = encoded(['SET', 'k', 'x'.repeat(400_000)]);
  const writers = times(40).map(() => ({ client: connect(), at: 0 }));
  let [most, answered] = [0, 0];
  for (let round = 0; round < 1000 && answered < 40; round++) {
    for (const writer of writers.filter(({ client, at }) => client.isRead && at < command.length))
      writer.client.write(command.slice(writer.at, (writer.at += 40_000)));
    most = Math.max(most, budget.heldBytes);
    while (answered < asked.length) asked[answered++].answer(null);
    time.advance(1);
  }
  assert.deepEqual([answered, budget.counts.cuts, budget.heldBytes], [40, 0, 0]);
  assert.ok(most > 4_000_000 && most < 8_000_000, `${most} bytes`);
});

redis('a length that is merely announced takes no memory, and a word counts once it does', () => {
  const { connect, budget } = portWith();
  const before = process.memoryUsage().arrayBuffers;
  const clients = times(100).map(connect);
  for (const client of clients) client.write('*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000000\r\nx');
  assert.ok(process.memoryUsage().arrayBuffers - before < 1e7 && budget.heldBytes < 1e5);
  for (const piece of ['x'.repeat(40_000), 'x']) clients[0].write(piece);
  assert.ok(budget.heldBytes > 1e6);
});

redis('a long word is whole, however its pieces are cut', () => {
  const word = Array.from({ length: 20_000 }, (_, at) => at).join('');
  const command = encoded(['ECHO', word]);
  for (const size of [22, 999, 33_000, 65_536]) {
    const { client } = portWith();
    for (let at = 0; at < command.length; at += size) client.write(command.slice(at, at + size));
    assert.ok(client.heard()[0] === `$${word}`, `pieces of ${size}`);
  }
});

redis('a command or transaction of many keys counts until all of them are under way', () => {
  const value = 'x'.repeat(10_000);
  const mset = [['MSET', ...keys(50).flatMap((key) => [key, value])]];
  for (const commands of [
    mset,
    ['MULTI', ...keys(50).map((key) => `SET ${key} ${value}`), 'EXEC'],
  ]) {
    const { client, asked, budget } = portWith({ inFlightMax: 2 });
    client.send(...commands);
    assert.ok(asked.length === 2 && budget.heldBytes > 500_000, `${budget.heldBytes} bytes`);
    for (const each of asked) each.answer(null);
    assert.deepEqual([asked.length, budget.heldBytes], [50, 0]);
  }
});

redis('commands in flight count, and while memory is short their connection is not read', () => {
  const { client, asked } = portWith({ clientBufferBytesMax: 10_000, allClientsBytesMax: 90_000 });
  client.send(`SET a ${'x'.repeat(10_000)}`);
  assert.equal(client.isRead, true);
  client.send(`SET b ${'x'.repeat(10_000)}`);
  assert.equal(client.isRead, false);
  asked[0].answer(null);
  assert.equal(client.isRead, true);
});

redis('a client that has ended its input still gets its replies', () => {
  const { client, asked } = portWith({ inFlightMax: 1 });
  client.send('INCR a', 'INCR b');
  client.events.ended();
  for (const each of asked) each.answer(1n);
  assert.deepEqual([client.heard(), client.state], [[':1', ':1'], 'ended']);
});

redis('a stopping port answers the commands that it has taken, and takes no more', () => {
  const { port, client, connect, asked } = portWith();
  const idle = connect();
  let isDrained = false;
  client.send('INCR a');
  port.stop.on.stopping();
  port.stop.drain(() => (isDrained = true));
  client.send('INCR b');
  assert.deepEqual([idle.state, client.state, isDrained], ['ended', 'open', false]);
  asked[0].answer(1n);
  assert.deepEqual(
    [client.heard(), client.state, isDrained, asked.length],
    [[':1'], 'ended', true, 1],
  );
});

redis(
  'a script without a key runs at the port, and one that does not compile is not loaded',
  () => {
    const { client, asked } = portWith();
    client.send(
      'EVAL return(ARGV[1]) 0 x',
      'SCRIPT LOAD return+',
      `SCRIPT EXISTS ${hash('sha1', 'return+')}`,
    );
    assert.deepEqual([client.heard(), asked], [['$x', '-ERR', ['*', ':0']], []]);
  },
);

redis('a script is remembered only if it compiles, and its token may run it', () => {
  const { client } = portWith({ tokens: [token('read'), token('write:a')] });
  for (const [grant, command] of [
    ['read', 'EVAL return 1 a'],
    ['read', 'EVAL return -1'],
    ['read', 'SCRIPT LOAD return'],
    ['write:a', 'EVAL return 1 b'],
  ]) {
    client.send(`AUTH ${grant}`, command, `SCRIPT EXISTS ${hash('sha1', 'return')}`);
    assert.deepEqual(client.heard(), ['+OK', '-NOPERM', ['*', ':0']], command);
  }
  client.send('SCRIPT LOAD return');
  assert.deepEqual(client.heard(), [`$${hash('sha1', 'return')}`]);

  const { client: other } = portWith();
  other.send('EVAL return+ 0', `SCRIPT EXISTS ${hash('sha1', 'return+')}`);
  assert.deepEqual(other.heard(), ['-ERR', ['*', ':0']]);
  other.send('MULTI', 'EVAL return(1) 0', `EVALSHA ${hash('sha1', 'return(1)')} 0`, 'EXEC');
  assert.deepEqual(other.heard().at(-1), ['*', ':1', ':1']);
});

redis('loading scripts counts against the rate of a token, also in a transaction', () => {
  for (const [first, command] of [
    ['PING', 'SCRIPT LOAD return'],
    ['MULTI', 'SCRIPT LOAD return'],
    ['MULTI', 'EVAL return 0'],
    ['MULTI', 'EVAL return 1 a'],
  ]) {
    const { client, time } = portWith({ tokens: [token('write', { requestsPerSecondMax: 10 })] });
    client.send('AUTH write', first, ...times(30, command));
    assert.equal(client.heard().length, 12, command);
    time.advance(3000);
    assert.equal(client.heard().length, 20, command);
  }
});

redis('a command that waits for a cluster feature holds up no other connection', () => {
  const refusal = { type: 'failed', code: 'NOT_READY', details: { feature: 'collections' } };
  const { client, connect, texts, time } = portWith({
    intercept: (handle) => (request, reply, deadline) =>
      request.commands[0].name === 'zcard' ? reply(refusal) : handle(request, reply, deadline),
  });
  client.send('ZCARD z');
  connect().send('INCR a');
  assert.deepEqual(texts(), ['a: incr']);
  time.advance(DEFAULT_CONFIG.requestTimeoutMs + 100);
  assert.deepEqual(client.heard(), ['-REFUSED']);
});

redis.run();
