/**
 * XState for the browser bundle, where the bundler puts it in place of `xstate`: a page runs one
 * machine, the coordinator of its own reads, in the light host. That needs no interpreter, only the
 * machine's definition in the form that `host/chart.ts` reads. A state with a property that is
 * unknown here gets a type that the compiler declines.
 */
import type { Machine, StateNode, Transition } from '../host/chart.ts';

type OneOrMore<T> = T | readonly T[];
type Way = {
  readonly target?: OneOrMore<string>;
  readonly guard?: unknown;
  readonly actions?: OneOrMore<unknown>;
  readonly reenter?: boolean;
};
/** A string is a target; undefined is a transition that does nothing. */
type Ways = OneOrMore<Way | string> | undefined;
/** The parts of a state's configuration that coordinators use. */
type State = {
  readonly id?: string;
  readonly type?: string;
  readonly initial?: string;
  readonly states?: Readonly<Record<string, State>>;
  readonly entry?: OneOrMore<unknown>;
  readonly exit?: OneOrMore<unknown>;
  readonly always?: Ways;
  readonly on?: Readonly<Record<string, Ways>>;
  readonly after?: Readonly<Record<string, Ways>>;
};
type Root = State & Machine['config'] & { readonly id: string };

const KNOWN =
  /^(id|type|context|initial|states|entry|exit|always|on|after|description|meta|tags|schemas)$/;

/** An action that changes the context by what `assignment` returns. */
export const assign = (assignment: unknown): object =>
  Object.assign(() => undefined, { resolve: assignment, assignment });

export const setup = ({
  actions = {},
  guards = {},
  delays = {},
}: Partial<Machine['implementations']>) => ({
  createMachine: (config: Root): Machine => ({
    root: new Node(config.id, config.id, config, undefined),
    config,
    implementations: { actions, guards, delays },
  }),
});

class Node implements StateNode {
  readonly id: string;
  readonly key: string;
  readonly type: string;
  readonly parent: Node | undefined;
  readonly states: Readonly<Record<string, Node>>;
  readonly entry: readonly unknown[];
  readonly exit: readonly unknown[];
  readonly invoke = [];
  readonly #config: State;

  constructor(key: string, path: string, config: State, parent: Node | undefined) {
    this.id = config.id ?? path;
    this.key = key;
    const type =
      config.type ?? (Object.keys(config.states ?? {}).length > 0 ? 'compound' : 'atomic');
    this.type = Object.keys(config).every((name) => KNOWN.test(name)) ? type : 'unknown';
    this.parent = parent;
    this.#config = config;
    this.states = Object.fromEntries(
      Object.entries(config.states ?? {}).map(([name, state]) => [
        name,
        new Node(name, `${path}.${name}`, state, this),
      ]),
    );
    const delays = Object.keys(config.after ?? {});
    const waits = delays.map((delay) =>
      Object.assign(() => undefined, {
        type: 'xstate.raise',
        event: { type: this.#elapsed(delay) },
        id: this.#elapsed(delay),
        delay: Number.isNaN(Number(delay)) ? delay : Number(delay),
      }),
    );
    const ends = delays.map((delay) =>
      Object.assign(() => undefined, { type: 'xstate.cancel', sendId: this.#elapsed(delay) }),
    );
    this.entry = [...listed(config.entry), ...waits];
    this.exit = [...listed(config.exit), ...ends];
  }

  get initial(): StateNode['initial'] {
    const state = this.states[this.#config.initial!];
    return { target: listed(state), actions: [] };
  }

  get always(): readonly Transition[] {
    return this.#transitions(this.#config.always);
  }

  get transitions(): ReadonlyMap<string, readonly Transition[]> {
    const { on = {}, after = {} } = this.#config;
    return new Map([
      ...Object.entries(on).map(([event, ways]) => [event, this.#transitions(ways ?? {})] as const),
      ...Object.entries(after).map(
        ([delay, ways]) => [this.#elapsed(delay), this.#transitions(ways)] as const,
      ),
    ]);
  }

  #elapsed(delay: string): string {
    return `xstate.after.${delay}.${this.id}`;
  }

  #transitions(ways: Ways): readonly Transition[] {
    return listed(ways).map((way) => {
      const {
        target,
        actions,
        guard,
        reenter = false,
      }: Way = typeof way === 'string' ? { target: way } : way;
      return {
        source: this,
        target: target ? listed(target).flatMap((each) => listed(this.#target(each))) : undefined,
        actions: listed(actions),
        guard,
        reenter,
      };
    });
  }

  /** Finds `sibling.child`, `.child` or `#id.child`. */
  #target(path: string): Node | undefined {
    const [first = '', ...keys] = path.split('.');
    let state = first === '' ? this : this.parent?.states[first];
    if (first.startsWith('#')) state = this.#root.#withId(first.slice(1));
    for (const key of keys) state = state?.states[key];
    return state;
  }

  get #root(): Node {
    return this.parent === undefined ? this : this.parent.#root;
  }

  #withId(id: string): Node | undefined {
    if (this.id === id) return this;
    return Object.values(this.states)
      .map((child) => child.#withId(id))
      .find(Boolean);
  }
}

const listed = <T>(items: OneOrMore<T> | undefined): readonly T[] => {
  if (items === undefined) return [];
  return Array.isArray(items) ? (items as readonly T[]) : [items as T];
};
