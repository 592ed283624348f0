/** A stopping port runs and answers the input of each connection up to one point (RULES D6). */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { portWith, times } from './mock-port.ts';
import { encoded } from './resp-client.ts';

const stop = suite('a stopping Redis port');

/** Tells the port to stop. The result says whether the node may refuse requests by now. */
const begin = (port) => {
  let isDone = false;
  port.stop.beforeDrain(() => (isDone = true));
  return () => isDone;
};

stop('without connections it holds nothing up', () => {
  const { port, client, time } = portWith();
  client.events.closed();
  time.advance(1);
  assert.ok(begin(port)());
});

stop('a connection is served until it pauses', () => {
  const { port, client, time } = portWith();
  const isDone = begin(port);
  for (let count = 0; count < 10; count++) {
    time.advance(20);
    client.send('PING');
  }
  client.write(encoded('PING').slice(0, 10));
  time.advance(120);
  client.write(encoded('PING').slice(10));
  assert.deepEqual([client.heard(), client.state, isDone()], [times(11, '+PONG'), 'open', false]);
  time.advance(110);
  assert.deepEqual([client.state, isDone()], ['ended', true]);
});

stop('without a pause, all that was received runs, queued or not, and nothing later', () => {
  const { port, client, asked, time } = portWith({ inFlightMax: 2 });
  const keys = [...'abcdefgh'];
  for (const key of keys) client.send(`INCR ${key}`);
  const isDone = begin(port);
  time.advance(600);
  client.send('INCR late');
  assert.deepEqual([asked.length, isDone()], [2, false]);
  for (const request of asked) request.answer(1n);
  assert.equal(asked.length, keys.length);
  assert.deepEqual([client.heard(), client.state, isDone()], [times(8, ':1'), 'ended', true]);
});

stop('the input does not end within a transaction', () => {
  const { port, client, asked, time } = portWith();
  client.send('MULTI', 'INCR a');
  begin(port);
  time.advance(2000);
  client.send('INCR a', 'EXEC', 'INCR late');
  asked[0].answer(1n, 2n);
  assert.deepEqual(client.heard(), ['+OK', '+QUEUED', '+QUEUED', ['*', ':1', ':2']]);
  assert.deepEqual([client.state, asked.length], ['ended', 1]);
});

stop('it leaves the node a quarter of the time to hand its keys over', () => {
  const { port, client, time } = portWith({ drainTimeoutMs: 4000 });
  client.send('INCR a');
  const isDone = begin(port);
  time.advance(2990);
  assert.ok(!isDone());
  time.advance(20);
  assert.ok(isDone());
});

stop('when time runs out, each command is answered: refused, unless it has begun to write', () => {
  const { port, client, asked, time, turns } = portWith({ turnStepsMax: 2000 });
  client.send('INCR a', 'INCR b', 'GET c', 'MSET d 1 e 1');
  client.send(...times(100, 'INCR a'), 'FLUSHDB');
  time.advance(100);
  asked[1].answer(7n);
  begin(port);
  const sent = asked.length;
  port.stop.on.stopped();
  turns.stop();
  time.advance(1);
  const expected = ['-UNKNOWN', ':7', '-REFUSED', '-UNKNOWN', ...times(101, '-REFUSED')];
  assert.deepEqual([client.heard(), client.state], [expected, 'ended']);
  asked[0].answer(1n);
  assert.deepEqual([client.heard(), asked.length], [[], sent]);
});

stop.run();
