/** What is remembered of requests, and that it stays cheap when all of them are worth a look. */
import * as assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { keyOfText, nodeId } from '../../../src/core/base/ids.ts';
import { Listing } from '../../../src/core/datatypes/listing.ts';
import { Recorder } from '../../../src/inspector/recorder/recorder.ts';
import { LifeClock, WorldClock } from '../../../src/sim/runtime/clock.ts';
import type { RequestId } from '../../../src/wire/peer-messages.ts';
import { suite } from '../../suite.ts';

const recorders = suite('what is remembered of requests');

const STORIES_PER_SECOND = 20;

const TIMEOUT = { type: 'failed', code: 'TIMEOUT' };
const noWork = () => undefined;

const setup = () => {
  const world = new WorldClock();
  const recorder = new Recorder({ self: nodeId('n1'), clock: new LifeClock(world) });
  let requests = 0;
  /** Runs a request, and `work` for it. */
  const serve = (request, reply, work = coordinate) => {
    const asked = recorder.asked({ key: keyOfText('k'), ...request });
    asked.within(work);
    asked.replied(reply);
  };
  const coordinate = (machine = 'get', event = { type: 'ignored' }) => {
    const ear = recorder.born(++requests, machine, { key: keyOfText('k'), ports: {} });
    ear.heard(event);
    ear.replied(TIMEOUT);
    ear.ended('done');
  };
  const fail = (count: number): void => {
    for (let i = 0; i < count; i++) serve({ type: 'get' }, TIMEOUT);
  };
  return { world, recorder, serve, coordinate, fail };
};

recorders('requests that fail one by one are all remembered', () => {
  const { world, recorder, fail } = setup();
  for (let second = 0; second < 10; second++) {
    fail(STORIES_PER_SECOND);
    world.advance(1000);
  }
  assert.equal(recorder.stories().length, 10 * STORIES_PER_SECOND);
});

recorders('a request has one record with its own title, whatever coordinators it had', () => {
  const { recorder, serve, coordinate } = setup();
  serve({ type: 'put', value: 'tombstone' }, TIMEOUT, () =>
    ['get', 'put'].forEach((it) => coordinate(it)),
  );
  const commands = ['noplain', 'pexpire'].map((name) => ({ name, args: [] }));
  serve({ type: 'operate', commands }, TIMEOUT, noWork);
  assert.deepEqual(
    recorder
      .stories()
      .map(({ command, outcome, coordinators }) => [command, outcome, coordinators]),
    [
      ['delete', 'TIMEOUT', ['get 1', 'put 2']],
      ['pexpire', 'TIMEOUT', []],
    ],
  );
  const replayed = recorder.replay(recorder.stories()[1].cause);
  assert.deepEqual(
    replayed.map(({ type }) => type),
    ['asked', 'answered'],
  );
});

recorders("a range's events are kept unless its page is large", () => {
  const { recorder, serve, coordinate } = setup();
  for (const length of [100, 1000]) {
    const event = { type: 'ignored', page: { rows: Array.from({ length }, () => ({})) } };
    serve({ type: 'range' }, TIMEOUT, () => coordinate('batched-get', event));
  }
  assert.deepEqual(
    recorder
      .stories()
      .map(({ cause }) => recorder.replay(cause).some(({ type }) => type === 'born')),
    [true, false],
  );
});

recorders('a scan is listed once', () => {
  const { recorder, serve } = setup();
  recorder.sample(1);
  for (let partition = 0; partition < 256; partition++)
    serve({ type: 'scan', partition }, { type: 'keys' }, noWork);
  assert.equal(recorder.stories().length, 1);
});

recorders('idle ticks push no request out of the backlog', () => {
  const { recorder, fail } = setup();
  recorder.sample(1);
  fail(1);
  for (let i = 0; i < 10_000; i++) recorder.tell('handoff', { type: 'event', what: 'tick' });
  assert.equal(recorder.backlog(1000)[0].type, 'asked');
});

recorders('of thousands that fail at once a few are', () => {
  const { world, recorder, fail } = setup();
  fail(5000);
  assert.equal(recorder.stories().length, STORIES_PER_SECOND);
  world.advance(1000);
  fail(5000);
  assert.equal(recorder.stories().length, 2 * STORIES_PER_SECOND);
});

recorders('each one that is recorded is, however many there are', () => {
  const { recorder, fail } = setup();
  fail(1000);
  recorder.sample(1);
  fail(100);
  assert.equal(recorder.stories().length, STORIES_PER_SECOND + 100);
});

const LARGE_REPLIES = {
  value: (value) => ({ type: 'value', record: { siblings: [{ value }] } }),
  list: (value) => {
    const size = { count: 1, bytes: value.length, heldBytes: value.length };
    const list = new Listing({ type: 'array', ...size, each: () => [value].values() });
    return { type: 'operated', results: [list] };
  },
};

for (const [name, replyOf] of Object.entries(LARGE_REPLIES))
  recorders(`a request that waits keeps its ended read's story, but no large ${name}`, async () => {
    const { recorder } = setup();
    const asked = recorder.asked({ type: 'get', key: keyOfText('k') });
    const read = () => {
      const value = new Uint8Array(100_000);
      const ear = recorder.born(1, 'get', { key: keyOfText('k'), ports: {} });
      ear.heard({ type: 'answered', reply: replyOf(value) });
      ear.replied(replyOf(value));
      ear.ended('done');
      return new WeakRef(value);
    };
    let held;
    asked.within(() => (held = read()));
    await setImmediate();
    setFlagsFromString('--expose-gc');
    runInNewContext('gc')();
    assert.ok(held.deref() === undefined, 'the value is still held');
    asked.replied(TIMEOUT);
    assert.deepEqual(recorder.stories()[0].coordinators, ['get 1']);
  });

recorders('sampled requests do not push out a failed one', () => {
  const { recorder, serve, fail } = setup();
  fail(1);
  recorder.sample(1);
  for (let i = 0; i < 1000; i++) serve({ type: 'get' }, { type: 'done' }, noWork);
  assert.deepEqual([recorder.stories()[0].why, recorder.stories().length], ['failed', 256]);
});

recorders('and each one whose name was told', () => {
  const { recorder, serve, fail } = setup();
  fail(1000);
  let name;
  serve({ type: 'get' }, TIMEOUT, () => (name = recorder.named(true)));
  fail(1000);
  const names = recorder.stories().map(({ cause }) => cause);
  assert.equal(names.length, STORIES_PER_SECOND + 1);
  assert.ok(names.includes(name));
});

recorders('refusals are kept, and leave room for what is slow or fails', () => {
  const { recorder, serve, fail } = setup();
  for (let i = 0; i < 1000; i++)
    serve({ type: 'put' }, { type: 'failed', code: 'OVERLOADED' }, noWork);
  fail(1000);
  assert.equal(recorder.stories().length, 2 * STORIES_PER_SECOND);
});

recorders('a new life of a node gives its stories no name of the last one', () => {
  const world = new WorldClock();
  const firstNumber = (): number =>
    new Recorder({ self: nodeId('n1'), clock: new LifeClock(world) }).nextNumber();
  const before = firstNumber();
  world.advance(1000);
  assert.notEqual(firstNumber(), before);
});

recorders('they bear the right time after a sleep, and once a wrong clock is set', () => {
  const world = new WorldClock();
  const clock = new LifeClock(world, -7_200_000);
  const recorder = new Recorder({ self: nodeId('n1'), clock });
  clock.skewMs = 0;
  assert.equal(recorder.nowMs(), clock.wallMs());
  clock.sleep(60_000);
  world.advance(60_000);
  assert.equal(recorder.nowMs(), clock.wallMs());
  const beforeMs = recorder.nowMs();
  clock.skewMs = -500;
  assert.equal(recorder.nowMs(), beforeMs, 'a little back does not mix them up');
});

recorders('latencies are counted while nobody watches, for the history', () => {
  const { recorder, fail } = setup();
  fail(10);
  assert.equal(recorder.gauges().latencies['get']?.count, 10);
  assert.equal(recorder.gauges().coordinators['get'], 0);
});

recorders('latencies are those of the last five to ten seconds, short ones too', () => {
  const { world, recorder } = setup();
  recorder.subscribe({ record: () => undefined, story: () => undefined });
  for (let i = 0; i < 99; i++) recorder.replied('get', 0.04, recorder.monotonicMs());
  recorder.replied('get', 9000, recorder.monotonicMs());
  world.advance(5000);
  const { count, p50, p99, p999 } = recorder.gauges().latencies['get']!;
  assert.deepEqual([count, p50.toFixed(2), p99.toFixed(2)], [100, '0.04', '0.04']);
  assert.ok(Math.abs(p999 / 9000 - 1) < 0.07, String(p999));
  world.advance(5000);
  assert.deepEqual(recorder.gauges().latencies['get'], { count: 0, p50: 0, p99: 0, p999: 0 });
});

recorders('hot keys are those of the last minutes, a forwarded put counted once', () => {
  const { recorder } = setup();
  recorder.subscribe({ record: () => undefined, story: () => undefined });
  const input = { key: keyOfText('k'), ports: {} };
  recorder.born(1 as RequestId, 'forward', input);
  recorder.born(2 as RequestId, 'put', input);
  assert.deepEqual(recorder.gauges().hotKeys, [{ key: 'k', hex: '6b', count: 1 }]);
  for (let turn = 0; turn < 24; turn++) recorder.turn();
  assert.deepEqual(recorder.gauges().hotKeys, []);
});

recorders('log events outlast other records, within the number that a viewer takes', () => {
  const { recorder } = setup();
  const trace = recorder.listening({ log: () => undefined });
  const whats = (count) => recorder.backlog(count).map(({ what }) => what);
  for (const event of ['peer.down', 'peer.recovered']) trace.log('warn', event);
  trace.log('debug', 'noise');
  assert.deepEqual(whats(100), ['peer.down', 'peer.recovered', 'noise']);
  for (let i = 0; i < 5000; i++) recorder.tell('handoff', { type: 'event', what: `tick ${i}` });
  assert.deepEqual(whats(4), ['peer.down', 'peer.recovered', 'tick 4998', 'tick 4999']);
  assert.deepEqual(whats(2), ['peer.recovered', 'tick 4999']);
  assert.deepEqual(whats(0), []);
});

recorders('of gets and puts that take turns both are sampled', () => {
  const { recorder } = setup();
  recorder.sample(10);
  const machines = ['get', 'put'];
  for (let i = 0; i < 2000; i++) recorder.asked({ type: machines[i % 2], key: keyOfText('k') });
  const born = recorder.backlog().map(({ what }) => what);
  for (const machine of machines) {
    const count = born.filter((each) => each === machine).length;
    assert.ok(count > 70 && count < 130, `${count} of 1000 ${machine}s`);
  }
});

recorders.run();
