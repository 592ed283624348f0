/** The coordinator of a page of a scan on fake ports: whom it asks, and when it gives up. */
import * as assert from 'node:assert/strict';
import { createActor } from 'xstate';
import { scanMachine } from '../../actors/scan.ts';
import type { ScanReply } from '../../actors/scan.ts';
import { nodeId, partitionId } from '../../src/core/base/ids.ts';
import { xstateClock } from '../../src/host/xstate-clock.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { suite } from '../suite.ts';

const scans = suite('the coordinator of a page of a scan');
const [a, b, c] = [nodeId('a'), nodeId('b'), nodeId('c')] as const;

const coordinator = () => {
  const log: string[] = [];
  const replies: ScanReply[] = [];
  const world = new WorldClock();
  const actor = createActor(scanMachine, {
    clock: xstateClock(new LifeClock(world)),
    input: {
      ...{ request: 1, partition: partitionId(0), after: undefined, limit: 10, r: 2 },
      ...{ candidates: [a, b, c], timeoutMs: 5000, patienceMs: 200 },
      ports: {
        list: (_scan, from) => log.push(from),
        reply: (_request, reply) => replies.push(reply),
      },
    },
  });
  actor.start();
  const list = (node: typeof a) => actor.send({ type: 'replica.listed', node, page: { keys: [] } });
  const lose = (node: typeof a) => actor.send({ type: 'replica.lost', node });
  const refuse = (node: typeof a) => actor.send({ type: 'replica.refused', node });
  const said = () => replies.map(({ type }) => type);
  const missing = () =>
    replies.flatMap((reply) => (reply.type === 'failed' ? reply.details['missing'] : []));
  return { world, log, list, lose, refuse, said, missing };
};

scans('asks the next owner at once when the link to one is lost', () => {
  const { log, list, lose, said } = coordinator();
  assert.deepEqual(log, ['a', 'b']);
  lose(b);
  assert.deepEqual(log, ['a', 'b', 'c']);
  list(a);
  list(c);
  assert.deepEqual(said(), ['page']);
});

scans('a list that came stays one, whatever becomes of its owner', () => {
  const { list, lose, said } = coordinator();
  list(a);
  lose(a);
  lose(c);
  assert.deepEqual(said(), [], 'b may still answer');
  list(b);
  assert.deepEqual(said(), ['page']);
});

scans('gives up as soon as too few are left', () => {
  const { lose, said } = coordinator();
  lose(b);
  lose(c);
  assert.deepEqual(said(), ['failed']);
});

scans('who refuses twice and is gone then is one, not three', () => {
  const { log, list, lose, refuse, said } = coordinator();
  refuse(b);
  assert.deepEqual(log, ['a', 'b', 'c'], 'the next is asked at once');
  refuse(b);
  lose(b);
  assert.deepEqual(said(), []);
  list(a);
  list(c);
  assert.deepEqual(said(), ['page']);
});

scans(
  'asks one more after each while of silence, and says in the end that too few answered',
  () => {
    const { world, log, list, said, missing } = coordinator();
    list(a);
    world.advance(199);
    assert.deepEqual(log, ['a', 'b']);
    world.advance(1);
    assert.deepEqual(log, ['a', 'b', 'c']);
    world.advance(4799);
    assert.deepEqual([log.length, said()], [3, []]);
    world.advance(1);
    assert.deepEqual(said(), ['failed']);
    assert.deepEqual(missing(), ['b', 'c']);
  },
);

scans.run();
