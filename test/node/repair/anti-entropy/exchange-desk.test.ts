/** Which of what an exchange has seen counts: as a snapshot (RULES C3, C4), or as a difference. */
import * as assert from 'node:assert/strict';
import { keyOfText, nodeId, partitionId } from '../../../../src/core/base/ids.ts';
import type { PartitionId } from '../../../../src/core/base/ids.ts';
import { encodeHashes } from '../../../../src/core/merkle/merkle.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { ExchangeDesk } from '../../../../src/node/repair/anti-entropy/exchange-desk.ts';
import type { ExchangeDeskParts } from '../../../../src/node/repair/anti-entropy/exchange-desk.ts';
import { ExchangeLog } from '../../../../src/node/repair/anti-entropy/exchange-log.ts';
import type { Tally } from '../../../../src/node/repair/anti-entropy/exchange-log.ts';
import { stableDifferences } from '../../../../src/node/repair/anti-entropy/exchange-looks.ts';
import type {
  Exchange,
  WalkParts,
} from '../../../../src/node/repair/anti-entropy/exchange-walk.ts';
import { encodeRoots } from '../../../../src/node/repair/anti-entropy/tree-answers.ts';
import { Snapshot } from '../../../../src/node/repair/streaming/snapshot.ts';
import type { TreeQuestion } from '../../../../src/wire/peer-messages.ts';
import { suite } from '../../../suite.ts';
import { numbers } from '../../storage/store/store-bench.ts';

const exchanges = suite('what an exchange has seen');
const P = partitionId(0);
const [self, peer] = [nodeId('n1'), nodeId('n2')];

/** A node that has asked a peer for its roots, perhaps for one partition; all of its own are 5. */
const asking = (isComplete: boolean, only?: PartitionId) => {
  const found: unknown[] = [];
  const sent: TreeQuestion[] = [];
  const completeness = { losses: 0, isComplete: () => isComplete };
  const store = {
    forest: { tree: () => ({ root: 5n }) },
    whenAllDurable: (task: () => void) => task(),
  };
  const ring = { seenAs: () => 7n };
  const rebuild = {
    wants: () => true,
    lacks: () => !isComplete,
    isPaused: () => false,
    isLeftToPeer: ({ complete }) => isComplete && !complete,
    beginSnapshot: () =>
      new Snapshot({ ring, store, completeness }, (partitions) => found.push(...partitions)),
  };
  const desk = new ExchangeDesk({
    ...{ self, rebuild, completeness, config: DEFAULT_CONFIG, clock: { monotonicMs: () => 0 } },
    ...{ random: { integer: () => 0, fraction: () => 0 }, nextNumber: numbers() },
    ring: {
      ...{ inForce: { table: [[self, peer]] }, holdersOf: () => [self, peer], seenAs: () => 7n },
      ...{ coOwners: () => [peer], isHolder: () => true },
      ...{ healthOf: () => 'healthy' },
    },
    store,
    log: new ExchangeLog({ monotonicMs: () => 0 }),
    catchUp: { partitionsToCompare: () => [] },
    ...{ tell: () => undefined, tellExchange: () => undefined },
    send: (_: unknown, message: TreeQuestion) => sent.push(message),
  } as unknown as ExchangeDeskParts);
  if (only !== undefined) desk.repair(only, undefined);
  desk.begin(peer);
  desk.askRoots();
  const hears = (root: bigint, complete: boolean, seenAs = 7n): void => {
    const roots = encodeRoots([{ partition: P, root, complete }]);
    const views = encodeHashes([seenAs]);
    desk.answered(peer, { type: 'roots', request: sent[0]!.request, roots, views });
  };
  return { desk, store, completeness, found, hears };
};

type Meanwhile = 'nothing' | 'a loss' | 'another view of the peer' | 'another question';

/** Partitions of which a snapshot counts after roots that are equal, though meanwhile … */
const counted = (meanwhile: Meanwhile): unknown[] => {
  const { desk, completeness, found, hears } = asking(false);
  if (meanwhile === 'another question') desk.askRoots();
  if (meanwhile === 'a loss') completeness.losses += 1;
  hears(5n, true, meanwhile === 'another view of the peer' ? 8n : 7n);
  return found;
};

exchanges('roots that are equal are a snapshot, seen alike and with nothing lost meanwhile', () => {
  assert.deepEqual(counted('nothing'), [P]);
  assert.deepEqual(counted('a loss'), []);
  assert.deepEqual(counted('another view of the peer'), []);
  assert.deepEqual(counted('another question'), [], 'what it answers to the first is too old');
});

exchanges('a snapshot counts once all that was buffered is durable, and nothing was lost', () => {
  for (const losses of [0, 1]) {
    const { store, completeness, found, hears } = asking(false);
    const waiting: (() => void)[] = [];
    store.whenAllDurable = (task) => void waiting.push(task);
    hears(5n, true);
    assert.deepEqual(found, []);
    completeness.losses += losses;
    for (const task of waiting) task();
    assert.deepEqual(found, losses === 0 ? [P] : []);
  }
});

exchanges('differences are repaired once two looks, some time apart, found the same', () => {
  const key = keyOfText('k');
  const before = { partition: P, ours: 1n, theirs: 2n, atMs: 0 };
  const lookAgainMs = 1000;
  const isStable = (ours: bigint, theirs: bigint, nowMs: number): boolean => {
    const parts = {
      clock: { monotonicMs: () => nowMs },
      ...{ config: { lookAgainMs, looksMax: 1 }, rebuild: { isFilling: () => false } },
    } as unknown as WalkParts;
    const exchange = {
      theirRoots: new Map([[P, { partition: P, root: 0n, complete: true }]]),
      looksBefore: new Map([[key, before]]),
    } as unknown as Exchange;
    const step = { type: 'repair', partition: P, differences: [{ key, ours, theirs }] } as const;
    return stableDifferences(parts, exchange, step, { looks: new Map() } as Tally).length > 0;
  };
  assert.ok(isStable(1n, 2n, lookAgainMs));
  assert.ok(!isStable(1n, 2n, lookAgainMs - 1));
  assert.ok(!isStable(3n, 2n, lookAgainMs));
  assert.ok(!isStable(1n, 3n, lookAgainMs));
});

exchanges('a peer that still fills itself is not reported as equal', () => {
  for (const [root, equalSinceMs] of [
    [5n, 0],
    [6n, undefined],
  ] as const) {
    const { desk, hears } = asking(true);
    hears(root, false);
    desk.finish();
    assert.equal(desk.reports()[0]?.equalSinceMs, equalSinceMs);
  }
});

exchanges('a peer is not reported as equal after a look at one partition only', () => {
  const { desk, hears } = asking(true, P);
  hears(5n, true);
  desk.finish();
  assert.equal(desk.repairProgress()?.state, 'done');
  assert.equal(desk.reports()[0]?.equalSinceMs, undefined);
});

exchanges(
  'a look at one partition does not count for a repair of all that was asked for since',
  () => {
    const { desk, hears } = asking(true, P);
    desk.repair(undefined, undefined);
    hears(5n, true);
    desk.finish();
    assert.equal(desk.repairProgress()?.state, 'running');
    desk.begin(peer);
    desk.finish();
    assert.equal(desk.repairProgress()?.state, 'done');
  },
);

exchanges('an answer that comes twice is heard once, or the walk would pass over a step', () => {
  const { found, hears } = asking(false);
  hears(5n, true);
  hears(5n, true);
  assert.deepEqual(found, [P]);
});

exchanges('a batch that is on disk after its exchange was given up answers no question', () => {
  const { desk, found, hears } = asking(false);
  desk.delivered(peer, 0);
  hears(5n, true);
  assert.deepEqual(found, [P]);
});

exchanges.run();
