/** What is counted and logged of requests, and what never is. */
import * as assert from 'node:assert/strict';
import { systemClock } from '../../../../src/adapters/system-clock.ts';
import { Buckets } from '../../../../src/core/collections/buckets.ts';
import { keyOfText, putId } from '../../../../src/core/base/ids.ts';
import { Meters } from '../../../../src/node/runtime/telemetry/meters.ts';
import type { KeyDisplay } from '../../../../src/node/runtime/telemetry/shown-keys.ts';
import type {
  ClientHandler,
  HandledReply,
  HandledRequest,
} from '../../../../src/wire/client-messages.ts';
import type { FailedReply } from '../../../../src/wire/peer-messages.ts';
import { activityOn } from '../../../client-activity.ts';
import { suite } from '../../../suite.ts';

const meters = suite('meters');

const put = (key: string): HandledRequest => ({
  ...{ type: 'put', key: keyOfText(key), value: new TextEncoder().encode('SECRET'), contexts: [] },
  ...{ putId: putId('0123456789abcdef'), writtenAt: 1, attempt: 1, mode: 'causal' },
  ...{ strict: false, timeoutMs: 1000 },
});

const failed: FailedReply = { type: 'failed', code: 'OVERLOADED', message: '', details: {} };

const applied: HandledReply = {
  ...{ type: 'applied', acks: [], durable: [], context: new Uint8Array() },
};

/** A handler that answers after `tookMs`, and what was logged. */
const world = (keys: KeyDisplay = 'escaped', reply: HandledReply = applied) => {
  let nowMs = 0;
  const state = { tookMs: 0 };
  let held: (() => void)[] | undefined;
  const inner: ClientHandler = {
    welcome: () => assert.fail('nobody says hello'),
    handle: (_, answer) => {
      nowMs += state.tookMs;
      if (held === undefined) answer(reply);
      else held.push(() => answer(reply));
    },
  };
  const { timer, logged, slowLog } = activityOn(
    { ...systemClock, monotonicMs: () => nowMs },
    { keys },
  );
  const handler = { handle: timer.around(inner.handle) };
  const ask = (request: HandledRequest, tookMs: number): void => {
    state.tookMs = tookMs;
    handler.handle(request, () => undefined);
  };
  /** So many at once, all answered after `tookMs`. */
  const askAll = (count: number, request: HandledRequest, tookMs: number): void => {
    const answers: (() => void)[] = (held = []);
    for (let i = 0; i < count; i++) ask(request, 0);
    held = undefined;
    nowMs += tookMs;
    for (const answer of answers) answer();
  };
  return { ask, askAll, logged, slowLog };
};

meters(
  'a slow request is logged with its key escaped, never with its value [bad input 10c]',
  () => {
    const { ask, logged } = world();
    ask(put('fast'), 99);
    ask(put('slow\n"\u0000'), 100);
    assert.equal(logged.length, 1);
    const { event, op, ms, outcome, key } = logged[0]!;
    assert.deepEqual([event, op, ms, outcome], ['request.slow', 'put', 100, 'ok']);
    assert.equal(key, 'slow\\n\\"\\u0000');
    assert.ok(!JSON.stringify(logged).includes('SECRET'));
  },
);

meters('a range that passes many deleted rows is logged, however fast it is', () => {
  const linesAfter = (deadRows) => {
    const { ask, logged } = world('escaped', { type: 'rows', rows: [], deadRows });
    ask({ type: 'range', group: 'jobs' }, 1);
    return logged.map((line) => [line.event, line.key, line.deadRows]);
  };
  assert.deepEqual([linesAfter(999), linesAfter(1000)], [[], [['request.slow', 'jobs', 1000]]]);
});

meters('one of many is counted as the put it is, and the whole when it is done', () => {
  const { meters, timer } = activityOn(systemClock);
  const whole: HandledRequest = {
    type: 'put-many',
    requests: [put('a'), put('b')] as (HandledRequest & { type: 'put' })[],
  };
  const answers: HandledReply[] = [
    {
      type: 'part',
      index: 1,
      answer: { type: 'applied', acks: [], durable: [], context: new Uint8Array() },
    },
    { type: 'part', index: 0, answer: failed },
    { type: 'done' },
  ];
  const handle = timer.around((_, answer) => answers.forEach(answer));
  const heard: HandledReply[] = [];
  handle(whole, (reply) => heard.push(reply));
  assert.deepEqual(heard, answers, 'the client is told as ever');
  assert.deepEqual(
    meters.durations.map(({ labels }) => [labels['op'], labels['outcome']]),
    [
      ['put', 'ok'],
      ['put', 'OVERLOADED'],
      ['put-many', 'ok'],
    ],
  );
});

meters('a long key is cut; hashed keys are equal where the keys are', () => {
  const long = world();
  long.ask(put('k'.repeat(1000)), 100);
  assert.equal(String(logged(long)).length, 257);
  const hashed = world('hashed');
  for (const key of ['alice', 'bob', 'alice']) hashed.ask(put(key), 100);
  const [first, second, third] = hashed.logged.map(({ key }) => String(key));
  assert.match(first!, /^#[0-9a-f]{12}$/);
  assert.ok(first === third && first !== second);
});

meters('what failed is told in words only where keys may be read', () => {
  const refused: FailedReply = { ...failed, message: 'alice is there already' };
  for (const [how, reason] of [
    ['escaped', refused.message],
    ['hashed', undefined],
  ] as const) {
    const { ask, logged } = world(how, refused);
    ask(put('alice'), 100);
    assert.deepEqual([logged[0]!['outcome'], logged[0]!['reason']], ['OVERLOADED', reason]);
  }
});

meters('by default the reason of a failure is logged only if it cannot name a key', () => {
  const reasonOf = (request, message) => {
    const { ask, logged } = world('prefix', { ...failed, message });
    ask(request, 100);
    return logged[0].reason;
  };
  assert.equal(reasonOf(put('sess:alice'), 'the queue is full'), 'the queue is full');
  assert.equal(reasonOf(put('sess:"alice'), 'sess:\\"alice is there already'), undefined);
  assert.equal(reasonOf({ type: 'range', group: 'alice' }, '["alice", "1"] is a set'), undefined);
  const restore = { type: 'admin', command: 'restore.page', args: {} };
  assert.equal(reasonOf(restore, 'cannot restore sess:alice'), undefined);
});

const logged = ({ logged: all }: ReturnType<typeof world>): unknown => all[0]!['key'];

meters('slow requests do not flood the log: ten a second, then how many were left out', () => {
  const { askAll, ask, logged } = world();
  askAll(30, put('k'), 100);
  assert.equal(logged.length, 10);
  ask(put('k'), 2000);
  assert.deepEqual([logged.length, logged[10]!['unsaid']], [11, 20]);
});

meters('the last 128 slow requests are kept, also those that the log leaves out', () => {
  const { askAll, slowLog } = world('hashed', { ...failed, details: { key: 'alice' } });
  askAll(200, put('alice'), 100);
  const kept = slowLog.newest();
  assert.deepEqual([kept.length, kept[0].id, kept.at(-1).id], [128, 199, 72]);
  assert.doesNotMatch(JSON.stringify(kept), /alice|SECRET/);
});

meters('encoding counts as time of a request, but does not steer background work', () => {
  let nowMs = 0;
  const steered = [];
  const activity = activityOn(
    { ...systemClock, monotonicMs: () => nowMs },
    { answered: (_request, _reply, ms) => steered.push(ms) },
  );
  const handle = activity.timer.around((_, answer) => {
    nowMs += 3;
    answer(applied);
  });
  handle(put('k'), () => (nowMs += 497));
  assert.deepEqual(
    [steered, activity.logged[0].ms, activity.meters.durations[0].buckets.sum],
    [[3], 500, 0.5],
  );
});

meters('keys asked for most have shares of what was asked, however little that was', () => {
  for (const many of [1, 2, 5, 20, 1000]) {
    const meters = new Meters();
    for (let i = 0; i < many; i++) meters.asked(keyOfText(`k${i % 3}`), 0);
    const { asked, sampledOf, keys } = meters.topKeys(10, 0);
    const estimated = keys.reduce((sum, { count }) => sum + count * sampledOf, 0);
    assert.equal(asked, many);
    assert.ok(Math.abs(estimated - many) < 1e-6, `${estimated} of ${many}`);
  }
});

meters('a key that nobody has asked for in two minutes is no top key', () => {
  const meters = new Meters();
  for (let i = 0; i < 100; i++) meters.asked(keyOfText('k'), 0);
  const counts = [1000, 70_000, 140_000].map((nowMs) => meters.topKeys(10, nowMs).keys.length);
  assert.deepEqual(counts, [1, 1, 0]);
});

meters('buckets hold what is at most their bound, and add up', () => {
  const buckets = new Buckets([1, 2, 4]);
  for (const value of [0, 1, 1.5, 4, 5]) buckets.record(value);
  assert.deepEqual([buckets.cumulative(), buckets.count, buckets.sum], [[2, 3, 4], 5, 11.5]);
});

meters.run();
