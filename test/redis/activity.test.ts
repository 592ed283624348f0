/** What the Redis port records of slow commands. */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { listingOf, portWith } from './mock-port.ts';

const test = suite('slow Redis commands');

const countOf = ({ meters }) => meters.durations.reduce((sum, each) => sum + each.buckets.count, 0);

test('a command of many requests is one entry, and each request is counted once', () => {
  const { client, asked, time, activity } = portWith({ slowRequestMs: 100 });
  client.send('CLIENT SETNAME shop', 'MGET a b', 'PING');
  asked[0].answer(null);
  time.advance(200);
  asked[1].answer(null);
  const entries = activity.slowLog.newest();
  assert.deepEqual(
    entries.map((each) => [each.op, each.command, each.key, each.client.name]),
    [['operate', 'mget', 'b', 'shop']],
  );
  client.send('INCR n', 'INCR n');
  asked[2].answer(1n, 2n);
  assert.equal(countOf(activity), 3);
});

test('a slow log that throws fails no command', () => {
  const { client, asked, time, activity } = portWith({ slowRequestMs: 100 });
  activity.slowLog.add = () => assert.fail('planted');
  for (let commands = 0; commands < 2; commands++) {
    client.send('GET a');
    time.advance(200);
    asked[commands].answer(null);
  }
  assert.deepEqual(
    activity.logged.map(({ event }) => event),
    ['observer.failed'],
  );
});

test('a slow page of a scan is logged, but only its command is kept', async () => {
  const { client, asked, time, activity } = portWith({ slowRequestMs: 100, partitions: 1 });
  client.send('KEYS *');
  for (let turns = 0; turns < 5; turns++) {
    await new Promise(setImmediate);
    time.advance(200);
    asked.shift()?.reply({ type: 'keys', keys: [] });
  }
  const commands = [activity.logged, activity.slowLog.newest()].map((all) =>
    all.map(({ command }) => command),
  );
  assert.deepEqual(commands, [['scan', 'keys'], ['keys']]);
});

test('the encoding of a reply counts, and the wait for its reader does not', () => {
  const { connect, asked, time, clock, activity } = portWith({ slowRequestMs: 100 });
  const { result, decoded } = listingOf(100_000);
  const nowMs = clock.monotonicMs.bind(clock);
  clock.monotonicMs = () => nowMs() + decoded.count / 200;
  const client = connect({ isSlow: true });
  client.send('SMEMBERS s');
  asked[0].answer(result);
  let waits = 0;
  for (; client.unreadBytes > 0; waits++) {
    time.advance(1000);
    client.read(Infinity);
    time.advance(1);
  }
  assert.ok(waits > 1);
  const [{ ms }] = activity.slowLog.newest();
  assert.ok(ms >= 500 && ms < 600, `${ms} ms`);
  assert.ok(Math.abs(1000 * activity.meters.durations[0].buckets.sum - ms) < 2);
});

test.run();
