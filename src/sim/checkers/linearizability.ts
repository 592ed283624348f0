/**
 * Decides whether a history is linearizable (Herlihy and Wing, 1990): whether each operation can be
 * given one instant between its start and its end, so that in this order all of them follow a
 * sequential model. It searches depth first, and never twice from the same configuration.
 */

export type Timed<Operation> = {
  readonly operation: Operation;
  readonly startedMs: number;
  /** Infinity if its outcome is unknown: it takes effect at any later time, or never. */
  readonly endedMs: number;
};

/** States and operations are plain data, and count as equal if their JSON is. */
export type Model<State, Operation> = {
  readonly initial: State;
  /**
   * The next state; undefined if `operation` cannot have had its result in `state`. Only an
   * operation that never writes may return `state` itself.
   */
  step(state: State, operation: Operation): State | undefined;
};

/** Where the longest valid order ends: in `state`, from which nothing leads to `stuck`. */
export type Violation<State, Operation> = {
  readonly state: State;
  readonly stuck: Timed<Operation>;
};

/** A valid order of some operations. The sets have one bit for each operation of their list. */
type Configuration<State> = {
  readonly state: State;
  readonly ended: bigint;
  readonly unknown: bigint;
  /** The first ended operation that it lacks. */
  readonly first: number;
};

/** Undefined if `history` is linearizable. Leave out the operations that were refused for certain. */
export const violationIn = <State, Operation>(
  history: readonly Timed<Operation>[],
  model: Model<State, Operation>,
): Violation<State, Operation> | undefined => {
  const ended = history.filter(({ endedMs }) => endedMs < Infinity);
  const unknown = history.filter(({ endedMs }) => endedMs === Infinity);
  ended.sort((a, b) => a.endedMs - b.endedMs);
  unknown.sort((a, b) => a.startedMs - b.startedMs);
  // Equal unknown operations are interchangeable, so they are only tried in the order of their starts.
  const texts = unknown.map(({ operation }) => JSON.stringify(operation));
  const equalBefore = texts.map((text, at) => texts.slice(0, at).lastIndexOf(text));
  const frontier = new Frontier<State>();
  let longest: Configuration<State> = { state: model.initial, ended: 0n, unknown: 0n, first: 0 };
  frontier.add(longest);
  for (let from = frontier.take(); from !== undefined; from = frontier.take()) {
    if (from.first === ended.length) return undefined;
    if (from.first > longest.first) longest = from;
    const steps = endedSteps(from, ended, model);
    // An operation that only observes is best taken at once.
    const observed = steps.find(({ state }) => state === from.state);
    if (observed !== undefined) {
      frontier.add(observed);
      continue;
    }
    for (const [at, { operation, startedMs }] of unknown.entries()) {
      if (startedMs > ended[from.first]!.endedMs) break;
      const isNext = equalBefore[at] === -1 || has(from.unknown, equalBefore[at]!);
      if (!isNext || has(from.unknown, at)) continue;
      const state = model.step(from.state, operation);
      if (state !== undefined) frontier.add({ ...from, state, unknown: from.unknown | bit(at) });
    }
    // What is added last is tried first: the operation that ends next.
    for (const step of steps.toReversed()) frontier.add(step);
  }
  return { state: longest.state, stuck: ended[longest.first]! };
};

/** The configurations that have one more ended operation than `from`. */
const endedSteps = <State, Operation>(
  from: Configuration<State>,
  ended: readonly Timed<Operation>[],
  model: Model<State, Operation>,
): readonly Configuration<State>[] => {
  const steps: Configuration<State>[] = [];
  for (let at = from.first; at < ended.length; at++) {
    if (ended[at]!.startedMs > ended[from.first]!.endedMs || has(from.ended, at)) continue;
    const state = model.step(from.state, ended[at]!.operation);
    if (state === undefined) continue;
    const taken = from.ended | bit(at);
    let { first } = from;
    while (has(taken, first)) first += 1;
    steps.push({ state, ended: taken, unknown: from.unknown, first });
  }
  return steps;
};

/** The configurations that are left to search. */
class Frontier<State> {
  readonly #stack: Configuration<State>[] = [];
  /** By state and ended operations: the sets of unknown operations with which they were reached. */
  readonly #seen = new Map<string, bigint[]>();

  /** Skips a configuration that only has fewer unknown operations left than an earlier one. */
  add(configuration: Configuration<State>): void {
    const { state, ended, unknown } = configuration;
    const name = `${ended.toString(32)} ${JSON.stringify(state)}`;
    const earlier = this.#seen.get(name) ?? [];
    if (earlier.some((used) => (used & unknown) === used)) return;
    earlier.push(unknown);
    this.#seen.set(name, earlier);
    this.#stack.push(configuration);
  }

  take(): Configuration<State> | undefined {
    return this.#stack.pop();
  }
}

const bit = (at: number): bigint => 1n << BigInt(at);

const has = (set: bigint, at: number): boolean => (set & bit(at)) !== 0n;
