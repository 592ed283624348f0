/**
 * A statechart compiled so that stepping through it is cheap. It is derived once from the XState
 * machine, which remains the only description of what a coordinator does. Computed in advance is
 * what never changes: which transitions a state offers to an event, which states a transition
 * leaves and enters, and which actions it runs.
 *
 *   machine ──compiled once──▶ chart ──per request──▶ context, place, timers   (light-host.ts)
 *
 * It supports what coordinators use: one active state at a time, nested or not, with `entry`, `exit`,
 * `on`, `always`, `after`, top-level final states, named guards, named actions that are functions
 * or `assign`, and `self.send`. For a machine with anything else `chartOf` returns undefined, and
 * XState runs it. `test/host/random-charts.test.ts` compares the two on random machines.
 */
import type { AnyActorLogic } from 'xstate';

export type Event = { readonly type: string };
/** The part of XState's actor reference that a compiled machine has. */
export type Self = { readonly send: (event: Event) => void };
export type Arguments = { readonly context: object; readonly event: Event; readonly self: Self };
type Call = (args: Arguments, params: unknown) => unknown;
/** A delay in ms, or a function that computes it. */
export type Delay = number | Call;

export type Step =
  | { readonly type: 'run'; readonly call: Call; readonly params: unknown }
  | { readonly type: 'assign'; readonly call: Call; readonly params: unknown }
  | {
      readonly type: 'wait';
      readonly delay: Delay;
      readonly event: { readonly type: string };
    }
  | { readonly type: 'stop-waiting'; readonly event: string };

/** A transition as taken from one place. */
export type Way = {
  readonly guard: Call | undefined;
  readonly guardParams: unknown;
  readonly steps: readonly Step[];
  /** Where it leads; undefined if the state stays. */
  readonly to: Place | undefined;
  /** Whether it assigns or ends in another state. XState looks for a further `always` only then. */
  readonly changes: boolean;
};

/** An innermost state, with the transitions of its ancestors included. */
export type Place = {
  readonly name: string;
  /** By event type; those of inner states come first. */
  readonly on: Map<string, readonly Way[]>;
  readonly always: readonly Way[];
  readonly isFinal: boolean;
};

export type Chart = {
  readonly contextOf: (args: { readonly input: unknown; readonly self: Self }) => object;
  readonly start: { readonly steps: readonly Step[]; readonly place: Place };
};

// The parts of XState's state nodes and definitions that are read here; all are public.
export type StateNode = {
  readonly id: string;
  readonly key: string;
  readonly type: string;
  readonly output?: unknown;
  readonly parent?: StateNode | undefined;
  readonly initial: { readonly target: readonly StateNode[]; readonly actions: readonly unknown[] };
  readonly states: Readonly<Record<string, StateNode>>;
  readonly entry: readonly unknown[];
  readonly exit: readonly unknown[];
  readonly always?: readonly Transition[];
  readonly transitions: ReadonlyMap<string, readonly Transition[]>;
  readonly invoke: readonly unknown[];
};
export type Transition = {
  readonly source: StateNode;
  readonly target: readonly StateNode[] | undefined;
  readonly actions: readonly unknown[];
  readonly guard?: unknown;
  readonly reenter: boolean;
};
export type Machine = {
  readonly root: StateNode;
  readonly config: { readonly context?: unknown; readonly options?: unknown };
  readonly implementations: Readonly<
    Record<'actions' | 'guards' | 'delays', Readonly<Record<string, unknown>>>
  >;
};

const charts = new WeakMap<AnyActorLogic, Chart | 'not understood'>();

export const chartOf = (logic: AnyActorLogic): Chart | undefined => {
  let chart = charts.get(logic);
  if (chart === undefined) {
    chart = compiled(logic as unknown as Machine);
    charts.set(logic, chart);
  }
  return chart === 'not understood' ? undefined : chart;
};

/** Carries no message, since nobody reads why a machine runs as a stock actor. */
class NotUnderstood extends Error {}

const compiled = (machine: Machine): Chart | 'not understood' => {
  try {
    return new Compiler(machine).chart();
  } catch (error) {
    if (error instanceof NotUnderstood) return 'not understood';
    throw error;
  }
};

class Compiler {
  readonly #machine: Machine;
  readonly #places = new Map<StateNode, Place>();

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  chart(): Chart {
    const { root, config } = this.#machine;
    const { context } = config ?? {};
    if (root === undefined || typeof context !== 'function' || config.options !== undefined) {
      throw new NotUnderstood();
    }
    checkStates(root);
    const entered = [root, ...descent(root)];
    return {
      contextOf: checked(context) as unknown as Chart['contextOf'],
      start: {
        steps: this.#entering(entered),
        place: this.#placeOf(entered.at(-1)!),
      },
    };
  }

  /** Registers a place before its transitions, which may lead back to it. */
  #placeOf(leaf: StateNode): Place {
    const known = this.#places.get(leaf);
    if (known !== undefined) return known;
    const path = [leaf, ...ancestors(leaf)];
    const isFinal = leaf.type === 'final';
    const on = new Map<string, readonly Way[]>();
    const always: Way[] = [];
    const place: Place = { name: nameOf(leaf), on, always, isFinal };
    this.#places.set(leaf, place);
    if (isFinal) return place;
    for (const state of path) {
      for (const transition of state.always ?? []) always.push(this.#way(leaf, transition));
      for (const [event, transitions] of state.transitions) {
        if (event === '' || event.includes('*')) throw new NotUnderstood();
        const ways = transitions.map((transition) => this.#way(leaf, transition));
        on.set(event, [...(on.get(event) ?? []), ...ways]);
      }
    }
    return place;
  }

  /** Compiles `transition` as taken while `leaf` is active: exit, act, enter. */
  #way(leaf: StateNode, { source, target, actions, guard, reenter }: Transition): Way {
    const path = [leaf, ...ancestors(leaf)];
    const between = this.#steps(actions);
    const { guard: call, guardParams } = this.#guard(guard);
    if (target === undefined) {
      return { guard: call, guardParams, steps: between, to: undefined, changes: assigns(between) };
    }
    const [aim, ...others] = target;
    // XState can enter the root again without leaving it, which would start its delays twice.
    if (aim?.parent === undefined || others.length > 0) throw new NotUnderstood();
    const inside = aim === source || ancestors(aim).includes(source);
    const domain = !reenter && inside ? source : commonAncestor(source, aim);
    const left = path.slice(0, domain === undefined ? path.length : path.indexOf(domain));
    const down = [aim, ...ancestors(aim)];
    const around = down.slice(0, domain === undefined ? down.length : down.indexOf(domain));
    const entered = [...around.reverse(), ...descent(aim)];
    const to = entered.at(-1) ?? leaf;
    const steps = [
      ...left.flatMap((state) => this.#steps(state.exit)),
      ...between,
      ...this.#entering(entered),
    ];
    const changes = to !== leaf || assigns(steps);
    return { guard: call, guardParams, steps, to: this.#placeOf(to), changes };
  }

  /** The entry actions of `states`. A final state ends the machine, which exits it and the root. */
  #entering(states: readonly StateNode[]): Step[] {
    const last = states.at(-1);
    const exited = last?.type === 'final' ? [last, ...ancestors(last)] : [];
    return this.#steps([
      ...states.flatMap((state) => state.entry),
      ...exited.flatMap((state) => state.exit),
    ]);
  }

  #guard(guard: unknown): Pick<Way, 'guard' | 'guardParams'> {
    if (guard === undefined) return { guard: undefined, guardParams: undefined };
    const { type, params } = named(guard);
    const call = this.#machine.implementations.guards[type];
    if (typeof call !== 'function' || 'check' in call) throw new NotUnderstood();
    return { guard: call as Call, guardParams: params };
  }

  #steps(actions: readonly unknown[]): Step[] {
    return actions.map((action) => this.#step(action));
  }

  #step(action: unknown): Step {
    if (typeof action === 'function') return this.#timing(action);
    const { type, params } = named(action);
    const call = this.#machine.implementations.actions[type];
    if (typeof call !== 'function') throw new NotUnderstood();
    if (!('resolve' in call)) return { type: 'run', call: checked(call), params };
    const { assignment } = call as { readonly assignment?: unknown };
    if (typeof assignment === 'function') {
      return { type: 'assign', call: checked(assignment), params };
    }
    if (typeof assignment !== 'object' || assignment === null) throw new NotUnderstood();
    return { type: 'assign', call: fieldwise(assignment), params };
  }

  /** XState turns `after` into two actions of its own: raise an event later, and cancel that. */
  #timing(action: object): Step {
    const { type, event, id, delay, sendId } = action as Readonly<Record<string, unknown>>;
    if (type === 'xstate.cancel' && isAfter(sendId)) {
      return { type: 'stop-waiting', event: sendId };
    }
    if (type !== 'xstate.raise' || !isAfter(id) || (event as Event).type !== id) {
      throw new NotUnderstood();
    }
    const wait = typeof delay === 'string' ? this.#machine.implementations.delays[delay] : delay;
    if (typeof wait !== 'number' && typeof wait !== 'function') throw new NotUnderstood();
    return {
      type: 'wait',
      delay: typeof wait === 'number' ? wait : checked(wait),
      event: event as Event,
    };
  }
}

/** Declines parallel, history and nested final states, invoked actors and outputs. */
const checkStates = (state: StateNode): void => {
  const children = Object.values(state.states);
  const isTopLevel = ancestors(state).length === 1;
  const leafTypes = isTopLevel ? ['atomic', 'final'] : ['atomic'];
  const types = children.length > 0 ? ['compound'] : leafTypes;
  if (!types.includes(state.type) || state.invoke.length > 0 || state.output !== undefined) {
    throw new NotUnderstood();
  }
  for (const child of children) checkStates(child);
};

const NEEDS_AN_ACTOR = /\b(system|spawn|getSnapshot|sessionId|subscribe)\b|\bself\.(?!send\b)/;

/**
 * Declines a function whose text names what only an XState actor has. The text is all that can be
 * known before a call, so a use inside another function that it calls is not found.
 */
const checked = (call: unknown): Call => {
  if (NEEDS_AN_ACTOR.test(String(call))) throw new NotUnderstood();
  return call as Call;
};

const isAfter = (id: unknown): id is string =>
  typeof id === 'string' && id.startsWith('xstate.after.');

const assigns = (steps: readonly Step[]): boolean => steps.some(({ type }) => type === 'assign');

/** The machine's id and the keys down to `state`, whatever id the state itself was given. */
const nameOf = ({ id, key, parent }: StateNode): string =>
  parent === undefined ? id : `${nameOf(parent)}.${key}`;

const named = (reference: unknown): { readonly type: string; readonly params: unknown } => {
  if (typeof reference === 'string') return { type: reference, params: undefined };
  const { type, params } = reference as { readonly type?: unknown; readonly params?: unknown };
  if (typeof type !== 'string' || typeof params === 'function') throw new NotUnderstood();
  return { type, params };
};

/** The form of `assign` with an object: each field has a value, or a function that returns it. */
const fieldwise = (assignment: object): Call => {
  const fields = Object.entries(assignment);
  for (const [, value] of fields) if (typeof value === 'function') checked(value);
  if (fields.every(([, value]) => typeof value !== 'function')) return () => assignment;
  return (args, params) =>
    Object.fromEntries(
      fields.map(([name, value]) => [
        name,
        typeof value === 'function' ? (value as Call)(args, params) : value,
      ]),
    );
};

/** From the parent up to the root. */
const ancestors = ({ parent }: StateNode): StateNode[] =>
  parent === undefined ? [] : [parent, ...ancestors(parent)];

/** The states entered with `state` by their `initial`, outermost first. */
const descent = (state: StateNode): StateNode[] => {
  if (Object.keys(state.states).length === 0) return [];
  const { target, actions } = state.initial;
  if (target.length !== 1 || actions.length > 0) throw new NotUnderstood();
  return [target[0]!, ...descent(target[0]!)];
};

const commonAncestor = (a: StateNode, b: StateNode): StateNode | undefined =>
  ancestors(a).find((state) => ancestors(b).includes(state));
