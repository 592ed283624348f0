/** How long background work rests, and when a node's clients count as pressed. */
import * as assert from 'node:assert/strict';
import { NOTHING_CARRIED, pressureOf } from '../../../../src/core/load/admission.ts';
import { AdmissionDesk } from '../../../../src/node/requests/background/admission-desk.ts';
import { Overload } from '../../../../src/node/requests/background/overload.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { suite } from '../../../suite.ts';

const desks = suite('the admission desk');
const limits = DEFAULT_CONFIG.admission;

const floor = { bytesPerSecondMin: 0 };
const overload = new Overload(DEFAULT_CONFIG);

const busyDesk = (bytesPerSecondMin = 0) => {
  const world = new WorldClock();
  const desk = new AdmissionDesk({
    clock: new LifeClock(world),
    limits,
    floor: { bytesPerSecondMin },
    overload,
    inFlight: () => 1,
  });
  desk.publish(limits.slicesMin, 'pressed');
  return { world, desk };
};

const carried = (records: number) => ({ ...NOTHING_CARRIED, records });

desks(
  'no rest is longer than the longest, whatever was done by whom, and none is owed later',
  () => {
    const { world, desk } = busyDesk();
    for (const task of ['handoff', 'transfer'] as const) {
      desk.begin(task);
      assert.equal(desk.grant(task, carried(10_000)), limits.restMaxMs);
    }
    const answers: string[] = [];
    const answer = (text: string): void =>
      desk.paced(
        'anti-entropy',
        () => carried(10_000),
        (each: string) => void answers.push(each),
      )(text);
    answer('late');
    world.advance(limits.restMaxMs - 1);
    assert.deepEqual(answers, []);
    world.advance(1);
    assert.deepEqual(answers, ['late']);
    desk.begin('handoff');
    assert.equal(desk.grant('handoff', NOTHING_CARRIED), 100 / limits.slicesMin);
    answer('too late');
    desk.close();
    world.advance(limits.restMaxMs);
    assert.deepEqual(answers, ['late'], 'nothing is answered once the node has stopped');
  },
);

desks('hints and repairs keep the floor rate, however pressed the clients are', () => {
  const { desk } = busyDesk(1_000_000);
  const step = { ...carried(10), bytes: 50_000 };
  assert.equal(desk.charge('handoff', step, 20), 30);
  assert.equal(desk.charge('anti-entropy', step, 80), 0);
  assert.ok(desk.charge('backup', step, 20) > 100);
  assert.ok(desk.charge('anti-entropy', { ...carried(0), looked: 100 }, 0) > 100);
});

desks('waiting for others is rest, but a long wait pays for no more than its own step', () => {
  const { world, desk } = busyDesk();
  const restMs = 100 / limits.slicesMin;
  const grant = () => desk.grant('anti-entropy', NOTHING_CARRIED);
  assert.equal(grant(), restMs);
  world.advance(restMs + 10);
  assert.equal(grant(), restMs - 10);
  world.advance(3_600_000);
  assert.equal(grant(), 0);
  assert.equal(grant(), restMs);
});

desks('work has all the time only until a client waits, here or for this replica', () => {
  const world = new WorldClock();
  let inFlight = 0;
  const desk = new AdmissionDesk({
    ...{ clock: new LifeClock(world), limits, floor, overload },
    inFlight: () => inFlight,
  });
  const seen = () => [desk.report().pressure, desk.load().busy];
  assert.deepEqual(seen(), ['alone', false]);
  desk.served();
  assert.deepEqual(seen(), ['easy', true], 'a client of another node');
  assert.deepEqual(seen(), ['alone', false], 'it may be gone by the next look');
  inFlight = 1;
  assert.deepEqual(seen(), ['easy', true], 'one that is not answered yet');
  inFlight = 0;
  desk.timed('read', () => undefined)(undefined);
  assert.deepEqual(seen(), ['easy', true], 'one that was answered');
  world.advance(60_000);
  assert.deepEqual(seen(), ['alone', false]);
});

desks('a step that held the event loop for longer than its estimate rests for that time', () => {
  const { desk } = busyDesk();
  assert.equal(desk.charge('transfer', { ...carried(4), heldMs: 9 }, 0), 1000 / limits.slicesMin);
});

desks('a node without clients follows most of its peers, and forgets silent ones', () => {
  const world = new WorldClock();
  const desk = new AdmissionDesk({
    clock: new LifeClock(world),
    limits,
    floor,
    overload,
    inFlight: () => 0,
  });
  const hearing = (...pressures) => {
    pressures.forEach((pressure, i) => desk.heard(`n${i}`, { pressure, isWorking: false }));
    return pressureOf(desk.load(), limits);
  };
  assert.equal(hearing('pressed', 'alone', 'alone'), 'pressed');
  assert.equal(hearing('pressed', 'easy', 'easy'), 'easy');
  assert.equal(hearing('pressed', 'easy', 'pressed'), 'pressed');
  assert.equal(desk.told, undefined, 'it does not repeat what it has heard');
  desk.heard('n1', { pressure: 'pressed', isWorking: false, isOverloaded: true });
  hearing();
  assert.deepEqual([desk.isOverloaded, desk.told], [true, undefined]);
  world.advance(5000);
  assert.deepEqual([hearing(), desk.isOverloaded], ['alone', false]);
});

desks('requests that are slower than usual press nobody, and slow ones only for seconds', () => {
  const { world, desk } = busyDesk();
  const after = (seconds, waitMs) => {
    for (let second = 0; second < seconds; second++) {
      const replies = Array.from({ length: 60 }, () => desk.timed('read', () => undefined));
      world.advance(waitMs);
      for (const reply of replies) reply(undefined);
      world.advance(1000 - waitMs);
      desk.load();
    }
    return desk.told.pressure;
  };
  assert.deepEqual(
    [after(10, 3), after(3, 30), after(1, 80), after(4, 30)],
    ['easy', 'easy', 'pressed', 'easy'],
  );
});

desks.run();
