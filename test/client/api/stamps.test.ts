/** The times a client writes at, by a clock that is right, wrong, set, or on a machine that slept. */
import * as assert from 'node:assert/strict';
import { systemClock } from '../../../src/adapters/system-clock.ts';
import { systemRandom } from '../../../src/adapters/system-random.ts';
import { Client } from '../../../src/client/api/client.ts';
import { Stamps } from '../../../src/client/api/stamps.ts';
import { keyOfText } from '../../../src/core/base/ids.ts';
import { suite } from '../../suite.ts';

const stamps = suite('stamps');
const [a, b] = [keyOfText('a'), keyOfText('b')];
const HOUR_MS = 3_600_000;

/** Stamps by a wall clock that shows `wallMs`; `ticksMs`: since the program began. */
const by = (wallMs: number) => {
  const clock = { nowMs: wallMs, ticksMs: 500 };
  const times = new Stamps({ wallMs: () => clock.nowMs, monotonicMs: () => clock.ticksMs });
  const pass = (ms: number): void => {
    clock.nowMs += ms;
    clock.ticksMs += ms;
  };
  return { clock, times, pass };
};

stamps('two writes of one key never bear the same time, those of others do', () => {
  const { clock, times } = by(10);
  assert.deepEqual([times.next(a).atMs, times.next(a).atMs, times.next(b).atMs], [10, 11, 10]);
  clock.nowMs = 11;
  assert.deepEqual([times.next(a).atMs, times.next(b).atMs], [12, 11]);
  clock.nowMs = 20;
  assert.deepEqual([times.next(a).atMs, times.next(b).atMs], [20, 20]);
});

stamps('many writes of one key stay in order without running ahead of the clock', () => {
  const { clock, times, pass } = by(1000);
  let last = times.next(a);
  for (let i = 1; i < 5000; i++) {
    if (i % 10 === 0) pass(1);
    const next = times.next(a);
    assert.ok(next.atMs > last.atMs || (last.rank > 0 && next.rank > last.rank));
    assert.ok(next.atMs >= last.atMs && next.atMs <= clock.nowMs + 20);
    last = next;
  }
});

stamps('a clock that is set back does not bring later writes before earlier ones', () => {
  const { clock, times } = by(1000);
  times.next(a);
  clock.nowMs = 10;
  assert.equal(times.next(a).atMs, 1001);
});

stamps('a clock that was hours ahead for a moment does not hold up later writes', () => {
  const { clock, times } = by(1000 + 3 * HOUR_MS);
  times.next(a);
  clock.nowMs = 1000;
  assert.deepEqual([times.next(a).atMs, times.next(a).atMs], [1000, 1001]);
});

stamps('where a clock is far off the nodes’ counts, where it is near its own', () => {
  const truthMs = 10 * HOUR_MS;
  for (const offMs of [-2 * HOUR_MS, -60_000, 60_000, 2 * HOUR_MS]) {
    const { times, pass } = by(truthMs + offMs);
    assert.equal(times.nowMs(), truthMs + offMs, 'nobody has told');
    times.heard(truthMs);
    pass(700);
    assert.equal(times.nowMs(), truthMs + 700);
    times.heard(undefined);
    assert.equal(times.nowMs(), truthMs + 700, 'a node that is not sure says nothing new');
  }
  const { times } = by(truthMs);
  times.heard(truthMs - 1900);
  assert.equal(times.nowMs(), truthMs, 'the answer was under way for long');
});

stamps(
  'a node a little behind the last one does not bring later writes before earlier ones',
  () => {
    // One clock is far off, the other about as far as counts.
    for (const offMs of [-HOUR_MS, -5001]) {
      const { times, pass } = by(10 * HOUR_MS + offMs);
      times.heard(10 * HOUR_MS);
      const first = times.next(a).atMs;
      pass(1);
      times.next(b);
      times.heard(10 * HOUR_MS - 900);
      assert.ok(times.next(a).atMs > first);
    }
  },
);

stamps('a wrong clock that is set right, about or to the second, counts again', () => {
  for (const offMs of [-HOUR_MS, HOUR_MS]) {
    for (const leftMs of [0, 60_000, -60_000]) {
      const { clock, times, pass } = by(10 * HOUR_MS + offMs);
      times.heard(10 * HOUR_MS);
      clock.nowMs = 10 * HOUR_MS + leftMs;
      pass(5);
      assert.equal(times.nowMs(), 10 * HOUR_MS + leftMs + 5);
    }
  }
});

stamps('a right clock that is set back does not count until it is set right', () => {
  for (const offMs of [0, HOUR_MS]) {
    const { clock, times, pass } = by(10 * HOUR_MS + offMs);
    times.heard(10 * HOUR_MS);
    clock.nowMs -= 3 * HOUR_MS;
    pass(5);
    assert.equal(times.nowMs(), 10 * HOUR_MS + 5);
    clock.nowMs = 10 * HOUR_MS + 10;
    assert.equal(times.nowMs(), 10 * HOUR_MS + 10);
  }
});

stamps('a machine that slept, and its ticks with it, knows the time when it wakes', () => {
  for (const offMs of [-HOUR_MS, 0, HOUR_MS]) {
    const { clock, times } = by(10 * HOUR_MS + offMs);
    times.heard(10 * HOUR_MS);
    clock.nowMs += 8 * HOUR_MS;
    assert.equal(times.nowMs(), 18 * HOUR_MS);
  }
});

stamps('a set that is sent ahead of an earlier one still has the later stamp', async () => {
  const builds = [];
  const request = (build, ended) => {
    builds.push(() => {
      queueMicrotask(() => ended({ type: 'closed' }));
      return build();
    });
    return { cancel: () => undefined };
  };
  const transport = { request, problem: () => undefined, close: () => undefined };
  const db = new Client(transport, { clock: systemClock, random: systemRandom });
  const sets = Promise.allSettled([db.set('k', 'first'), db.set('k', 'last')]);
  const [last, first] = builds.toReversed().map((build) => build());
  assert.ok(first.writtenAt < last.writtenAt);
  await sets;
});

stamps.run();
