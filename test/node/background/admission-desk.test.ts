/** How long background work rests, and when a node learns what its clients usually wait. */
import * as assert from 'node:assert/strict';
import { NOTHING_CARRIED, pressureOf } from '../../../src/core/load/admission.ts';
import { AdmissionDesk } from '../../../src/node/background/admission-desk.ts';
import { DEFAULT_CONFIG } from '../../../src/node/config/config.ts';
import { LifeClock, WorldClock } from '../../../src/sim/runtime/clock.ts';
import { suite } from '../../suite.ts';

const desks = suite('the admission desk');
const limits = DEFAULT_CONFIG.admission;

const busyDesk = () => {
  const world = new WorldClock();
  const desk = new AdmissionDesk({ clock: new LifeClock(world), limits, inFlight: () => 1 });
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

desks(
  'what is usual is learned while work is held at its floor, however much of it there is',
  () => {
    const { world, desk } = busyDesk();
    const second = (waitMs: number) => {
      const replies = Array.from({ length: 60 }, () => desk.timed('read', () => undefined));
      world.advance(waitMs);
      for (const reply of replies) reply(undefined);
      desk.begin('handoff');
      desk.grant('handoff', carried(400));
      world.advance(1000 - waitMs);
      return desk.load();
    };
    for (let i = 0; i < 10; i++) second(20);
    const { strain, used } = second(20);
    assert.ok(used > limits.slicesMin, `${used}`);
    assert.ok(strain !== undefined && Math.abs(strain - 1) < 0.1, `${strain}`);
    desk.publish(2 * limits.slicesMin, 'easy');
    for (let i = 0; i < 10; i++) second(60);
    assert.ok(second(60).strain! > 2.5, 'it is its own doing, and not what is usual');
  },
);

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
    ...{ clock: new LifeClock(world), limits },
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
  const desk = new AdmissionDesk({ clock: new LifeClock(world), limits, inFlight: () => 0 });
  const hearing = (...pressures) => {
    pressures.forEach((pressure, i) => desk.heard(`n${i}`, { pressure, isWorking: false }));
    return pressureOf(desk.load(), limits);
  };
  assert.equal(hearing('pressed', 'alone', 'alone'), 'pressed');
  assert.equal(hearing('pressed', 'easy', 'easy'), 'easy');
  assert.equal(hearing('pressed', 'easy', 'pressed'), 'pressed');
  assert.equal(desk.told, undefined, 'it does not repeat what it has heard');
  world.advance(5000);
  assert.equal(hearing(), 'alone');
});

desks('what the work of a peer does to clients does not become usual', () => {
  const { world, desk } = busyDesk();
  const second = (waitMs, isWorking) => {
    const replies = Array.from({ length: 60 }, () => desk.timed('read', () => undefined));
    world.advance(waitMs);
    for (const reply of replies) reply(undefined);
    desk.heard('n2', { pressure: 'alone', isWorking });
    world.advance(1000 - waitMs);
    desk.load();
  };
  for (let i = 0; i < 10; i++) second(5, false);
  for (let i = 0; i < 60; i++) second(15, true);
  assert.equal(desk.told.pressure, 'pressed');
});

desks.run();
