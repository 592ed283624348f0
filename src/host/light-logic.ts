/**
 * Runs the machine of a long-lived actor in the light host, inside a stock XState actor. XState
 * keeps the mailbox, snapshots, supervision and inspection; the light host only takes the steps
 * through the chart. It is for actors with hundreds of events a second: too many for XState's own
 * steps to be cheap, too few for V8 to optimise those.
 */
import type { ActorLogic, AnyActorLogic, AnyEventObject, AnyStateMachine, Snapshot } from 'xstate';
import type { Clock } from '../ports/clock.ts';
import { chartOf } from './chart.ts';
import type { Chart } from './chart.ts';
import { LightLife } from './light-host.ts';
import type { LifeEnds } from './light-host.ts';

/** What others see of such an actor. `value` is the path of the state: `a.b` if nested. */
type LightSnapshot = Snapshot<undefined> & {
  readonly value: string;
  readonly context: object;
  readonly life: LifeWithin;
};

/**
 * Returns logic that behaves like `machine`, with its delays on `clock`. Throws RangeError if the
 * light host does not support the machine.
 */
export const lightly = <Machine extends AnyStateMachine>(
  machine: Machine,
  clock: Pick<Clock, 'setTimeout' | 'clearTimeout'>,
): Machine => {
  const { id } = machine;
  const chart = chartOf(machine as AnyActorLogic);
  if (chart === undefined) throw new RangeError(`the light host does not support ${id}`);

  const snapshotOf = (life: LifeWithin, status: 'active' | 'stopped' = 'active') => ({
    status: life.isDone ? 'done' : status,
    output: undefined,
    error: undefined,
    life,
    value: life.at.slice(id.length + 1),
    context: life.context,
  });

  const logic = {
    id,
    getInitialSnapshot: ({ self }, input) => {
      const life = new LifeWithin(chart, input, clock, (event) => self.send(event));
      life.prepare();
      return snapshotOf(life);
    },
    // XState publishes the first snapshot only after this.
    start: (snapshot) => {
      snapshot.life.start();
      Object.assign(snapshot, snapshotOf(snapshot.life));
    },
    transition: ({ life }, event) => {
      if (event.type === 'xstate.stop') {
        life.stop();
        return snapshotOf(life, 'stopped');
      }
      life.take(event);
      return snapshotOf(life);
    },
    getPersistedSnapshot: (snapshot) => snapshot,
  } as ActorLogic<LightSnapshot, AnyEventObject, object>;
  return logic as unknown as Machine;
};

/** A life that sends its events, also those of delays, to the surrounding actor first. */
class LifeWithin extends LightLife {
  readonly #mail: (event: AnyEventObject) => void;
  readonly #ends: { isDone: boolean } & LifeEnds;

  constructor(
    chart: Chart,
    input: unknown,
    clock: Pick<Clock, 'setTimeout' | 'clearTimeout'>,
    mail: (event: AnyEventObject) => void,
  ) {
    const ends = {
      isDone: false,
      done: () => {
        ends.isDone = true;
      },
      // The surrounding actor fails with the error, and its supervisor is told.
      crashed: (error: unknown) => {
        throw error;
      },
    };
    super(chart, input, clock, ends);
    this.#mail = mail;
    this.#ends = ends;
  }

  get isDone(): boolean {
    return this.#ends.isDone;
  }

  override send(event: AnyEventObject): void {
    this.#mail(event);
  }

  /** Handles an event that the surrounding actor received. */
  take(event: AnyEventObject): void {
    super.send(event);
  }
}
