/** Which part of what a node is not meant to hold it offers next. */
import * as assert from 'node:assert/strict';
import type { TransferEvent } from '../../../actors/transfer.ts';
import { keyOfText, nodeId, partitionId } from '../../../src/core/base/ids.ts';
import type { NodeId, PartitionId } from '../../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../../src/node/config/config.ts';
import { TransferDesk } from '../../../src/node/transfer/transfer-desk.ts';
import type { TransferDeskParts } from '../../../src/node/transfer/transfer-desk.ts';
import { suite } from '../../suite.ts';
import { numbers } from '../storage/store-bench.ts';

const desks = suite('the transfer desk');

const OWNERS = [nodeId('n1'), nodeId('n2')];
const KEY = keyOfText('k');

/** A desk that has something of so many partitions, and in those of `full` something to offer. */
const deskOf = (
  many: number,
  full: readonly number[],
  health = (_: NodeId) => 'healthy',
  hints = 0,
) => {
  const held = Array.from({ length: many }, (_, at) => partitionId(at));
  const looked: PartitionId[] = [];
  const told: TransferEvent[] = [];
  const stored = { hash: 1n, gone: new Set<PartitionId>() };
  const ring = { version: 1, isHolder: false };
  const desk = new TransferDesk({
    ring: {
      ownersIn: () => OWNERS,
      healthOf: health,
      isHolder: () => ring.isHolder,
      versionOf: () => ring.version,
    },
    store: {
      partitionsHeld: () => new Set(held),
      someOf: (partition: PartitionId) => {
        looked.push(partition);
        return full.includes(partition) ? [{ key: KEY, hash: 1n }] : [];
      },
      hints: { find: () => undefined, forgetAll: () => undefined, countOf: () => hints },
      change: (make: () => void) => make(),
      open: () => ({ held: {} }),
      hashOf: () => stored.hash,
      put: () => undefined,
    },
    ...{ config: DEFAULT_CONFIG, admission: { begin: () => undefined } },
    nextNumber: numbers(),
    send: () => undefined,
    tell: (event: TransferEvent) => told.push(event),
  } as unknown as TransferDeskParts);
  /** What one offer looked through, and of which partition it is. */
  const offer = () => {
    looked.length = told.length = 0;
    desk.offerBatch();
    const [event] = told;
    const isFound = event?.type === 'batch.offered';
    return { looked: [...looked], found: isFound ? looked.at(-1) : undefined, event };
  };
  /** All owners say that they have what was offered just now. */
  const confirm = (batch: number): void => {
    for (const owner of OWNERS) {
      desk.answered(owner, { type: 'offer.answered', batch, wanted: [] });
    }
    desk.deleteBatch(batch);
  };
  return { desk, offer, confirm, stored, ring };
};

const batchOf = ({ event }: { readonly event: TransferEvent | undefined }): number => {
  assert.ok(event?.type === 'batch.offered');
  return event.batch;
};

desks('where there is nothing to offer it looks a little each round, and at all in the end', () => {
  const { offer } = deskOf(40, [35]);
  const [first, second, third] = [offer(), offer(), offer()];
  assert.equal(first.looked.length, 16);
  assert.equal(first.found, undefined);
  assert.deepEqual([...first.looked, ...second.looked], [...Array(32).keys()]);
  assert.equal(third.found, 35);
  assert.deepEqual(third.looked, [32, 33, 34, 35], 'where it left off');
});

desks('once it has been through all it begins anew', () => {
  const { offer } = deskOf(10, []);
  for (let round = 0; round < 3; round++) assert.equal(offer().looked.length, 10);
});

desks('what an owner that is down would have to confirm is not even looked at', () => {
  const { offer } = deskOf(10, [3], (node) => (node === OWNERS[1] ? 'down' : 'healthy'));
  assert.deepEqual(offer().looked, []);
  assert.equal(deskOf(10, [3], () => 'suspect').offer().found, 3);
});

desks('what many hints speak of is handed off before any row of it is read', () => {
  assert.deepEqual(deskOf(10, [3], undefined, 1001).offer().looked, []);
  assert.equal(deskOf(10, [3], undefined, 1000).offer().found, 3);
});

desks('of a partition of which nothing could be deleted it does not offer the same at once', () => {
  const { offer, confirm, stored } = deskOf(10, [3, 7]);
  stored.hash = 2n;
  const first = offer();
  assert.equal(first.found, 3);
  confirm(batchOf(first));
  assert.equal(offer().found, 7);
  const well = deskOf(10, [3, 7]);
  const before = well.offer();
  well.confirm(batchOf(before));
  assert.equal(well.desk.given, 1);
  assert.equal(well.offer().found, 3, 'there may be more of it');
});

/** What an owner says to what a former one brings: at once, and once its disk has it all. */
const ownerSays = (
  takes: boolean,
  type: 'offer' | 'surrender' = 'surrender',
  registerThen = { version: 1, owners: OWNERS },
) => {
  const said: string[] = [];
  const durable: (() => void)[] = [];
  let register = { version: 1, owners: OWNERS };
  const desk = new TransferDesk({
    ring: {
      isOwner: () => register.owners === OWNERS,
      versionOf: () => register.version,
    },
    replica: { takeAll: () => takes },
    store: { whenAllDurable: (task: () => void) => durable.push(task) },
    admission: { paced: (_: string, __: unknown, say: unknown) => say },
  } as unknown as TransferDeskParts);
  const message = { batch: 1, round: 0, partition: 0, version: 1, entries: [] };
  desk.asked({ type, ...message }, (answer) => said.push(answer.type));
  const atOnce = said.splice(0);
  register = registerThen;
  for (const task of durable) task();
  return { atOnce, then: said };
};

desks('an owner confirms what it was brought once it is on its disk', () => {
  assert.deepEqual(ownerSays(true), { atOnce: [], then: ['surrendered'] });
  assert.deepEqual(ownerSays(true, 'offer'), { atOnce: [], then: ['offer.answered'] });
});

desks('and never what it could not take: who gave it deletes it then', () => {
  assert.deepEqual(ownerSays(false), { atOnce: [], then: [] });
});

desks('nor if another register holds by then, be it of the same version', () => {
  for (const type of ['offer', 'surrender'] as const) {
    for (const register of [
      { version: 2, owners: OWNERS },
      { version: 1, owners: OWNERS.slice(1) },
    ]) {
      assert.deepEqual(ownerSays(true, type, register), { atOnce: [], then: [] });
    }
  }
});

desks('what was confirmed is not deleted under another register, nor by who is to hold it', () => {
  for (const [change, given] of [
    [{}, 1],
    [{ version: 2 }, 0],
    [{ isHolder: true }, 0],
  ] as const) {
    const { desk, offer, ring } = deskOf(10, [3]);
    const batch = batchOf(offer());
    Object.assign(ring, change);
    desk.deleteBatch(batch);
    assert.equal(desk.given, given);
  }
});

desks.run();
