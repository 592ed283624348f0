/** How many pages and deletes a pass over all keys has under way. */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import { portWith, times } from './mock-port.ts';

const passes = suite('passes over all keys');

const keysIn = (partition, count) => times(count).map((_, at) => `${partition}-${at}`);
const pageOf = (count) => (partition) => ({ type: 'keys', keys: keysIn(partition, count) });
const DELETED = { type: 'operated', results: [1n] };
const FAILED = { type: 'failed', code: 'QUORUM_NOT_MET', message: 'why', details: {} };

/** Answers in rounds, each time all open requests, the newest first. */
const run = async (command, page, { clients = 1, deleted = DELETED } = {}) => {
  const open = [];
  const intercept = () => (request, reply) => open.unshift({ ...request, reply });
  const { connect, time } = portWith({ partitions: 256, intercept });
  const [client] = times(clients).map(() => {
    const each = connect();
    each.send(command);
    return each;
  });
  const seen = { rounds: 0, pages: 0, deletes: 0, pagesAtOnce: 0, deletesAtOnce: 0 };
  for (; open.length > 0; seen.rounds++) {
    const pages = open.filter(({ type }) => type === 'scan').length;
    seen.pages += pages;
    seen.deletes += open.length - pages;
    seen.pagesAtOnce = Math.max(seen.pagesAtOnce, pages);
    seen.deletesAtOnce = Math.max(seen.deletesAtOnce, open.length - pages);
    assert.deepEqual(clients === 1 ? client.heard() : [], [], 'no reply while work is open');
    for (const { type, partition, after, reply } of open.splice(0))
      reply(type === 'scan' ? page(partition, after) : deleted);
    await new Promise(setImmediate);
    time.advance(1);
  }
  return { ...seen, reply: client.heard()[0] };
};

passes('a small store takes few rounds, and each page is read once', async () => {
  for (const [command, expected] of [
    ['DBSIZE', ':256'],
    ['FLUSHDB', '+OK'],
  ]) {
    const { rounds, pages, reply } = await run(command, pageOf(1));
    assert.deepEqual([rounds < 16, pages, reply], [true, 256, expected]);
  }
});

passes('SCAN takes its pages in order, and reads no more of them than it needs', async () => {
  const { reply, pages, rounds } = await run('SCAN 0 COUNT 100', pageOf(1));
  assert.deepEqual(
    reply[2].slice(1),
    times(100).map((_, at) => `$${at}-0`),
  );
  assert.deepEqual([pages, rounds < 10], [100, true]);
});

passes('a large store is not read ahead, and has 128 deletes in flight', async () => {
  const { pagesAtOnce, deletesAtOnce, deletes } = await run('FLUSHDB', pageOf(70));
  assert.deepEqual([pagesAtOnce, deletesAtOnce, deletes], [4, 128, 256 * 70]);
});

passes('a small store has fewer deletes in flight', async () => {
  const { deletesAtOnce, deletes } = await run('FLUSHDB', pageOf(4));
  assert.deepEqual([deletesAtOnce, deletes], [32, 256 * 4]);
});

passes('one page that was cut short is continued, and does not end the reading ahead', async () => {
  const { rounds, reply } = await run('DBSIZE', (partition, after) => ({
    ...pageOf(1)(partition),
    next: partition === 10 && after === undefined ? Uint8Array.of(10) : undefined,
  }));
  assert.deepEqual([rounds < 16, reply], [true, ':257']);
});

passes('passes at once share what may be read ahead', async () => {
  const { pagesAtOnce, reply } = await run('DBSIZE', pageOf(1), { clients: 8 });
  assert.deepEqual([pagesAtOnce <= 8 * 4 + 24, reply], [true, ':256']);
});

passes('a flush ends at its first delete that fails twice', async () => {
  const { deletes, reply } = await run('FLUSHDB', pageOf(70), { deleted: FAILED });
  assert.deepEqual([deletes, reply], [2 * 128, '-UNKNOWN']);
});

passes.run();
