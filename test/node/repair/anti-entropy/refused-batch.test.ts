/** The anti-entropy machines with their real ports, on a node that cannot take what it fetches. */
import * as assert from 'node:assert/strict';
import { createActor } from 'xstate';
import { antiEntropyMachine } from '../../../../actors/anti-entropy.ts';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { keyOfText, nodeId, partitionId } from '../../../../src/core/base/ids.ts';
import { NO_HASH, encodeHashes } from '../../../../src/core/merkle/merkle.ts';
import { encodeRecord } from '../../../../src/core/record/record-bytes.ts';
import { xstateClock } from '../../../../src/host/xstate-clock.ts';
import { ExchangeDesk } from '../../../../src/node/repair/anti-entropy/exchange-desk.ts';
import { ExchangeLog } from '../../../../src/node/repair/anti-entropy/exchange-log.ts';
import { encodeRoots } from '../../../../src/node/repair/anti-entropy/tree-answers.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { RingView } from '../../../../src/node/runtime/ring/ring-view.ts';
import { NO_RING } from '../../../../src/node/runtime/ring/rings.ts';
import { Rebuild } from '../../../../src/node/repair/streaming/rebuild.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { suite } from '../../../suite.ts';
import { numbers, recordOf } from '../../storage/store/store-bench.ts';

const refused = suite('a fetched batch that is refused');
const [self, peer, P, key] = [nodeId('n1'), nodeId('n2'), partitionId(0), keyOfText('k')];
const { lookAgainMs } = DEFAULT_CONFIG;

/** The answers of a peer that holds one record. */
const answerTo = ({ type, request, leaves }, ring) => {
  if (type === 'roots.ask') {
    return {
      type: 'roots',
      request,
      roots: encodeRoots([{ partition: P, root: 1n, complete: true }]),
      views: encodeHashes([ring.seenAs(P)]),
    };
  }
  if (type === 'records.ask') {
    const entries = leaves[0] === 0 ? [{ key, hash: encodeHashes([1n]) }] : [];
    return { type: 'records', request, looked: leaves.length, entries, complete: true };
  }
  const entries = [{ key, record: encodeRecord(recordOf(1), 'with-values') }];
  return { type: 'fetched', request, round: 0, looked: 1, entries };
};

/** An empty node that fills itself from that peer. Its store refuses writes with `refusal`. */
const filling = (refusal) => {
  const world = new WorldClock();
  const clock = new LifeClock(world);
  const seen = { exchanges: 0, fetches: 0, isFilled: false };
  const store = {
    refusal,
    forest: { tree: () => ({ root: NO_HASH }) },
    hashesIn: (_partition, leaves) => ({ hashes: new Map(), looked: leaves.length, damaged: [] }),
    whenAllDurable: (task) => task(),
  };
  const owners = [[self, peer]];
  const ring = new RingView(self, nodeDigest, { ...NO_RING, table: owners, target: owners, n: 2 });
  ring.healthOf = () => 'healthy';
  const completeness = {
    isComplete: () => seen.isFilled,
    missing: () => (seen.isFilled ? [] : [P]),
    mayHaveLostRegister: () => false,
    markComplete: () => (seen.isFilled = true),
  };
  const rebuild = new Rebuild({
    self,
    ring,
    store,
    completeness,
    defaultW: 2,
    movesArePaused: () => false,
  });
  // Anti-entropy takes the snapshots whatever the refusal is, as it does on a full disk.
  Object.defineProperty(rebuild, 'usesStreams', { value: false });
  const desk = new ExchangeDesk({
    self,
    clock,
    ring,
    store,
    digest: nodeDigest,
    config: DEFAULT_CONFIG,
    random: randomStream(1, 'turns'),
    nextNumber: numbers(),
    completeness,
    rebuild,
    replica: { takeAll: () => store.refusal === undefined, read: () => recordOf(1) },
    admission: { begin: () => undefined, grant: () => 0 },
    suspect: () => undefined,
    log: new ExchangeLog(clock),
    catchUp: { partitionsToCompare: () => [] },
    send: (_to, question) => {
      if (question.type === 'roots.ask') seen.exchanges += 1;
      if (question.type === 'fetch') seen.fetches += 1;
      clock.setTimeout(() => desk.answered(peer, answerTo(question, ring)), 1);
    },
    tell: (event) => actor.send(event),
    tellExchange: (event) => actor.system.get('exchange')?.send(event),
  });
  const actor = createActor(antiEntropyMachine, {
    clock: xstateClock(clock),
    input: {
      ports: {
        routine: desk,
        tracking: { monotonicMs: () => 0, sharedPartitions: () => [], publish: () => undefined },
      },
    },
  });
  actor.start();
  return { world, desk, store, seen };
};

refused('does not count, and is fetched again without waiting for the timeout', () => {
  const { world, store, seen } = filling('OVERLOADED');
  world.advance(lookAgainMs / 2);
  assert.deepEqual(seen, { exchanges: 1, fetches: 1, isFilled: false });
  store.refusal = undefined;
  world.advance(lookAgainMs);
  assert.deepEqual(seen, { exchanges: 2, fetches: 2, isFilled: true });
});

refused('is not fetched again at once, even for an operator who waits for a repair', () => {
  const { world, desk, seen } = filling('OVERLOADED');
  desk.repair(undefined, undefined);
  world.advance(lookAgainMs / 2);
  assert.equal(seen.fetches, 1);
  assert.equal(desk.repairProgress().state, 'running');
});

for (const refusal of ['OVERLOADED', 'INSUFFICIENT_STORAGE']) {
  refused(`leads to one exchange a second while the store answers ${refusal}`, () => {
    const { world, seen } = filling(refusal);
    world.advance(20 * lookAgainMs - 1);
    assert.equal(seen.exchanges, 20);
    assert.equal(seen.isFilled, false);
  });
}

refused.run();
