/** Answers to clients whose sizes or places are at an edge. */
import * as assert from 'node:assert/strict';
import { nodeId } from '../../src/core/base/ids.ts';
import type { RingReply, ValueReply } from '../../src/wire/client-messages.ts';
import { decodeServerReply, encodeServerReply } from '../../src/wire/reply-codec.ts';
import { suite } from '../suite.ts';

const replies = suite('answers to clients');

/** What a client reads of values of these lengths. */
const valuesOf = (...lengths: readonly number[]): readonly Uint8Array[] => {
  const values = lengths.map((length) => new Uint8Array(length).fill(7));
  const reply: ValueReply = { type: 'value', state: 'found', values, context: new Uint8Array(9) };
  const read = decodeServerReply(encodeServerReply(1, reply));
  assert.ok(read.type === 'reply' && read.reply.type === 'value');
  return read.reply.values;
};

replies('values of every length arrive whole', () => {
  for (const length of [0, 23, 24, 255, 256, 65_535, 65_536, 65_537]) {
    const [value, next] = valuesOf(length, 1);
    assert.deepEqual([value?.length, next], [length, new Uint8Array([7])]);
    assert.ok(value?.every((byte) => byte === 7));
  }
});

replies('a value that an application keeps holds no memory but its own', () => {
  for (const value of valuesOf(10, 500, 5000)) assert.equal(value.buffer.byteLength, value.length);
});

replies('an operator is told of every partition, though there are 65,536', () => {
  const partitions = Array.from({ length: 65_536 }, (_, partition) => partition);
  const result = { owned: partitions, held: partitions, complete: partitions };
  const read = decodeServerReply(encodeServerReply(1, { type: 'admin-is', result }));
  assert.deepEqual(read, { type: 'reply', id: 1, reply: { type: 'admin-is', result } });
});

const ring: RingReply = {
  type: 'ring-is',
  ...{ ringVersion: 3, partitions: 2, n: 2, prefixes: [] },
  nodes: ['n0', 'n1', 'n2'].map((id) => ({ id: nodeId(id), address: '', health: 'healthy' })),
  owners: [],
};

replies('of more owners than n, as while n shrinks, a client is told the first n', () => {
  const owners = [
    [0, 1, 2],
    [2, 1, 0],
  ];
  const read = decodeServerReply(encodeServerReply(1, { ...ring, owners }));
  assert.ok(read.type === 'reply' && read.reply.type === 'ring-is');
  assert.deepEqual(read.reply.owners, [
    [0, 1],
    [2, 1],
  ]);
});

replies('a ring with an owner that is none of its nodes is refused', () => {
  const read = decodeServerReply(encodeServerReply(1, { ...ring, owners: [[0], [3]] }));
  assert.equal(read.type, 'bad');
});

replies.run();
