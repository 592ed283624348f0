/** What is drawn of one request: whether each message has arrived. */
import * as assert from 'node:assert/strict';
import type { InspectionRecord } from '../../../src/inspector/data/records.ts';
import { stepsOf } from '../../../src/inspector/data/steps.ts';
import { suite } from '../../suite.ts';

const steps = suite('the steps of one request');

let seq = 0;
const record = (
  node: string,
  type: InspectionRecord['type'],
  what: string,
  more: Partial<InspectionRecord> = {},
): InspectionRecord => {
  seq += 1;
  return { seq, atMs: seq, node, type, what, actor: 'put 1', cause: 'n1.1', ...more };
};

const certaintyOf = (label: string, ...given: Parameters<typeof stepsOf>) =>
  stepsOf(...given).find((step) => step.label === label)?.certainty;

steps('a write is lost if its replica tells, and told nothing of it', () => {
  const story = [
    record('n1', 'born', 'put'),
    record('n1', 'sent', 'write', { peer: 'n3' }),
    record('n1', 'ended', 'done'),
  ];
  assert.equal(certaintyOf('write', story), 'assumed');
  assert.equal(certaintyOf('write', story, ['n3']), 'lost');
});

steps('nothing is lost of a request whose beginning was not recorded', () => {
  const story = [
    record('n3', 'heard', 'read', { peer: 'n1' }),
    record('n3', 'sent', 'answer', { peer: 'n1' }),
    record('n1', 'ended', 'done'),
  ];
  assert.equal(certaintyOf('answer', story, ['n1']), 'assumed');
  // Forwarded by n1, which was not recording.
  const forwarded = [
    record('n2', 'born', 'put'),
    record('n2', 'sent', 'forwarded', { peer: 'n1' }),
    record('n2', 'ended', 'done'),
  ];
  assert.equal(certaintyOf('forwarded', forwarded, ['n1']), 'assumed');
});

steps('what its node may still tell of is not lost', () => {
  const story = [
    record('n1', 'born', 'put'),
    record('n1', 'sent', 'write', { peer: 'n2' }),
    record('n1', 'sent', 'sync', { peer: 'n2' }),
    record('n2', 'heard', 'write', { peer: 'n1' }),
    record('n1', 'ended', 'done'),
  ];
  assert.equal(certaintyOf('sync', story), 'assumed');
  assert.equal(certaintyOf('sync', story, ['n2']), 'lost');
});

steps('the pages of a scan are not lost: whoever is asked for one does not tell', () => {
  const story = [
    record('n1', 'born', 'scan'),
    record('n1', 'sent', 'list', { peer: 'n2' }),
    record('n1', 'ended', 'done'),
  ];
  assert.equal(certaintyOf('list', story, ['n2']), 'assumed');
});

steps('a timer that fires again and again is one step', () => {
  const timer = (name: string) => record('n1', 'event', `after ${name}`);
  const told = stepsOf([
    record('n1', 'born', 'put'),
    ...[timer('patience'), timer('patience'), timer('patience')],
    record('n1', 'sent', 'sync', { peer: 'n2' }),
    ...[timer('patience'), timer('timeout')],
  ]);
  assert.deepEqual(
    told.slice(2).map(({ label, times }) => [label, times]),
    [
      ['after retry delay', 3],
      ['sync', undefined],
      ['after retry delay', undefined],
      ['after timeout', undefined],
    ],
  );
});

steps('the answer to a forwarded put arrives, whoever has it on disk', () => {
  const answered = { node: 'n2', outcome: 'applied', durable: ['n2', 'n3'] };
  const story = [
    record('n1', 'born', 'forward'),
    record('n1', 'sent', 'forward', { peer: 'n2' }),
    record('n2', 'heard', 'forward', { peer: 'n1' }),
    record('n2', 'sent', 'forwarded', { peer: 'n1' }),
    record('n1', 'event', 'put.answered', { facts: answered }),
    record('n1', 'ended', 'done'),
  ];
  assert.equal(certaintyOf('forwarded', story), 'known');
});

steps('a read repair arrives, and nobody waits for its answer', () => {
  const story = [
    record('n1', 'born', 'get'),
    record('n1', 'sent', 'repair', { peer: 'n2' }),
    record('n1', 'ended', 'done'),
    record('n2', 'heard', 'write', { peer: 'n1' }),
    record('n2', 'sent', 'written', { peer: 'n1' }),
  ];
  assert.equal(certaintyOf('repair', story), 'known');
  assert.equal(certaintyOf('written', story, ['n1']), 'assumed');
});

steps('a put that has its quorum does not wait for a replica to acknowledge again', () => {
  const [buffered, durable] = [{ durable: false }, { durable: true }];
  const story = (outcome: string, acknowledging: string) => [
    record('n1', 'born', 'put'),
    record('n1', 'event', 'replica.acked', { facts: { node: acknowledging, ...buffered } }),
    record('n1', 'sent', 'sync', { peer: 'n2' }),
    record('n1', 'did', 'reply', { facts: { outcome } }),
    record('n1', 'ended', 'done'),
    record('n2', 'heard', 'sync', { peer: 'n1' }),
    record('n2', 'sent', 'written', { peer: 'n1', facts: durable }),
  ];
  assert.equal(certaintyOf('written · durable', story('applied', 'n2'), ['n1']), 'assumed');
  assert.equal(certaintyOf('written · durable', story('applied', 'n3'), ['n1']), 'lost');
  assert.equal(certaintyOf('written · durable', story('unknown', 'n2'), ['n1']), 'lost');
});

steps('a repeated message shifts no clock, and a skewed clock is corrected', () => {
  for (const skewMs of [0, 60_000, -60_000]) {
    const durable = { durable: true };
    const story = [
      record('n1', 'born', 'put', { atMs: 0 }),
      ...[0, 200, 400].flatMap((atMs) => [
        record('n1', 'sent', 'sync', { atMs, peer: 'n2' }),
        record('n2', 'heard', 'sync', { atMs: atMs + 4 + skewMs, peer: 'n1' }),
      ]),
      record('n2', 'sent', 'written', { atMs: 504 + skewMs, peer: 'n1', facts: durable }),
      record('n1', 'event', 'replica.acked', { atMs: 508, facts: { node: 'n2', ...durable } }),
    ];
    const took = stepsOf(story).flatMap(({ atMs, endMs }) => (endMs ? endMs - atMs : []));
    assert.deepEqual(took, [4, 4, 4, 4]);
  }
});

steps('what was refused at once had no coordinator', () => {
  const story = [
    record('n1', 'born', 'put'),
    record('n1', 'did', 'reply', { facts: { outcome: 'QUORUM_NOT_MET' } }),
    record('n1', 'ended', 'refused'),
  ];
  const labels = stepsOf(story).map(({ label }) => label);
  assert.deepEqual(labels, ['put', 'QUORUM_NOT_MET', 'refused without a coordinator']);
});

steps.run();
