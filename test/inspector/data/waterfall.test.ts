/** The spans of the waterfall explain where the time of a put went. */
import * as assert from 'node:assert/strict';
import { ticksUpTo } from '../../../src/inspector/data/axis.ts';
import { stepsOf } from '../../../src/inspector/data/steps.ts';
import { barsOf } from '../../../src/inspector/data/waterfall.ts';
import { suite } from '../../suite.ts';

const waterfall = suite('the waterfall');

const record = (atMs, node, type, what, more = {}) => ({
  seq: atMs,
  atMs,
  node,
  type,
  what,
  actor: node === 'n1' ? 'put 1' : 'replica',
  cause: 'n1.1',
  ...('peer' in more && { request: 1 }),
  ...more,
});

/** A put whose durable copies are on n1 and n2, while n3 answers from memory. */
const PUT = [
  record(0, 'n1', 'born', 'put'),
  record(0, 'n1', 'state', 'minting', { state: 'minting' }),
  record(1, 'n1', 'event', 'replica.minted'),
  record(2, 'n1', 'sent', 'write', { peer: 'n2', facts: { durable: true } }),
  record(2, 'n1', 'sent', 'write', { peer: 'n3', facts: { durable: false } }),
  record(2, 'n1', 'state', 'writing', { state: 'writing' }),
  record(3, 'n2', 'heard', 'write', { peer: 'n1' }),
  record(3, 'n3', 'heard', 'write', { peer: 'n1' }),
  record(4, 'n3', 'sent', 'written', { peer: 'n1', facts: { durable: false } }),
  record(5, 'n1', 'heard', 'written', { peer: 'n3', facts: { durable: false } }),
  record(5, 'n1', 'event', 'replica.acked', { facts: { node: 'n3', durable: false } }),
  record(9, 'n1', 'event', 'replica.acked', { facts: { node: 'n1', durable: true } }),
  record(20, 'n2', 'sent', 'written', { peer: 'n1', facts: { durable: true } }),
  record(21, 'n1', 'heard', 'written', { peer: 'n2', facts: { durable: true } }),
  record(21, 'n1', 'event', 'replica.acked', { facts: { node: 'n2', durable: true } }),
  record(22, 'n1', 'ended', 'done'),
];

const spans = (records, wanted) =>
  barsOf(stepsOf(records))
    .filter(({ kind }) => kind === wanted)
    .map(({ node, label, fromMs, toMs }) => `${node} ${label} ${fromMs}-${toMs}`);

waterfall('each durable copy has a span for its disk, and the others have none', () => {
  assert.deepEqual(spans(PUT, 'disk'), ['n1 waiting for disk 1-9', 'n2 waiting for disk 3-20']);
  assert.deepEqual(spans(PUT, 'handling'), ['n3 handling write 3-4']);
  assert.deepEqual(spans(PUT, 'state'), ['n1 put: assigning dot 0-2', 'n1 put: writing 2-22']);
});

waterfall('without the records of a replica its span is the round trip, and says so', () => {
  const replayed = PUT.filter(({ node, type }) => node === 'n1' && type !== 'heard').map(
    (each) => ({ ...each, request: undefined }),
  );
  assert.deepEqual(spans(replayed, 'disk'), [
    'n1 waiting for disk 1-9',
    'n2 disk and round trip 2-21',
  ]);
});

waterfall('a disk that is awaited and never confirms has a span to the end', () => {
  const unconfirmed = PUT.filter(({ atMs }) => atMs < 9);
  assert.deepEqual(spans(unconfirmed, 'disk'), []);
  const awaited = [record(0, 'n1', 'born', 'put', { facts: { dw: 1 } }), ...unconfirmed.slice(1)];
  assert.deepEqual(spans(awaited, 'disk'), ['n1 disk, not confirmed 1-5']);
});

waterfall('the axis has round numbers', () => {
  assert.deepEqual(ticksUpTo(19), [0, 5, 10, 15]);
  assert.deepEqual(ticksUpTo(0.35), [0, 0.1, 0.2, 0.3]);
  assert.deepEqual(ticksUpTo(1.15, 1), [0, 1]);
});

waterfall.run();
