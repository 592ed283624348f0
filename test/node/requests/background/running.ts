/** Runs a background actor on a virtual clock, and restarts it from its input as the supervisor does. */
import * as assert from 'node:assert/strict';
import { createActor } from 'xstate';
import { xstateClock } from '../../../../src/host/xstate-clock.ts';
import { plain } from '../../../../src/inspector/data/facts.ts';
import { withoutValues } from '../../../../src/inspector/data/story.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';

/** `serviceOf` builds the actor's ports around the function that sends it events. */
export const running = (machine, settings, serviceOf) => {
  const world = new WorldClock();
  const errors = [];
  let actor;
  const tell = (event) => actor.send(event);
  const service = serviceOf(tell);
  const restart = () => {
    const input = { ...settings, ports: service };
    actor = createActor(machine, { clock: xstateClock(new LifeClock(world)), input });
    actor.subscribe({ error: (error) => errors.push(error) });
    actor.start();
  };
  restart();
  return {
    world,
    service,
    errors,
    tell,
    restart,
    state: () => actor.getSnapshot().value,
    context: () => actor.getSnapshot().context,
    /** The context as the inspector shows it. */
    shown: () => JSON.parse(JSON.stringify(plain(withoutValues(actor.getSnapshot().context), 0))),
    /** Crashes the actor with an event of `type` whose fields throw, and restarts it. */
    crash: (type) => {
      const fields = ['from', 'batch', 'peer', 'round', 'partitions'];
      const throwing = fields.map((name) => [name, { get: () => assert.fail('a bug') }]);
      tell(Object.defineProperties({ type }, Object.fromEntries(throwing)));
      assert.equal(actor.getSnapshot().status, 'error');
      restart();
    },
  };
};
