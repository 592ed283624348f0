/** Since when this life of a node has been in a round of forgetting (RULES A9). */
import * as assert from 'node:assert/strict';
import { nodeId } from '../../../../src/core/base/ids.ts';
import { ReapRounds } from '../../../../src/node/requests/replica/reap-rounds.ts';
import type { Storage } from '../../../../src/ports/storage.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { SimDisk } from '../../../../src/sim/runtime/disk.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { suite } from '../../../suite.ts';

const rounds = suite('rounds of forgetting');

/** A disk that brings a record, which may be old. */
const withRecord = (clock: WorldClock): Storage => {
  const storage = new SimDisk().open(new LifeClock(clock), randomStream(1, 'disk'));
  const record = { table: 'records', key: new Uint8Array(20), value: new Uint8Array(1) } as const;
  storage.commit([{ type: 'put', ...record }], () => undefined);
  clock.advance(100);
  return storage;
};

rounds('a life speaks for no round in which a former one may have been', () => {
  const clock = new WorldClock();
  const disk = new SimDisk();
  const life = (): ReapRounds =>
    new ReapRounds({
      storage: disk.open(new LifeClock(clock), randomStream(1, 'disk')),
      clock: new LifeClock(clock),
      upcomingRequest: () => 1,
      keepForgotten: () => undefined,
      failed: assert.fail,
    });
  const entered = (of: ReapRounds, round: number): void => {
    of.enter(round, () => undefined);
    clock.advance(100);
  };
  const first = life();
  entered(first, 5);
  assert.ok(first.adoptedAtMs(5) !== undefined);
  const second = life();
  assert.equal(second.ofRequest(1), 5, 'or others would refuse what it writes');
  entered(second, 6);
  assert.equal(second.adoptedAtMs(5), undefined, 'what it sent then may be under way');
  assert.ok(second.adoptedAtMs(6) !== undefined);
});

rounds('the time of a round is exact or unknown, however many rounds have followed', () => {
  const world = new WorldClock();
  const clock = new LifeClock(world);
  const here = new ReapRounds({
    storage: new SimDisk().open(clock, randomStream(1, 'disk')),
    clock,
    upcomingRequest: () => 1,
    keepForgotten: () => undefined,
    failed: assert.fail,
  });
  // Odd rounds are skipped, and so are reached together with the next one.
  const reachedMs = [undefined];
  for (let round = 2; round <= 2200; round += 2) {
    here.enter(round, () => reachedMs.push(clock.monotonicMs(), clock.monotonicMs()));
    world.advance(100);
  }
  const known = [...reachedMs.keys()].filter((round) => here.adoptedAtMs(round) !== undefined);
  for (const round of known) assert.equal(here.adoptedAtMs(round), reachedMs[round], `${round}`);
  assert.equal(known.length, 2 * 1024);
});

rounds('a round that was heard of before it was entered is on disk as entered, too', () => {
  const clock = new WorldClock();
  const storage = withRecord(clock);
  const life = (): ReapRounds =>
    new ReapRounds({
      ...{ storage, clock: new LifeClock(clock), upcomingRequest: () => 1 },
      ...{ keepForgotten: () => undefined, failed: assert.fail },
    });
  const first = life();
  const word = { type: 'round.at', round: 5, floor: 0, entered: 5, forgotten: 0 } as const;
  first.hear(nodeId('n2'), word, () => undefined);
  clock.advance(100);
  assert.deepEqual([first.current, first.firstWord.entered], [5, 0]);
  assert.equal(
    first.adoptedAtMs(5),
    undefined,
    'what is forgotten in it would be news to this disk',
  );
  first.enter(5, () => undefined);
  clock.advance(100);
  assert.equal(life().firstWord.entered, 5, 'or it would be taken for an old image');
  first.hear(nodeId('n2'), { ...word, round: 7 }, () => undefined);
  clock.advance(100);
  first.enter(6, () => undefined);
  clock.advance(100);
  assert.equal(life().current, 7, 'what it sent then may be under way');
});

rounds('a disk is an old image though its node has heard of the round that it missed', () => {
  const clock = new WorldClock();
  const failures: string[] = [];
  const here = new ReapRounds({
    ...{ storage: withRecord(clock), clock: new LifeClock(clock), upcomingRequest: () => 1 },
    ...{ keepForgotten: () => undefined, failed: (reason) => failures.push(reason) },
  });
  const word = { type: 'round.at', round: 5, floor: 0, entered: 5, forgotten: 0 } as const;
  here.hear(nodeId('n2'), word, () => undefined);
  clock.advance(100);
  assert.deepEqual([here.current, failures], [5, []]);
  here.hear(nodeId('n3'), { ...word, forgotten: 4 }, () => undefined);
  assert.equal(failures.length, 1, 'it may hold what was forgotten in round 4');
});

rounds('who took in an answer of an earlier round speaks for that round until it is done', () => {
  const world = new WorldClock();
  const clock = new LifeClock(world);
  let request = 1;
  const here = new ReapRounds({
    ...{ storage: new SimDisk().open(clock, randomStream(1, 'disk')), clock },
    ...{ upcomingRequest: () => request, keepForgotten: () => undefined, failed: assert.fail },
  });
  for (const round of [4, 5]) here.enter(round, () => assert.equal(here.current, round));
  world.advance(100);
  request = 3;
  assert.equal(here.ofRequest(2), 5);
  here.lower(4);
  assert.deepEqual([here.ofRequest(2), here.ofRequest(3)], [4, 5]);
  here.lower(3);
  assert.deepEqual([here.ofRequest(2), here.ofRequest(3)], [0, 5]);
});

rounds('a peer is not listened to while its disk is older than what was forgotten', () => {
  const clock = new LifeClock(new WorldClock());
  const here = new ReapRounds({
    ...{ storage: new SimDisk().open(clock, randomStream(1, 'disk')), clock },
    ...{ upcomingRequest: () => 1, keepForgotten: () => undefined, failed: assert.fail },
  });
  here.forgetting(5);
  const peer = nodeId('n2');
  for (const [entered, isImage] of [
    [4, true],
    [5, false],
  ] as const) {
    const word = { type: 'round.at', round: 5, floor: 0, entered, forgotten: 0 } as const;
    here.hear(peer, word, () => undefined);
    assert.equal(here.isImage(peer), isImage);
  }
});

rounds.run();
