/**
 * Runs one coordinator through its chart: the same transitions in the same order as an XState
 * actor, at a fraction of the cost, because it omits what an unwatched request does not need
 * (snapshots, inspection, observers). `test/contract/hosts.test.ts` checks both hosts alike.
 *
 * Events that arrive while another is handled wait until that is done, also those that the initial
 * actions cause. As in XState, effects run at once, except the initial ones, which run when the
 * initial state is known; and delays begin when an event has been handled.
 */
import type { Clock, Timer } from '../ports/clock.ts';
import type { Arguments, Chart, Delay, Event, Place, Step, Way } from './chart.ts';

type WaitingClock = Pick<Clock, 'setTimeout' | 'clearTimeout'>;

export type LifeEnds = {
  readonly done: () => void;
  readonly crashed: (error: unknown) => void;
};

/** A delay of `after`. It has no timer until the event that caused it has been handled. */
type Wait = { readonly event: Event; readonly delayMs: number; timer: Timer | undefined };

const NO_CONTEXT: object = {};

export class LightLife {
  readonly #chart: Chart;
  readonly #input: unknown;
  readonly #clock: WaitingClock;
  readonly #ends: LifeEnds;
  readonly #waits: Wait[] = [];
  readonly #mail: Event[] = [];
  /** The argument of guards and actions. It is replaced, never changed, so they may keep it. */
  #view: Arguments;
  /** The initial effects, from `prepare` until `start`. */
  #deferred: (() => unknown)[] | undefined;
  #place: Place;
  #state: 'busy' | 'at rest' | 'over' = 'busy';

  constructor(chart: Chart, input: unknown, clock: WaitingClock, ends: LifeEnds) {
    this.#chart = chart;
    this.#input = input;
    this.#clock = clock;
    this.#ends = ends;
    this.#place = chart.start.place;
    const init = { type: 'xstate.init', input };
    this.#view = { context: NO_CONTEXT, event: init, self: { send: (event) => this.send(event) } };
  }

  /** The current state, by XState's id: `put.minting`. */
  get at(): string {
    return this.#place.name;
  }

  get context(): object {
    return this.#view.context;
  }

  /** Computes the initial state, without effects. Throws what a guard or an assignment throws. */
  prepare(): void {
    this.#deferred = [];
    const { event, self } = this.#view;
    this.#view = { context: this.#chart.contextOf({ input: this.#input, self }), event, self };
    this.#do(this.#chart.start.steps);
    this.#settle();
  }

  /** Runs the initial effects, after `prepare` if nobody has called that. */
  start(): void {
    try {
      if (this.#deferred === undefined) this.prepare();
      const effects = this.#deferred!;
      this.#deferred = undefined;
      for (const effect of effects) effect();
      this.#finishEvent();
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
      if (wait.timer !== undefined) this.#clock.clearTimeout(wait.timer);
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
        this.#view = { context: this.#view.context, event, self: this.#view.self };
        this.#take(this.#place.on.get(event.type));
        this.#settle();
        this.#finishEvent();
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

  /** Takes `always` transitions until there is none, or one has changed nothing. */
  #settle(): void {
    while (this.#take(this.#place.always)?.changes === true);
  }

  /** Ends in a final state; otherwise starts the timers of new delays. */
  #finishEvent(): void {
    if (this.#place.isFinal) {
      this.stop();
      this.#ends.done();
    } else if (!this.#isOver()) {
      for (const wait of this.#waits) wait.timer ??= this.#timerOf(wait);
    }
  }

  /** Takes the first of `ways` that its guard allows, and returns it. */
  #take(ways: readonly Way[] | undefined): Way | undefined {
    if (ways === undefined) return undefined;
    for (const way of ways) {
      const { guard, guardParams, steps, to } = way;
      if (guard !== undefined && !guard(this.#view, guardParams)) continue;
      this.#do(steps);
      if (to !== undefined) this.#place = to;
      return way;
    }
    return undefined;
  }

  #do(steps: readonly Step[]): void {
    for (const step of steps) {
      const view = this.#view;
      switch (step.type) {
        case 'run':
          if (this.#deferred === undefined) step.call(view, step.params);
          else this.#deferred.push(deferred(step, view));
          break;
        case 'assign': {
          const change = step.call(view, step.params);
          if (isEmpty(change)) break;
          // A copy: an effect may have kept the old context, and it may be the input.
          const context = Object.assign({ ...view.context }, change);
          this.#view = { context, event: view.event, self: view.self };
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
    this.#waits.push({ event, delayMs, timer: undefined });
  }

  #timerOf({ event, delayMs }: Wait): Timer {
    const elapsed = (): void => {
      this.#takeWait(event.type);
      this.send(event);
    };
    return this.#clock.setTimeout(elapsed, delayMs);
  }

  #takeWait(event: string): Timer | undefined {
    const waits = this.#waits;
    for (let at = 0; at < waits.length; at++) {
      const { event: awaited, timer } = waits[at]!;
      if (awaited.type !== event) continue;
      // The others keep their order, which decides between delays that end at the same time.
      for (let next = at + 1; next < waits.length; next++) waits[next - 1] = waits[next]!;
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

const deferred =
  ({ call, params }: Extract<Step, { type: 'run' }>, view: Arguments) =>
  (): unknown =>
    call(view, params);

/** Most assignments of a get change nothing, and copying the context is their main cost. */
const isEmpty = (change: unknown): boolean => {
  for (const _ in change as object) return false;
  return true;
};
