/** Whom the leader of a reap round waits for, and what it has the owners purge (RULES A9). */
import * as assert from 'node:assert/strict';
import { reapMachine } from '../../../../actors/reap.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { ReapService } from '../../../../src/node/repair/reap/reap-service.ts';
import { suite } from '../../../suite.ts';
import { running } from '../../requests/background/running.ts';
import { SELF, numbers } from '../../storage/store/store-bench.ts';

const leaders = suite('the leader of a reap round');
const history = new Uint8Array(16);
const SETTINGS = { intervalMs: 1e9, fenceDelayMs: 100, answerTimeoutMs: 1000 };
const PACE_MS = 10;

/** Leads the keys a to c in partition 0 and d in partition 1. n2 is an owner, and n3 is leaving. */
const leader = () => {
  const sent = [];
  const postponed = [];
  const removed = [];
  const down = [];
  const rounds = {
    current: 1,
    floor: 0,
    enter: (round, done) => {
      rounds.current = round;
      done();
    },
    adoptedAtMs: () => 0,
    raiseFloor: (round) => (rounds.floor = round),
  };
  const actor = running(
    reapMachine,
    SETTINGS,
    (tell) =>
      new ReapService({
        self: SELF,
        config: {
          ...DEFAULT_CONFIG,
          reap: { ...DEFAULT_CONFIG.reap, intervalMs: 1e9, scanIntervalMs: 1e9 },
        },
        clock: { monotonicMs: () => 0 },
        admission: { begin: () => undefined, grantShortened: (_, shorten) => shorten(PACE_MS) },
        ring: {
          nodes: () => [SELF, 'n2'],
          leavers: () => ['n3'],
          healthOf: (node) => (down.includes(node) ? 'down' : 'healthy'),
          isRemoved: () => false,
          ownersInAllSites: () => [SELF, 'n2'],
          leads: () => true,
          isOwner: () => true,
          isMovingInAnySite: () => false,
          versionInAllSites: () => 1,
        },
        map: { historyDigest: () => history, mayReturn: () => removed },
        rounds,
        watch: {
          step: () => false,
          isCandidate: () => true,
          candidates: () => Object.entries({ a: 0, b: 0, c: 0, d: 1 }),
          rested: (key) => ({ slot: { place: { partition: key === 'd' ? 1 : 0 } }, hash: 1n }),
          postpone: (key) => postponed.push(key),
        },
        store: { whenAllDurable: (task) => task(), change: () => undefined },
        nextNumber: numbers(),
        send: (_, message) => sent.push(message),
        tell,
      }),
  );
  const { service, world } = actor;
  const open = () => actor.tell({ type: 'reap.wanted' });
  const enter = (from, round = rounds.current, known = history) =>
    service.answered(from, { type: 'round.entered', round, history: known });
  return {
    ...actor,
    sent,
    postponed,
    removed,
    down,
    rounds,
    open,
    enter,
    state: () => actor.state().rounds,
    /** Opens a reap round and goes on until its first batch is out. */
    fence: () => {
      open();
      for (const member of ['n2', 'n3']) enter(member);
      world.advance(SETTINGS.fenceDelayMs + 1);
    },
    answer: (from, batch, agreed, reason) =>
      service.answered(from, { type: 'fence.up', batch, agreed, reason }),
    purges: () => sent.filter(({ type }) => type === 'forget'),
  };
};

leaders('waits until each member has entered this round, under the same membership', () => {
  const { open, enter, state, shown, service } = leader();
  open();
  enter('n3');
  enter('n2', 1);
  enter('n2', 2, new Uint8Array(16).fill(1));
  assert.deepEqual([state(), shown().round, shown().awaited], ['entering', 2, ['n2']]);
  assert.equal(
    service.report().blockedBy,
    'n2 has a different view of the membership (if this lasts, compare `coterie status` on both nodes)',
  );
  enter('n2', 2);
  assert.equal(state(), 'settling');
});

leaders(
  'opens the next round beyond that of a member that is ahead, however late it says so',
  () => {
    const { open, enter, state, context } = leader();
    open();
    enter('n2', 7);
    assert.equal(state(), 'resting');
    enter('n3', 9);
    open();
    assert.equal(context().round, 10);
  },
);

leaders('purges only what all confirm, leaving members included, and asks about a key once', () => {
  const { fence, answer, purges, shown, postponed, world, state } = leader();
  fence();
  answer('n2', 1, [0, 1]);
  answer('n2', 1, []);
  assert.deepEqual(shown().batch, {
    number: 1,
    partition: 0,
    keys: ['a', 'b', 'c'],
    agreed: [0, 1],
  });
  assert.deepEqual([shown().awaited, purges()], [['n3'], []]);
  answer('n3', 1, [1, 2]);
  assert.deepEqual(purges(), [{ type: 'forget', batch: 1, agreed: [1] }]);
  assert.deepEqual(postponed, ['c', 'a']);
  world.advance(PACE_MS + 1);
  assert.deepEqual(shown().batch.keys, ['d']);
  for (const member of ['n2', 'n3']) answer(member, 2, [0]);
  world.advance(PACE_MS + 1);
  assert.equal(state(), 'resting');
});

leaders('goes on after an objection to one partition, and not after one to the round', () => {
  for (const [reason, next] of [
    ['the partition is moving', 'pausing'],
    ['it has just started', 'resting'],
  ]) {
    const { fence, answer, purges, state, service } = leader();
    fence();
    answer('n2', 1, [], reason);
    answer('n3', 1, [0, 1, 2]);
    assert.deepEqual([state(), purges(), service.report().blockedBy], [next, [], `n2: ${reason}`]);
  }
});

leaders(
  'abandons its round in a crash, keeps the fence, and purges nothing on late answers',
  () => {
    const { fence, answer, crash, purges, state, context, rounds } = leader();
    fence();
    answer('n2', 1, [0]);
    crash('member.answered');
    assert.deepEqual(
      [state(), context().round, context().batch],
      ['resting', undefined, undefined],
    );
    assert.equal(rounds.floor, 2);
    answer('n3', 1, [0]);
    fence();
    for (const member of ['n2', 'n3']) answer(member, 1, [0]);
    assert.deepEqual([context().round, context().awaited, purges()], [3, ['n2', 'n3'], []]);
    for (const member of ['n2', 'n3']) answer(member, 2, [1]);
    assert.deepEqual(purges(), [{ type: 'forget', batch: 2, agreed: [1] }]);
  },
);

leaders('purges nothing on an answer that comes after the time is up', () => {
  const { fence, answer, purges, world, service } = leader();
  fence();
  answer('n2', 1, [0]);
  world.advance(SETTINGS.answerTimeoutMs + 1);
  answer('n3', 1, [0]);
  assert.deepEqual([purges(), service.report().blockedBy], [[], 'no answer from n3']);
});

leaders('asks nobody while a member is down', () => {
  const { open, down, sent, state, service } = leader();
  down.push('n2');
  open();
  assert.deepEqual(
    [state(), sent, service.report().blockedBy],
    ['resting', [], 'no answer from n2'],
  );
});

leaders('names a silent member, and once that is removed, names it as removed', () => {
  const { open, enter, world, service, removed } = leader();
  open();
  enter('n3');
  world.advance(SETTINGS.answerTimeoutMs + 1);
  assert.equal(service.report().blockedBy, 'no answer from n2');
  removed.push('n2');
  open();
  assert.equal(service.report().blockedBy, 'n2 was removed and may still return');
});

leaders.run();
