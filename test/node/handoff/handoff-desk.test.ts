/** To whom hints go, and what becomes of those that cannot be delivered (paper § 4.6, RULES A10). */
import * as assert from 'node:assert/strict';
import type { HandoffEvent } from '../../../actors/handoff.ts';
import { keyOfText, nodeId, partitionId } from '../../../src/core/base/ids.ts';
import type { NodeId } from '../../../src/core/base/ids.ts';
import type { RecordOfKey } from '../../../src/core/record/record.ts';
import { DEFAULT_CONFIG } from '../../../src/node/config/config.ts';
import { HandoffDesk } from '../../../src/node/handoff/handoff-desk.ts';
import type { HandoffDeskParts } from '../../../src/node/handoff/handoff-desk.ts';
import type { Handoff } from '../../../src/wire/peer-messages.ts';
import { suite } from '../../suite.ts';
import { SELF, StoreBench, numbers, recordOf } from '../storage/store-bench.ts';

const hints = suite('hints');
const OWNERS = ['n2', 'n3'].map(nodeId);
const BATCH_BYTES_MAX = 1000;

/** A stand-in that keeps `many` records for `target`, none of which it owns itself. */
const standIn = (many: number, ...targets: readonly string[]) => {
  const { store } = new StoreBench();
  for (const target of targets) {
    for (let n = 0; n < many; n++) {
      store.change(() => store.hints.keep(nodeId(target), keyOfText(`k${n}`), 0));
    }
  }
  const held = { record: recordOf(1) as RecordOfKey | undefined };
  const sentTo: string[] = [];
  const sent: Handoff[] = [];
  const told: HandoffEvent[] = [];
  const desk = new HandoffDesk({
    config: { ...DEFAULT_CONFIG, hintBatchBytesMax: BATCH_BYTES_MAX },
    ...{ self: SELF, store, rounds: { current: 0 }, nextNumber: numbers() },
    ...{ replica: { read: () => held.record }, admission: { begin: () => undefined } },
    ring: {
      nodes: () => [SELF, ...OWNERS],
      healthOf: (node: NodeId) => (OWNERS.includes(node) ? 'healthy' : 'down'),
      placeOf: () => ({ partition: partitionId(0) }),
      ...{ holdersOf: () => OWNERS, ownersOf: () => OWNERS },
    },
    send: (to: string, message: Handoff) => (sentTo.push(to), sent.push(message)),
    tell: (event: HandoffEvent) => told.push(event),
  } as unknown as HandoffDeskParts);
  return { desk, store, held, sentTo, sent, told };
};

hints('a target that stays silent holds up no other, and has its turn again', () => {
  const { desk, sentTo, told } = standIn(1, 'n2', 'n3');
  for (let turn = 0; turn < 4; turn++) {
    desk.sendBatch();
    const event = told.at(-1);
    if (event?.type === 'batch.sent') desk.giveUpBatch(event.batch);
    else sentTo.push('nobody');
  }
  assert.deepEqual(sentTo, ['n2', 'n3', 'nobody', 'n2']);
});

hints('for a node that is gone go to the owners, and stay while there is no room for that', () => {
  const few = standIn(10, 'gone');
  few.desk.sendBatch();
  assert.deepEqual(
    OWNERS.map((owner) => few.store.hints.countOf(owner)),
    [10, 10],
  );
  const full = standIn(100, 'gone');
  full.desk.sendBatch();
  assert.equal(full.store.hints.countOf(nodeId('gone')), 100);
});

hints(
  'go with their record, if its row was damaged, say: a leaver waits for the last of them',
  () => {
    const { desk, store, held } = standIn(10, 'n2', 'gone');
    held.record = undefined;
    desk.sendBatch();
    assert.equal(store.hints.total, 0);
  },
);

hints('go in batches that fit a frame, however small their values are', () => {
  const { desk, sent } = standIn(100, 'n2');
  desk.sendBatch();
  const [message] = sent;
  if (message?.type !== 'deliver') throw new Error('no batch');
  const sizes = message.entries.map(({ key, record }) => key.length + record.length);
  const bytes = sizes.reduce((sum, size) => sum + size);
  assert.ok(bytes >= BATCH_BYTES_MAX && bytes - sizes.at(-1)! < BATCH_BYTES_MAX, `${bytes}`);
});

hints.run();
