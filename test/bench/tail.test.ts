/** How the benchmark of the slowest requests counts, and that it runs. */
import * as assert from 'node:assert/strict';
import { nowMs, openLoop } from '../../bench/tail/open-loop.ts';
import { runCoterie } from '../../bench/tail/phases.ts';
import { rowsOf, sectionOf } from '../../bench/tail/report.ts';
import { plotSvg } from '../../bench/support/page.ts';
import { suite } from '../suite.ts';

const test = suite('the benchmark of the slowest requests');

test('a stalled generator leaves out no request, and counts from when each was due', async () => {
  const enough = new AbortController();
  const stalledUntilMs = nowMs() + 20;
  const send = async (round) => {
    while (nowMs() < stalledUntilMs);
    if (round === 2) enough.abort();
    if (round > 0) throw new Error(round === 1 ? 'REFUSED no quorum' : 'connection closed');
  };
  const samples = await openLoop([{ send }], 1000, enough.signal);
  assert.deepEqual(
    samples.map(
      ({ dueMs, failure }) => `${Math.round(dueMs - samples[0].dueMs)} ${failure?.outcome}`,
    ),
    ['0 undefined', '1 refused', '2 unknown'],
  );
  assert.ok(samples.every(({ dueMs, waitMs }) => dueMs + waitMs >= stalledUntilMs));
});

const sample = (command, dueMs, waitMs, outcome) => {
  const failure = outcome && { outcome };
  return { client: 'Redis', command, isWrite: command !== 'GET', dueMs, waitMs, failure };
};

test('a request counts in the first phase that it overlaps, and none is left out', () => {
  const phases = [
    { name: 'calm', fromMs: 0, toMs: 100 },
    { name: 'kill', fromMs: 100, toMs: 200 },
    { name: 'freeze', fromMs: 300, toMs: 400 },
  ];
  const samples = [
    sample('SET', 99, 5),
    sample('SET', 110, 500, 'unknown'),
    sample('SET', 130, 400, 'unknown'),
    sample('INCR', 150, 1, 'refused'),
    sample('GET', 170, 1, 'unknown'),
    sample('SET', 200, 10),
    sample('INCR', 299, 700, 'unknown'),
  ];
  const [, kill, freeze, between] = rowsOf({ phases, samples });
  assert.deepEqual(kill.failures, { 'SET unknown': 2, 'INCR refused': 1, 'GET failed': 1 });
  assert.deepEqual(
    [kill.longestMs, kill.p99OfCalm, kill.lastUnknownMs, kill.unwritableMs],
    [500, 100, 30, 100],
  );
  assert.deepEqual([freeze.longestMs, freeze.failures], [700, { 'INCR unknown': 1 }]);
  assert.deepEqual([between.phase, between.requests], ['between', 1]);
});

test('all clients are measured through a freeze of another node, and of their own', async () => {
  const plan = { only: ['freeze'], keys: 100, valueBytes: 10, rate: 90, seconds: 0.4, warm: 0.1 };
  const run = await runCoterie(plan);
  const rowsIn = (name) => rowsOf(run).filter(({ phase }) => phase === name);
  for (const name of ['freeze', 'own freeze']) {
    const clients = rowsIn(name).map(({ client }) => client);
    assert.equal(clients.join(), 'native,ordered,Redis,Redis+INCR,strong,typed');
  }
  const { toMs, fromMs } = run.phases.find(({ name }) => name === 'own freeze');
  const duringFreeze = run.samples.filter(
    ({ client, dueMs }) => client.startsWith('Redis') && fromMs < dueMs && dueMs < toMs,
  );
  assert.ok(duringFreeze.length > 0);
  assert.ok(duringFreeze.every(({ dueMs, waitMs }) => dueMs + waitMs > toMs - 1));
  assert.match(plotSvg(sectionOf(run).plots[0]), />calm<.*>freeze<.*>thaw<.*>own freeze</s);
});

test.run();
