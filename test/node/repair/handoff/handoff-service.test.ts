/** To whom hints go, and what becomes of those that cannot be delivered (paper § 4.6, RULES A10). */
import * as assert from 'node:assert/strict';
import { handoffMachine } from '../../../../actors/handoff.ts';
import { keyOfText, nodeId, partitionId } from '../../../../src/core/base/ids.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { HandoffService } from '../../../../src/node/repair/handoff/handoff-service.ts';
import { suite } from '../../../suite.ts';
import { running } from '../../requests/background/running.ts';
import { SELF, StoreBench, numbers, recordOf } from '../../storage/store/store-bench.ts';

const hints = suite('hints');
const OWNERS = ['n2', 'n3'].map(nodeId);
const OTHER_MEMBERS = [nodeId('former'), ...OWNERS];
const BATCH_BYTES_MAX = 1000;

const PACE_MS = 40;

/** A fallback that keeps `many` records for each of `targets`, and owns none of them itself. */
const fallback = (many, ...targets) => {
  const { store } = new StoreBench();
  const keep = (target, n) => store.change(() => store.hints.keep(target, keyOfText(`k${n}`), 0));
  for (const target of targets) for (let n = 0; n < many; n++) keep(target, n);
  const held = { record: recordOf(1) };
  const sent = [];
  const refused = [];
  const actor = running(
    handoffMachine,
    { scanIntervalMs: 1e9 },
    (tell) =>
      new HandoffService({
        config: { ...DEFAULT_CONFIG, hintBatchBytesMax: BATCH_BYTES_MAX },
        self: SELF,
        store,
        behind: { hintRefused: (owner) => refused.push(owner) },
        rounds: { current: 0 },
        nextNumber: numbers(),
        replica: { read: () => held.record },
        admission: { begin: () => undefined, grant: () => PACE_MS },
        ring: {
          nodesOfSite: () => [SELF, ...OTHER_MEMBERS],
          healthOf: (node) => (OTHER_MEMBERS.includes(node) ? 'healthy' : 'down'),
          placeOf: () => ({ partition: partitionId(0) }),
          holdersOf: () => OWNERS,
          ownersOf: () => OWNERS,
        },
        send: (to, message) => sent.push({ to, ...message }),
        tell,
      }),
  );
  const scan = () => actor.tell({ type: 'peer.recovered' });
  return { ...actor, scan, keep, store, held, sent, refused };
};

hints('are forgotten once their target confirms their batch, and not before', () => {
  const { scan, service, store, sent, world } = fallback(1, 'n2', 'n3');
  scan();
  service.delivered('n2', 7);
  service.delivered('n3', 1);
  assert.equal(store.hints.total, 2);
  service.delivered('n2', 1);
  assert.deepEqual(store.hints.targets(), ['n3']);
  assert.equal(sent.length, 1);
  world.advance(PACE_MS + 1);
  assert.equal(sent.at(-1).to, 'n3');
});

hints('that were renewed while their batch was under way stay', () => {
  const { scan, service, store, keep } = fallback(2, 'n2');
  scan();
  keep('n2', 0);
  service.delivered('n2', 1);
  assert.deepEqual(
    store.hints.next('n2', 2).map(({ key }) => key),
    ['k0'],
  );
});

hints('stay if the actor crashes, and a late confirmation fits no new batch', () => {
  const { scan, crash, service, store, sent, state, context } = fallback(3, 'n2');
  scan();
  crash('peer.confirmed');
  assert.deepEqual([state(), context().batch], ['idle', undefined]);
  service.delivered('n2', sent[0].batch);
  scan();
  service.delivered('n2', sent[0].batch);
  assert.deepEqual([state(), store.hints.total], ['delivering', 3]);
  service.delivered('n2', sent[1].batch);
  assert.equal(store.hints.total, 0);
});

hints('of a silent target hold up no other, and have their turn in the next scan', () => {
  const { scan, world, sent, state } = fallback(1, 'n2', 'n3');
  scan();
  world.advance(2 * DEFAULT_CONFIG.hintDeliveryTimeoutMs + 100);
  assert.equal(state(), 'idle');
  scan();
  assert.deepEqual(
    sent.map(({ to }) => to),
    ['n2', 'n3', 'n2'],
  );
});

hints('of a target whose link is gone are passed over at once, as the inspector shows', () => {
  const { scan, service, sent, shown } = fallback(1, 'n2', 'n3');
  scan();
  service.lost('n3');
  assert.equal(sent.length, 1);
  service.lost('n2');
  assert.deepEqual(shown(), {
    scanIntervalMs: 1e9,
    batch: { number: 2, target: 'n3', hints: [{ target: 'n3', key: 'k0', stamp: 2, sinceMs: 0 }] },
    passedOver: ['n2'],
    carried: { looked: 0, records: 1, bytes: sent[1].entries[0].record.length },
  });
});

hints(
  'for a node that is gone go to the owners, and those that do not fit count as refused',
  () => {
    const few = fallback(10, 'gone');
    few.scan();
    assert.deepEqual(
      OWNERS.map((owner) => few.store.hints.countOf(owner)),
      [10, 10],
    );
    assert.deepEqual(few.refused, []);
    const full = fallback(100, 'gone');
    full.scan();
    assert.deepEqual(full.store.hints.targets(), ['n2']);
    assert.equal(full.store.hints.total, 100);
    assert.deepEqual(full.refused, Array(100).fill('n3'));
  },
);

hints('for a former owner are replaced even in a full store, and hold up no others', () => {
  const { scan, store, sent, refused } = fallback(50, 'former', 'n2');
  scan();
  assert.deepEqual(
    OTHER_MEMBERS.map((member) => store.hints.countOf(member)),
    [0, 50, 50],
  );
  assert.deepEqual(refused, []);
  assert.deepEqual(
    sent.map(({ to }) => to),
    ['n2'],
  );
});

hints(
  'go with their record, if its row was damaged, say: a leaver waits for the last of them',
  () => {
    const { scan, store, held } = fallback(10, 'n2', 'gone');
    held.record = undefined;
    scan();
    assert.equal(store.hints.total, 0);
  },
);

hints('go in batches that fit a frame, however small their values are', () => {
  const { scan, sent } = fallback(100, 'n2');
  scan();
  const [message] = sent;
  if (message?.type !== 'deliver') throw new Error('no batch');
  const sizes = message.entries.map(({ key, record }) => key.length + record.length);
  const bytes = sizes.reduce((sum, size) => sum + size);
  assert.ok(bytes >= BATCH_BYTES_MAX && bytes - sizes.at(-1)! < BATCH_BYTES_MAX, `${bytes}`);
});

hints.run();
