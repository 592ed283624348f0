/** Random statecharts, as configurations for XState. */
import * as fc from 'fast-check';

export const EVENTS = ['a', 'b', 'c'];

const ACTIONS = ['log', 'count', 'countField', 'constant', 'flip', 'tell', 'keep', 'timer'];
const action = fc.oneof(
  { weight: 30, arbitrary: fc.constantFrom(...ACTIONS) },
  { weight: 1, arbitrary: fc.constantFrom('fail', 'failToAssign', 'stop') },
);
const actions = fc.array(action, { maxLength: 2 });
const guard = fc.constantFrom(undefined, undefined, 'isEven', 'isFlipped', 'isBelow', 'isEventA');

const transition = fc.record({
  /** An index into the states, which is taken modulo their number. */
  target: fc.option(fc.nat(40), { nil: undefined, freq: 3 }),
  spelling: fc.constantFrom('relative', 'absolute', 'bare'),
  reenter: fc.boolean(),
  guard,
  actions,
});
const transitions = fc.array(transition, { minLength: 1, maxLength: 2 });
const sometimes = (arbitrary) =>
  fc.oneof(fc.constant(undefined), fc.constant(undefined), arbitrary);

const state = (depth, minChildren = 0) =>
  fc.record({
    entry: actions,
    exit: actions,
    on: fc.dictionary(fc.constantFrom(...EVENTS), fc.option(transitions, { nil: undefined }), {
      maxKeys: 3,
    }),
    after: fc.dictionary(fc.constantFrom('10', 'fixed', 'computed'), transitions, { maxKeys: 2 }),
    always: sometimes(transitions),
    isFinal: fc.nat(3).map((n) => n === 3),
    hasId: fc.boolean(),
    initial: fc.nat(2),
    children:
      depth === 0
        ? fc.constant([])
        : fc.array(state(depth - 1), { minLength: minChildren, maxLength: depth + 1 }),
  });

/** The shape of a chart that the compiled host supports; `configOf` makes a machine of it. */
export const shapes = fc.oneof(state(1, 1), state(2, 2), state(3, 1));

const isFinal = (shape, path) => shape.isFinal && path.length === 1;
const childrenOf = (shape, path) => (isFinal(shape, path) ? [] : shape.children);

const pathsBelow = (shape, path) =>
  childrenOf(shape, path).flatMap((child, at) => {
    const childPath = [...path, `s${at}`];
    const id = child.hasId ? childPath.join('_') : undefined;
    return [{ path: childPath, id }, ...pathsBelow(child, childPath)];
  });

const startsWith = (path, prefix) => prefix.every((key, at) => path[at] === key);

const spelled = (from, { path, id }, spelling) => {
  if (spelling !== 'absolute') {
    if (path.length > from.length && startsWith(path, from)) {
      return `.${path.slice(from.length).join('.')}`;
    }
    if (path.length >= from.length && startsWith(path, from.slice(0, -1))) {
      return path.slice(from.length - 1).join('.');
    }
  }
  return `#${id ?? ['m', ...path].join('.')}`;
};

/** Each action is told where it stands, so that a log shows the order of all of them. */
const placed = (types, where) => types.map((type, at) => ({ type, params: `${where} ${at}` }));

export const configOf = (root) => {
  const targets = pathsBelow(root, []);
  const stateOf = (shape, path) => {
    const name = ['m', ...path].join('.');
    const transitionsOf = (list, cause) =>
      list?.map((each) => {
        const target =
          each.target === undefined
            ? undefined
            : spelled(path, targets[each.target % targets.length], each.spelling);
        if (each.spelling === 'bare' && target !== undefined && cause !== 'always') return target;
        // An `always` may be part of a cycle, which its guard ends after some rounds.
        const guarded = cause === 'always' ? { type: 'limited', params: each.guard } : each.guard;
        const steps = placed(each.actions, `${name} ${cause}`);
        return { target, reenter: each.reenter, guard: guarded, actions: steps };
      });
    const byCause = (all, convert) =>
      Object.fromEntries(Object.entries(all).map(([cause, list]) => [cause, convert(list, cause)]));
    // XState takes a bare target in `after` only outside an array.
    const delayed = (list, cause) => {
      const all = transitionsOf(list, cause);
      return all.find((each) => typeof each === 'string') ?? all;
    };
    const children = childrenOf(shape, path);
    return {
      ...(shape.hasId && path.length > 0 ? { id: path.join('_') } : {}),
      ...(isFinal(shape, path) ? { type: 'final' } : {}),
      ...(children.length > 0 ? { initial: `s${shape.initial % children.length}` } : {}),
      entry: placed(shape.entry, `${name} entry`),
      exit: placed(shape.exit, `${name} exit`),
      on: byCause(shape.on, transitionsOf),
      after: byCause(shape.after, delayed),
      always: transitionsOf(shape.always, 'always'),
      states: Object.fromEntries(
        children.map((child, at) => [`s${at}`, stateOf(child, [...path, `s${at}`])]),
      ),
    };
  };
  return { ...stateOf(root, []), id: 'm', context: ({ input }) => input };
};

const seen = ({ context, event }) =>
  `n=${context.n} on ${event.type}${'input' in event ? ' with input' : ''}`;

const GUARDS = {
  isEven: ({ context }) => context.n % 2 === 0,
  isBelow: ({ context }) => context.n < 4,
  isEventA: ({ event }) => event.type === 'a',
  /** It reads what effects change, as a guard does that asks a port. */
  isFlipped: ({ context }) => context.outside.isFlipped,
};

/** What the names in a random chart mean. */
export const implementationsWith = (assign) => ({
  delays: { fixed: 10, computed: ({ context }) => 5 + 5 * (context.n % 3) },
  guards: {
    ...GUARDS,
    limited: (args, inner) => {
      args.context.outside.log(`asks ${inner} ${seen(args)}`);
      return args.context.outside.spend() && (inner === undefined || GUARDS[inner](args));
    },
  },
  actions: {
    log: (args, where) => args.context.outside.log(`${where}: ${seen(args)}`),
    count: assign(({ context }) => ({ n: context.n + 1 })),
    countField: assign({ n: ({ context }, where) => (context.n + where.length) % 7 }),
    constant: assign({ n: 1 }),
    flip: ({ context }) => {
      context.outside.isFlipped = !context.outside.isFlipped;
    },
    tell: ({ context, self }) => {
      if (context.outside.spend()) self.send({ type: EVENTS[context.n % EVENTS.length] });
    },
    keep: (args, where) => args.context.outside.atEnd(() => `${where} kept ${seen(args)}`),
    timer: ({ context }, where) => context.outside.logIn(10, `${where}: its timer`),
    stop: ({ context }) => context.outside.stop(),
    fail: () => {
      throw new Error('an effect failed');
    },
    failToAssign: assign(() => {
      throw new Error('an assignment failed');
    }),
  },
});
