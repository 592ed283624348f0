/** The memory of the write log is used again, but never while a row in it may be read. */
import * as assert from 'node:assert/strict';
import { LogMemory } from '../../../../src/node/storage/log/log-memory.ts';
import { suite } from '../../../suite.ts';

const memory = suite('memory of the write log');
const BLOCK_BYTES = 100;

const roomIn = (log: LogMemory, length: number, sequence: number): Uint8Array => {
  const { bytes, at } = log.room(length, sequence);
  return bytes.subarray(at, at + length);
};

memory('a block is free only when the last of its rows is released', () => {
  const log = new LogMemory(BLOCK_BYTES, Infinity);
  const [first, second] = [roomIn(log, 40, 1).fill(1), roomIn(log, 40, 2).fill(2)];
  assert.equal(first.buffer, second.buffer);
  log.release(1);
  roomIn(log, BLOCK_BYTES, 3).fill(3);
  assert.deepEqual(second, new Uint8Array(40).fill(2));
  log.release(2);
  assert.equal(roomIn(log, BLOCK_BYTES, 4).buffer, first.buffer);
});

memory('of the blocks of a burst only so many are kept', () => {
  const log = new LogMemory(BLOCK_BYTES, 3 * BLOCK_BYTES);
  const tenBlocks = (from: number) =>
    Array.from({ length: 10 }, (_, i) => roomIn(log, BLOCK_BYTES, from + i).buffer);
  const burst = new Set(tenBlocks(1));
  log.release(10);
  assert.equal(tenBlocks(11).filter((block) => burst.has(block)).length, 3);
});

memory.run();
