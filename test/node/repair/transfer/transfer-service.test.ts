/** Which part of what a node is not meant to hold it offers next. */
import * as assert from 'node:assert/strict';
import { transferMachine } from '../../../../actors/transfer.ts';
import { keyOfText, nodeId, partitionId } from '../../../../src/core/base/ids.ts';
import type { NodeId, PartitionId } from '../../../../src/core/base/ids.ts';
import { MerkleTree } from '../../../../src/core/merkle/merkle.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { TransferService } from '../../../../src/node/repair/transfer/transfer-service.ts';
import type { TransferDependencies } from '../../../../src/node/repair/transfer/transfer-service.ts';
import { suite } from '../../../suite.ts';
import { running } from '../../requests/background/running.ts';
import { numbers, recordOf } from '../../storage/store/store-bench.ts';

const transfers = suite('a transfer');

const OWNERS = [nodeId('n1'), nodeId('n2')];
const TIMEOUT_MS = 5000;
const PACE_MS = 100;
const KEY = keyOfText('k');

/** A node that has something of so many partitions, and in those of `full` something to offer. */
const holderOf = (
  many: number,
  full: readonly number[],
  health: (node: NodeId) => string = () => 'healthy',
  hints = 0,
) => {
  const held = Array.from({ length: many }, (_, at) => partitionId(at));
  const looked: PartitionId[] = [];
  const sent = [];
  const stored = { hash: 1n, gone: new Set<PartitionId>() };
  const ring = { version: 1, isHolder: false };
  const settings = { roundMs: 1e9, confirmTimeoutMs: TIMEOUT_MS };
  const actor = running(
    transferMachine,
    settings,
    (tell) =>
      new TransferService({
        ring: {
          ownersIn: () => OWNERS,
          healthOf: health,
          isHolder: () => ring.isHolder,
          versionOf: () => ring.version,
          seenAs: () => 1n,
        },
        store: {
          partitionsHeld: () => new Set(held),
          forest: { tree: () => new MerkleTree() },
          sortedRows: () => ({ slots: [], weight: 0 }),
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
        config: { ...DEFAULT_CONFIG, repairPaceMs: PACE_MS },
        clock: { monotonicMs: () => 0 },
        admission: { begin: () => undefined, grant: () => 0 },
        replica: { read: () => recordOf(1) },
        rounds: { current: 0 },
        nextNumber: numbers(),
        movesArePaused: () => false,
        send: (to, message) => sent.push({ to, ...message }),
        tell,
      }),
  );
  /** Lets the actor choose once, and says where it searched and what it offered. */
  const offer = () => {
    looked.length = 0;
    if (actor.state() === 'pausing') actor.world.advance(PACE_MS + 1);
    else actor.tell({ type: 'transfer.wanted' });
    if (actor.state() === 'comparing') {
      // No leaf of an owner is equal, so every record is offered.
      const { request } = sent.at(-1);
      for (const owner of OWNERS)
        actor.service.compared(owner, { type: 'compared', request, root: 2n });
      actor.world.advance(PACE_MS + 1);
    }
    const { batch } = actor.context();
    return { looked: [...new Set(looked)], found: batch?.partition, batch: batch?.number };
  };
  /** The owners say that they have all that was offered. */
  const confirm = (batch: number, owners = OWNERS): void => {
    for (const owner of owners) {
      actor.service.answered(owner, { type: 'offer.answered', batch, wanted: [] });
    }
  };
  return { ...actor, offer, confirm, stored, ring, sent };
};

transfers('deletes once every owner has confirmed, and shows who has not', () => {
  const { service, offer, confirm, sent, shown } = holderOf(10, [3]);
  const { batch } = offer();
  confirm(batch, ['n1', 'n1', 'n9']);
  service.answered('n2', { type: 'offer.answered', batch, wanted: [0] });
  const { to, type, entries } = sent.at(-1);
  assert.deepEqual([to, type, service.given], ['n2', 'surrender', 0]);
  assert.deepEqual(shown(), {
    roundMs: 1e9,
    confirmTimeoutMs: TIMEOUT_MS,
    batch: { number: batch, partition: 3, version: 1, entries: [{ key: 'k', hash: '1' }] },
    unconfirmed: ['n2'],
    passedOver: [0, 1, 2],
    carried: { looked: 1, records: 1, bytes: entries[0].record.length },
  });
  service.answered('n2', { type: 'surrendered', batch });
  assert.equal(service.given, 1);
});

transfers('abandons its batch in a crash, and deletes nothing on late confirmations', () => {
  const { service, offer, confirm, crash, state, context } = holderOf(10, [3]);
  const { batch: abandoned } = offer();
  confirm(abandoned, ['n1']);
  crash('owner.confirmed');
  assert.deepEqual([state(), context().batch], ['resting', undefined]);
  confirm(abandoned, ['n2']);
  const { batch } = offer();
  confirm(abandoned);
  assert.deepEqual([service.given, context().unconfirmed], [0, OWNERS]);
  confirm(batch);
  assert.equal(service.given, 1);
});

transfers('passes over a partition whose owner refuses or is silent, and deletes nothing', () => {
  const { service, offer, confirm, world } = holderOf(10, [3, 5, 7]);
  const refused = offer();
  service.answered('n1', { type: 'offer.refused', batch: refused.batch });
  confirm(refused.batch);
  const unanswered = offer();
  world.advance(TIMEOUT_MS + 1);
  confirm(unanswered.batch);
  assert.deepEqual([refused.found, unanswered.found, offer().found, service.given], [3, 5, 7, 0]);
});

transfers(
  'where there is nothing to offer it looks a little each round, and at all in the end',
  () => {
    const { offer } = holderOf(40, [35]);
    const [first, second, third] = [offer(), offer(), offer()];
    assert.equal(first.looked.length, 16);
    assert.equal(first.found, undefined);
    assert.deepEqual([...first.looked, ...second.looked], [...Array(32).keys()]);
    assert.equal(third.found, 35);
    assert.deepEqual(third.looked, [32, 33, 34, 35], 'where it left off');
  },
);

transfers('once it has been through all it begins anew', () => {
  const { offer } = holderOf(10, []);
  for (let round = 0; round < 3; round++) assert.equal(offer().looked.length, 10);
});

transfers('what an owner that is down would have to confirm is not even looked at', () => {
  const { offer } = holderOf(10, [3], (node) => (node === OWNERS[1] ? 'down' : 'healthy'));
  assert.deepEqual(offer().looked, []);
  assert.equal(holderOf(10, [3], () => 'suspect').offer().found, 3);
});

transfers('what many hints speak of is handed off before any row of it is read', () => {
  assert.deepEqual(holderOf(10, [3], undefined, 1001).offer().looked, []);
  assert.equal(holderOf(10, [3], undefined, 1000).offer().found, 3);
});

transfers(
  'of a partition of which nothing could be deleted it does not offer the same at once',
  () => {
    const { offer, confirm, stored } = holderOf(10, [3, 7]);
    stored.hash = 2n;
    const first = offer();
    assert.equal(first.found, 3);
    confirm(first.batch);
    assert.equal(offer().found, 7);
    const well = holderOf(10, [3, 7]);
    const before = well.offer();
    well.confirm(before.batch);
    assert.equal(well.service.given, 1);
    assert.equal(well.offer().found, 3, 'there may be more of it');
  },
);

/** What an owner says to what a former one brings: at once, and once its disk has it all. */
const ownerSays = (
  takes: boolean,
  type: 'offer' | 'surrender' = 'surrender',
  registerThen = { version: 1, owners: OWNERS },
) => {
  const said: string[] = [];
  const durable: (() => void)[] = [];
  let register = { version: 1, owners: OWNERS };
  const service = new TransferService({
    ring: {
      isOwner: () => register.owners === OWNERS,
      versionOf: () => register.version,
    },
    replica: { takeAll: () => takes },
    store: { whenAllDurable: (task: () => void) => durable.push(task) },
    admission: { paced: (_: string, __: unknown, say: unknown) => say },
  } as unknown as TransferDependencies);
  const message = { batch: 1, round: 0, partition: 0, version: 1, entries: [] };
  service.asked({ type, ...message }, (answer) => said.push(answer.type));
  const atOnce = said.splice(0);
  register = registerThen;
  for (const task of durable) task();
  return { atOnce, later: said };
};

transfers('an owner confirms what it was brought once it is on its disk', () => {
  assert.deepEqual(ownerSays(true), { atOnce: [], later: ['surrendered'] });
  assert.deepEqual(ownerSays(true, 'offer'), { atOnce: [], later: ['offer.answered'] });
});

transfers('and never what it could not take: who gave it deletes it then', () => {
  assert.deepEqual(ownerSays(false), { atOnce: [], later: [] });
});

transfers('nor if another register holds by then, be it of the same version', () => {
  for (const type of ['offer', 'surrender'] as const) {
    for (const register of [
      { version: 2, owners: OWNERS },
      { version: 1, owners: OWNERS.slice(1) },
    ]) {
      assert.deepEqual(ownerSays(true, type, register), { atOnce: [], later: [] });
    }
  }
});

transfers(
  'what was confirmed is not deleted under another register, nor by who is to hold it',
  () => {
    for (const [change, given] of [
      [{}, 1],
      [{ version: 2 }, 0],
      [{ isHolder: true }, 0],
    ] as const) {
      const { service, offer, confirm, ring } = holderOf(10, [3]);
      const batch = offer().batch;
      Object.assign(ring, change);
      confirm(batch);
      assert.equal(service.given, given);
    }
  },
);

transfers.run();
