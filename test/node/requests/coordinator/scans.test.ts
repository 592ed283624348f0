/** Pages of a scan that an owner is asked for. */
import * as assert from 'node:assert/strict';
import { nodeId } from '../../../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { Scans } from '../../../../src/node/requests/coordinator/scans.ts';
import type { ScansParts } from '../../../../src/node/requests/coordinator/scans.ts';
import { Turns } from '../../../../src/node/runtime/turns/turns.ts';
import { suite } from '../../../suite.ts';

const scans = suite('pages of a scan');

scans('C7: an owner that may lack records does not say which keys there are', () => {
  for (const [isComplete, expected] of [
    [true, { type: 'listed', request: 7, keys: [] }],
    [false, { type: 'refused', request: 7, code: 'NOT_READY' }],
  ] as const) {
    const owner = new Scans({
      turns: new Turns({ endOfTurn: () => undefined }, DEFAULT_CONFIG),
      clocks: { nowMs: () => 0 },
      nursery: { isStopped: false },
      completeness: { isComplete: () => isComplete },
      store: { recordsFrom: () => ({ entries: [] }) },
    } as unknown as ScansParts);
    const replies: unknown[] = [];
    const list = { type: 'list', request: 7, partition: 0, limit: 9 } as const;
    owner.receive(nodeId('n2'), list, (reply) => replies.push(reply));
    assert.deepEqual(replies, [expected]);
  }
});

scans('no scan begins while as many requests are alive as may be', () => {
  const replies: unknown[] = [];
  const coordinator = new Scans({
    ...{ self: nodeId('n1'), config: DEFAULT_CONFIG },
    nursery: { isFull: true, alive: 7 },
    ring: {
      ...{ inForce: { partitions: 1 }, ownersIn: () => [nodeId('n1')], healthOf: () => 'healthy' },
    },
  } as unknown as ScansParts);
  const scan = { type: 'scan', partition: 0, limit: 9, timeoutMs: 1000 } as const;
  coordinator.scan(scan, 1000, (reply) => replies.push('code' in reply && reply.code));
  assert.deepEqual(replies, ['OVERLOADED']);
});

scans.run();
