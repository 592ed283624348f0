/** What of an exchange counts as taken over: whoever fills itself steps in by it (RULES C3, C4). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { NOTHING_CARRIED } from '../../../../src/core/load/admission.ts';
import { keyOfText, nodeId, partitionId } from '../../../../src/core/base/ids.ts';
import type { Key } from '../../../../src/core/base/ids.ts';
import { LEAVES, encodeHashes } from '../../../../src/core/merkle/merkle.ts';
import { encodeRecord } from '../../../../src/core/record/record-bytes.ts';
import type { DeskParts } from '../../../../src/node/requests/background/desk-parts.ts';
import { ExchangeLog } from '../../../../src/node/repair/anti-entropy/exchange-log.ts';
import { ExchangeRepairs } from '../../../../src/node/repair/anti-entropy/exchange-repairs.ts';
import type { ExchangeRepairsParts } from '../../../../src/node/repair/anti-entropy/exchange-repairs.ts';
import { compareRecords } from '../../../../src/node/repair/anti-entropy/exchange-walk.ts';
import type {
  Exchange,
  WalkParts,
} from '../../../../src/node/repair/anti-entropy/exchange-walk.ts';
import { answerTreeQuestion } from '../../../../src/node/repair/anti-entropy/tree-answers.ts';
import type { Clock } from '../../../../src/ports/clock.ts';
import type { TreeAnswer } from '../../../../src/wire/peer-messages.ts';
import { suite } from '../../../suite.ts';
import { StoreBench, recordOf } from '../../storage/store/store-bench.ts';

const exchanges = suite('what an exchange takes over');

const P = partitionId(0);
const peer = nodeId('n2');
const key = keyOfText('k');
const entry = { key, record: encodeRecord(recordOf(1), 'with-values') };

const exchangeAt = (step: Exchange['walk'][number]): Exchange =>
  ({
    ...{ peer, walk: [step], carried: NOTHING_CARRIED },
    theirRoots: new Map([[P, { partition: P, root: 1n, complete: true }]]),
  }) as unknown as Exchange;

/** What is told once these records are here, at once and once they are on this disk. */
const afterFetch = (
  takes: boolean,
  entries: readonly (typeof entry)[],
  { isUnderWay = true, differing = [key] } = {},
) => {
  const told: string[] = [];
  const durable: (() => void)[] = [];
  const parts = {
    admission: { restoringStepBytes: Infinity },
    replica: { takeAll: () => takes, read: () => recordOf(1) },
    store: { whenAllDurable: (task: () => void) => durable.push(task) },
    ...{ digest: nodeDigest, rounds: { current: 0 }, config: { hintBatchBytesMax: 1000 } },
    ...{ isUnderWay: () => isUnderWay, ask: () => undefined },
    tellExchange: ({ type }: { readonly type: string }) => told.push(type),
  } as unknown as ExchangeRepairsParts;
  const differences = differing.map((each) => ({ key: each, ours: undefined, theirs: 1n }));
  const exchange = exchangeAt({ type: 'repair', partition: P, differences });
  const log = new ExchangeLog({ monotonicMs: () => 0 } as Clock);
  const answer = { type: 'fetched', request: 1, round: 0, looked: 1, entries } as const;
  new ExchangeRepairs(parts, log).fetched(exchange, answer);
  const atOnce = told.splice(0);
  for (const task of durable) task();
  const left = exchange.walk.flatMap((step) =>
    step.type === 'repair' ? step.differences.map((each) => each.key) : [],
  );
  return { atOnce, then: told, isComplete: exchange.theirRoots.get(P)!.complete, left };
};

exchanges('goes on once what came is on this disk, and not at all if it could not be taken', () => {
  const done = { atOnce: [], then: ['repair.done'], isComplete: true, left: [] };
  assert.deepEqual(afterFetch(true, [entry]), done);
  assert.deepEqual(afterFetch(false, [entry]), {
    ...done,
    atOnce: ['repair.refused'],
    then: [],
    left: [key],
  });
});

exchanges('asks once more for what did not fit into the answer', () => {
  const differing = [key, keyOfText('more')];
  assert.deepEqual(afterFetch(true, [entry], { differing }).left, differing.slice(1));
});

exchanges('says nothing of a repair to the exchange that came after its own', () => {
  assert.deepEqual(afterFetch(true, [entry], { isUnderWay: false }).then, []);
});

exchanges('ends a repair that finds nothing to send any more at once', () => {
  const told: string[] = [];
  const parts = {
    ...{ replica: { read: () => undefined }, admission: { begin: () => undefined } },
    store: { refusal: undefined },
    ...{ digest: nodeDigest, rounds: { current: 0 }, config: { hintBatchBytesMax: 1000 } },
    tellExchange: ({ type }: { readonly type: string }) => told.push(type),
  } as unknown as ExchangeRepairsParts;
  const step = { type: 'repair', partition: P } as const;
  const log = new ExchangeLog({ monotonicMs: () => 0 } as Clock);
  const differences = [{ key, ours: 1n, theirs: undefined }];
  new ExchangeRepairs(parts, log).begin(exchangeAt({ ...step, differences }), {
    ...step,
    differences,
  });
  assert.deepEqual(told, ['repair.done']);
});

exchanges('a peer that has lost what it had listed is no complete source', () => {
  assert.equal(afterFetch(true, []).isComplete, false);
});

exchanges('nor is one that says so only with its list', () => {
  const exchange = exchangeAt({ type: 'records', partition: P, leaves: [0] });
  const rows = { hashes: new Map(), looked: 1, damaged: [] };
  const parts = { store: { hashesIn: () => rows }, suspect: () => undefined };
  const answer = { type: 'records', request: 1, looked: 1, entries: [], complete: false } as const;
  compareRecords(parts as unknown as WalkParts, exchange, answer);
  assert.equal(exchange.theirRoots.get(P)!.complete, false);
});

exchanges(
  'with a peer that lost its disk, a node looks at few of its own records at a time',
  () => {
    const bench = new StoreBench();
    const [last, ...keys] = Array.from({ length: 8000 }, (_, i) => keyOfText(`key ${i}`)).filter(
      (each) => bench.ring.placeOf(each).partition === P,
    ) as [Key, ...Key[]];
    for (const each of keys) bench.put(each, recordOf(1));
    bench.commit();
    const leaves = Array.from({ length: LEAVES }, (_, leaf) => leaf);
    const exchange = exchangeAt({ type: 'records', partition: P, leaves });
    const { store, ring } = bench;
    const parts = { store, ring, suspect: () => undefined } as unknown as WalkParts;
    const found = new Set<Key>();
    // All that the peer holds: another version of a record, and one that we lack.
    const entries = [keys[0]!, last].map((each) => ({ key: each, hash: encodeHashes([7n]) }));
    while (exchange.walk.length > 0) {
      const step = exchange.walk.at(-1)!;
      if (step.type === 'repair') {
        for (const { key: each } of step.differences) {
          assert.ok(!found.has(each), 'each is found once');
          found.add(each);
        }
        exchange.walk = exchange.walk.slice(0, -1);
        continue;
      }
      const asked = (step as { readonly leaves: readonly number[] }).leaves;
      const theirs = entries.filter((each) => asked.includes(store.open(each.key).place.leaf));
      const answer = {
        type: 'records',
        request: 1,
        looked: asked.length,
        complete: false,
      } as const;
      compareRecords(parts, exchange, { ...answer, entries: theirs });
      const compared = exchange.walk.flatMap((each) =>
        each.type === 'repair' ? each.differences : [],
      );
      assert.ok(compared.length < 600, `${compared.length} of ${keys.length} at once`);
    }
    assert.deepEqual(found, new Set([...keys, last]));
  },
);

exchanges('an answer of another kind settles nothing', () => {
  const step = { type: 'branches', partition: P } as const;
  const exchange = exchangeAt(step);
  const answer = { type: 'records', request: 1, looked: 1, entries: [], complete: true } as const;
  assert.throws(() => compareRecords({} as WalkParts, exchange, answer), RangeError);
  assert.deepEqual(exchange.walk, [step]);
});

exchanges('who fills itself is told roots that count all that was in memory', () => {
  const answers: TreeAnswer[] = [];
  const durable: (() => void)[] = [];
  const store = { whenAllDurable: (task: () => void) => durable.push(task) };
  const parts = {
    store,
    ring: { inForce: { table: [] }, otherSiteOf: () => undefined },
  } as unknown as DeskParts;
  answerTreeQuestion(parts, peer, { type: 'roots.ask', request: 1 }, (each) => answers.push(each));
  assert.equal(answers.length, 0);
  for (const task of durable) task();
  assert.equal(answers.length, 1);
});

exchanges('a new limit of a batch holds for the next answer', () => {
  const config = { hintBatchBytesMax: 1000 };
  const replica = { read: () => recordOf(1) };
  const admission = { paced: (_: string, __: unknown, reply: unknown) => reply };
  const parts = { replica, admission, config, rounds: { current: 0 } } as unknown as DeskParts;
  const looked = (): number => {
    const answers: TreeAnswer[] = [];
    const question = { type: 'fetch', request: 1, keys: [key, keyOfText('more')] } as const;
    answerTreeQuestion(parts, peer, question, (each) => answers.push(each));
    return answers[0]?.type === 'fetched' ? answers[0].looked : 0;
  };
  assert.equal(looked(), 2);
  config.hintBatchBytesMax = 1;
  assert.equal(looked(), 1);
});

exchanges.run();
