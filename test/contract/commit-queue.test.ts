/** What is said of commits that LMDB makes, fails or never ends. */
import * as assert from 'node:assert/strict';
import { CommitQueue, DiskFullError } from '../../src/adapters/commit-queue.ts';
import { holdThreads } from '../busy-pool.ts';
import { eventually } from '../eventually.ts';
import { suite } from '../suite.ts';

const queues = suite('commits in line');

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

type Writing = {
  readonly changes: readonly string[];
  readonly succeed: () => void;
  readonly fail: (error: unknown) => void;
};

/** A queue, the commits it has begun, and what it said of each change. */
const slowDisk = (deadlineMs = 10_000) => {
  const begun: Writing[] = [];
  const said: string[] = [];
  const queue = new CommitQueue<string>(
    (changes) =>
      new Promise<void>((succeed, fail) => begun.push({ changes: [...changes], succeed, fail })),
    deadlineMs,
  );
  const add = (change: string, bytes = 0): void =>
    queue.add(change, bytes, ({ type }) => said.push(`${change} ${type}`));
  return { queue, begun, said, add };
};

queues('a commit begins once the one before is durable, with all that came meanwhile', async () => {
  const { begun, said, add } = slowDisk();
  ['a', 'b'].forEach((change) => add(change));
  assert.equal(begun.length, 1, 'the first waits for nothing');
  await turn();
  ['c', 'd'].forEach((change) => add(change));
  await turn();
  assert.deepEqual(
    begun.map(({ changes }) => changes),
    [['a']],
  );
  begun[0]!.succeed();
  await turn();
  assert.deepEqual(said, ['a durable']);
  assert.deepEqual(begun[1]!.changes, ['b', 'c', 'd']);
});

queues('after a failure nothing more is begun, and all fail', async () => {
  const { begun, said, add } = slowDisk();
  add('a');
  await turn();
  add('b');
  begun[0]!.fail(new Error('ENOSPC'));
  await turn();
  add('c');
  assert.deepEqual(said, ['a failed', 'b failed']);
  await turn();
  assert.deepEqual(said, ['a failed', 'b failed', 'c failed']);
  assert.equal(begun.length, 1);
});

queues('a commit that hangs fails, but a large one may take longer', async () => {
  const { begun, said, add } = slowDisk(20);
  add('large', 200_000_000);
  await pause(200);
  begun[0]!.succeed();
  await turn();
  assert.deepEqual(said, ['large durable']);
  add('small', 10);
  await eventually('it has failed', () => said.length === 2);
  assert.deepEqual(said, ['large durable', 'small failed']);
});

const [ends, hangs] = [() => Promise.resolve(), () => new Promise(() => undefined)];

for (const [step, write, sync] of [
  ['write', hangs, undefined],
  ['sync', ends, hangs],
]) {
  queues(`a ${step} that hangs fails only once a thread is free`, async () => {
    const queue = new CommitQueue(write, 10, sync);
    const said = [];
    const release = holdThreads();
    try {
      queue.add('a', 0, ({ type }) => said.push(type));
      await pause(100);
      assert.deepEqual(said, []);
      await eventually('the wait is reported', () => queue.waitsForThread);
    } finally {
      await release();
    }
    await eventually('it has ended', () => said.length > 0);
    assert.deepEqual([said, queue.waitsForThread], [['failed'], false]);
  });
}

/** A queue whose commit `a` has found the disk full, with `b` behind it. */
const waitingForSpace = async (deadlineMs) => {
  const disk = { isFull: true };
  const slow = slowDisk(deadlineMs);
  slow.queue.retryOnFullDisk(() => disk.isFull);
  ['a', 'b'].forEach((change) => slow.add(change));
  slow.begun[0].fail(new DiskFullError('full'));
  await turn();
  return { ...slow, disk };
};

queues('a commit that finds the disk full is retried unchanged, before later ones', async () => {
  const { queue, begun, said, add, disk } = await waitingForSpace();
  add('c');
  await pause(250);
  assert.deepEqual([begun.length, said, queue.waitsForSpace], [1, [], true]);
  disk.isFull = false;
  await eventually('a retry', () => begun.length === 2);
  begun[1].fail(new DiskFullError('full again'));
  await eventually('another retry', () => begun.length === 3);
  assert.equal(queue.waitsForSpace, true);
  begun[2].succeed();
  await turn();
  assert.deepEqual([said, queue.waitsForSpace], [['a durable'], false]);
  assert.deepEqual(
    begun.map(({ changes }) => changes.join()),
    ['a', 'a', 'a', 'b,c'],
  );
  begun[3].succeed();
});

queues('the wait for space has no deadline, but the retry has one', async () => {
  const { begun, said, disk } = await waitingForSpace(20);
  await pause(250);
  assert.deepEqual(said, []);
  disk.isFull = false;
  await eventually('both have failed', () => said.length === 2);
  assert.deepEqual([said, begun.length], [['a failed', 'b failed'], 2]);
});

queues('a retry that fails for another reason is final', async () => {
  const { queue, begun, said, disk } = await waitingForSpace();
  disk.isFull = false;
  await eventually('a retry', () => begun.length === 2);
  begun[1].fail(new Error('EIO'));
  await eventually('both have failed', () => said.length === 2);
  assert.deepEqual([said, queue.waitsForSpace], [['a failed', 'b failed'], false]);
});

queues('closing ends the wait for space with one last attempt', async () => {
  const { queue, begun, said } = await waitingForSpace();
  queue.whenIdle(() => said.push('idle'));
  await eventually('a retry', () => begun.length === 2);
  begun[1].fail(new DiskFullError('full'));
  await eventually('it is idle', () => said.includes('idle'));
  assert.deepEqual(said, ['a failed', 'b failed', 'idle']);
});

queues('a full disk fails a commit unless retries were asked for', async () => {
  const { begun, said, add } = slowDisk();
  add('a');
  begun[0].fail(new DiskFullError('full'));
  await turn();
  assert.deepEqual(said, ['a failed']);
});

queues('an answer that throws does not keep the others from theirs', async () => {
  const { queue, begun, said, add } = slowDisk();
  const thrown: unknown[] = [];
  const listeners = process.listeners('uncaughtException');
  process.removeAllListeners('uncaughtException');
  process.once('uncaughtException', (error) => thrown.push(error.message));
  add('first');
  queue.add('a', 0, () => {
    throw new Error('of its caller');
  });
  add('b');
  await turn();
  begun[0]!.succeed();
  await turn();
  begun[1]!.succeed();
  await turn();
  add('c');
  begun[2]!.succeed();
  await turn();
  listeners.forEach((listener) => process.on('uncaughtException', listener));
  assert.deepEqual(thrown, ['of its caller']);
  assert.deepEqual(said, ['first durable', 'b durable', 'c durable']);
});

queues('it is idle when all that came before has been answered', async () => {
  const { queue, begun, said, add } = slowDisk();
  add('a');
  queue.whenIdle(() => said.push('idle'));
  await turn();
  assert.equal(said.length, 0);
  begun[0]!.succeed();
  await turn();
  assert.deepEqual(said, ['a durable', 'idle']);
  queue.whenIdle(() => said.push('idle again'));
  await turn();
  assert.equal(said.at(-1), 'idle again');
});

queues.run();
