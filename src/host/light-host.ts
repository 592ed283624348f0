/**
 * Runs one coordinator through its chart: the same transitions in the same order as an XState
 * actor, at a fraction of the cost, because it omits what an unwatched request does not need
 * (snapshots, inspection, observers). `test/contract/hosts.test.ts` checks both hosts alike.
 *
 * Events that arrive while another is handled wait until that is done, also those that the initial
 * actions cause. Effects run at once, in the order of the chart.
 */
import type { Clock, Timer } from '../ports/clock.ts';
import type { Chart, Delay, Place, Step, Way } from './chart.ts';

type Event = { readonly type: string };
type WaitingClock = Pick<Clock, 'setTimeout' | 'clearTimeout'>;

export type LifeEnds = {
  readonly done: () => void;
  readonly crashed: (error: unknown) => void;
};

const INIT: Event = { type: 'xstate.init' };

export class LightLife {
  readonly #chart: Chart;
  readonly #input: unknown;
  readonly #clock: WaitingClock;
  readonly #ends: LifeEnds;
  readonly #waits: { event: string; timer: Timer }[] = [];
  readonly #mail: Event[] = [];
  /** The argument of all guards and actions; reused, so they must not keep it. */
  readonly #view: { context: object; event: Event } = { context: {}, event: INIT };
  #place: Place;
  #state: 'busy' | 'at rest' | 'over' = 'busy';

  constructor(chart: Chart, input: unknown, clock: WaitingClock, ends: LifeEnds) {
    this.#chart = chart;
    this.#input = input;
    this.#clock = clock;
    this.#ends = ends;
    this.#place = chart.start.place;
  }

  /** The current state, by XState's id: `put.minting`. */
  get at(): string {
    return this.#place.name;
  }

  /** Runs the initial actions. */
  start(): void {
    try {
      this.#view.context = this.#chart.contextOf({ input: this.#input });
      this.#do(this.#chart.start.steps);
      this.#settle();
    } catch (error) {
      this.#crash(error);
    }
    this.#rest(this.#mail.shift());
  }

  send(event: Event): void {
    if (this.#state === 'over') return;
    if (this.#state === 'at rest') this.#rest(event);
    else this.#mail.push(event);
  }

  /** Ends in the current state, without calling `ends`. */
  stop(): void {
    this.#state = 'over';
    for (let wait = this.#waits.pop(); wait !== undefined; wait = this.#waits.pop()) {
      this.#clock.clearTimeout(wait.timer);
    }
    // Setting an array's length is slow in V8, even if nothing changes.
    if (this.#mail.length > 0) this.#mail.length = 0;
  }

  /** Handles `first`, the waiting events, and those that arrive meanwhile. */
  #rest(first: Event | undefined): void {
    if (this.#state === 'over') return;
    this.#state = 'busy';
    for (let event = first; event !== undefined; event = this.#mail.shift()) {
      try {
        this.#view.event = event;
        this.#take(this.#place.on.get(event.type));
        this.#settle();
      } catch (error) {
        this.#crash(error);
      }
      if (this.#isOver()) return;
    }
    this.#state = 'at rest';
  }

  #isOver(): boolean {
    return this.#state === 'over';
  }

  /** Takes `always` transitions as long as there are any. */
  #settle(): void {
    while (!this.#place.isFinal && this.#take(this.#place.always) === 'taken');
    if (!this.#place.isFinal) return;
    this.stop();
    this.#ends.done();
  }

  #take(ways: readonly Way[] | undefined): 'taken' | 'none' {
    if (ways === undefined) return 'none';
    for (const { guard, guardParams, steps, to } of ways) {
      if (guard !== undefined && !guard(this.#view, guardParams)) continue;
      this.#do(steps);
      if (to !== undefined) this.#place = to;
      return 'taken';
    }
    return 'none';
  }

  #do(steps: readonly Step[]): void {
    const view = this.#view;
    for (const step of steps) {
      switch (step.type) {
        case 'run':
          step.call(view, step.params);
          break;
        case 'assign': {
          const change = step.call(view, step.params);
          assignTo(view.context as Record<string, unknown>, change as Record<string, unknown>);
          break;
        }
        case 'wait':
          this.#wait(step.event, step.delay);
          break;
        case 'stop-waiting': {
          const timer = this.#takeWait(step.event);
          if (timer !== undefined) this.#clock.clearTimeout(timer);
          break;
        }
      }
    }
  }

  #wait(event: Event, delay: Delay): void {
    const delayMs = typeof delay === 'number' ? delay : (delay(this.#view, undefined) as number);
    const elapsed = (): void => {
      this.#takeWait(event.type);
      this.send(event);
    };
    this.#waits.push({ event: event.type, timer: this.#clock.setTimeout(elapsed, delayMs) });
  }

  #takeWait(event: string): Timer | undefined {
    const waits = this.#waits;
    for (let at = 0; at < waits.length; at++) {
      const { event: awaited, timer } = waits[at]!;
      if (awaited !== event) continue;
      // The order of waits does not matter.
      waits[at] = waits.at(-1)!;
      waits.pop();
      return timer;
    }
    return undefined;
  }

  #crash(error: unknown): void {
    this.stop();
    this.#ends.crashed(error);
  }
}

/** Changes the context in place, unlike XState: here nobody keeps the old one. */
const assignTo = (context: Record<string, unknown>, change: Record<string, unknown>): void => {
  for (const name in change) context[name] = change[name];
};
