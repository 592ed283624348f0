/** In which round of forgetting what coordinators send was read (RULES A9). */
import * as assert from 'node:assert/strict';
import { CoterieError } from '../../../../src/core/base/errors.ts';
import { keyOfText, nodeId } from '../../../../src/core/base/ids.ts';
import type { Key } from '../../../../src/core/base/ids.ts';
import { encodeRecord } from '../../../../src/core/record/record-bytes.ts';
import type { RecordOfKey } from '../../../../src/core/record/record.ts';
import { ReapRounds } from '../../../../src/node/requests/replica/reap-rounds.ts';
import { CoordinatorPorts } from '../../../../src/node/requests/coordinator/coordinator-ports.ts';
import type { CoordinatorPortsParts } from '../../../../src/node/requests/coordinator/coordinator-ports.ts';
import type { PutCommand, ReplicaRequest } from '../../../../src/wire/peer-messages.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { SimDisk } from '../../../../src/sim/runtime/disk.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { suite } from '../../../suite.ts';
import { recordOf } from '../../storage/store/store-bench.ts';

const ports = suite('what coordinators send');
const key = keyOfText('k');
const peer = nodeId('n2');

/** Requests 1 to 5 were born in round 0; then the node has entered round 1, in which 6 was. */
const afterRound = () => {
  const clock = new WorldClock();
  const sent: ReplicaRequest[] = [];
  let next = 6;
  const rounds = new ReapRounds({
    storage: new SimDisk().open(new LifeClock(clock), randomStream(1, 'disk')),
    clock: new LifeClock(clock),
    upcomingRequest: () => next,
    keepForgotten: () => undefined,
    failed: assert.fail,
  });
  rounds.enter(1, () => undefined);
  clock.advance(100);
  assert.equal(rounds.current, 1);
  next = 7;
  const nursery = { deliver: () => undefined, answer: () => undefined };
  const made = new CoordinatorPorts({
    ...{ self: nodeId('n1'), rounds, nursery, readRepairs: { take: () => true } },
    send: (_: unknown, message: ReplicaRequest) => sent.push(message),
  } as unknown as CoordinatorPortsParts);
  const write = (request: number): void => {
    const minted = { record: new Uint8Array(1), context: new Uint8Array(1) };
    made.put.write(request, { key } as PutCommand, minted, { node: peer }, false, undefined);
  };
  const repair = (request: number): void => made.get.repair(key, recordOf(1), peer, request);
  const roundsOf = () => sent.splice(0).map((each) => (each.type === 'write' ? each.round : -1));
  return { made, write, repair, roundsOf };
};

ports('writes and read repairs are of the round in which their request was born', () => {
  const { write, repair, roundsOf } = afterRound();
  for (const say of [write, repair]) {
    say(5);
    say(6);
    assert.deepEqual(roundsOf(), [0, 1]);
  }
});

ports('an answer of an earlier round makes those under way as old', () => {
  const { made, repair, roundsOf } = afterRound();
  const record = encodeRecord(recordOf(1), 'with-values');
  made.replicaReplied(peer, { type: 'answer', request: 6, role: 'owner', round: 0, record });
  repair(6);
  repair(7);
  assert.deepEqual(roundsOf(), [0, 1]);
});

ports('nothing is kept of what was read for a request that has its answer', () => {
  const records: (RecordOfKey | undefined)[] = [];
  const knew: unknown[] = [];
  const made = new CoordinatorPorts({
    rounds: { lower: () => undefined },
    nursery: {
      bear: () => undefined,
      ...{ nextRequest: () => 7, answer: (_request, _reply, passOn) => passOn() },
      deliver: (_: number, event: { record?: RecordOfKey }) => records.push(event.record),
    },
    replica: {
      mint: (_: PutCommand, known: unknown) => {
        knew.push(known);
        return { type: 'refused', error: new CoterieError('OVERLOADED', 'full') };
      },
    },
  } as unknown as CoordinatorPortsParts);
  let request;
  made.getReplies.start({ inputOf: (number) => (request = number), hear: () => undefined });
  /** Whether the header that follows the values is taken for the record they came with. */
  const isRemembered = (): boolean => {
    for (const want of ['with-values', 'header'] as const) {
      const record = encodeRecord(recordOf(1), want);
      made.replicaReplied(peer, { type: 'answer', request, role: 'owner', round: 0, record });
    }
    return records.pop()?.siblings[0]?.value !== 'withheld';
  };
  assert.equal(isRemembered(), true);
  made.get.reply(request, { type: 'failed', code: 'TIMEOUT', message: '', details: {} });
  assert.equal(isRemembered(), false, 'late answers are forgotten at once');

  made.know(8, recordOf(1));
  for (let times = 0; times < 2; times++) made.put.mint(8, { key } as PutCommand, 'in-time');
  assert.deepEqual(knew, [recordOf(1), undefined]);
});

ports('a write names whom its replica stands in for, and how a strict put sees the owners', () => {
  const sent: ReplicaRequest[] = [];
  const made = new CoordinatorPorts({
    ...{ self: nodeId('n1'), rounds: { ofRequest: () => 3 } },
    send: (_: unknown, message: ReplicaRequest) => sent.push(message),
  } as unknown as CoordinatorPortsParts);
  const [record, hintFor] = [new Uint8Array(1), nodeId('n3')];
  const under = { register: 2, owners: [peer, hintFor], next: [peer, nodeId('n4')] };
  const minted = { record, over: 7n, hash: 8n, context: new Uint8Array(1) };
  made.put.write(1, { key } as PutCommand, minted, { node: peer, hintFor }, true, under);
  const message = { type: 'write', request: 1, key, record, durable: true, round: 3 } as const;
  assert.deepEqual(sent, [{ ...message, hintFor, over: 7n, hash: 8n, ...under }]);
});

ports('peers are told of each strict put once it is on this disk, and of no other put', () => {
  const told: string[] = [];
  const commits: (() => void)[] = [];
  const made = new CoordinatorPorts({
    nursery: { deliver: () => undefined },
    replica: { mint: () => ({ type: 'minted' }) },
    store: { whenDurable: (_: Key, task: () => void) => commits.push(task) },
    minted: () => undefined,
    synced: () => undefined,
    madeDurable: (key: Key) => told.push(key),
  } as unknown as CoordinatorPortsParts);
  for (const [text, strict] of [
    ['a', true],
    ['b', false],
  ] as const) {
    made.put.mint(1, { key: keyOfText(text), strict } as PutCommand, 'in-time');
  }
  assert.deepEqual(told, []);
  for (const commit of commits) commit();
  assert.deepEqual(told, [keyOfText('a')]);
});

ports.run();
