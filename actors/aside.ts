/**
 * Decides when this node steps aside, and when it comes back (RULES D5). The readiness actor then
 * hands its keys over.
 *
 *   well ──four slow seconds in five──▶ staying ──its least stay──▶ recovering
 *    ▲ ▲                                   │                          │    │
 *    │ └──it is well, and a peer is slow───┴──────────────────────────┘    │
 *    └────────────────────five seconds without a slow one──────────────────┘
 *
 *   any of them ──an operator's order──▶ ordered ──its end──▶ well
 */
import { assign, setup } from 'xstate';
import { knob } from '../src/core/base/knobs.ts';
import type { Aside } from '../src/core/ring/aside.ts';

export type AsideEvent =
  /** In four of the last five seconds this node alone was slow, or the yielding end of a broken link. */
  | { readonly type: 'node.slow'; readonly finding: Aside }
  /** The last second was slow or nearly so, which is not enough to step aside. */
  | { readonly type: 'node.nearly-slow' }
  /** Another node would step aside if this one came back. */
  | { readonly type: 'peer.slow' }
  /** Another node stays aside instead, or the setting has turned this off. */
  | { readonly type: 'aside.overruled' }
  | { readonly type: 'aside.ordered' }
  | { readonly type: 'aside.ended' };

export type AsidePorts = {
  /** Whether the phases of the other nodes let this one step aside for `finding`. */
  mayStepAside(finding: Aside): boolean;
  /** Says why the node should be aside, or with undefined that it should not. */
  decide(aside: Aside | undefined): void;
  /** Tells the peers that this node is slow, and may not step aside. */
  reportBlocked(finding: Aside): void;
  monotonicMs(): number;
};

export type AsideInput = { readonly ports: AsidePorts };

export type AsideContext = AsideInput & {
  readonly finding: Aside | undefined;
  readonly slowAtMs: number;
  /** The least length of the present or the last stay, and when the last one ended. */
  readonly stayMs: number;
  readonly returnedAtMs: number;
  /** How long it must have been well to end a stay early, and whether the last one ended so. */
  readonly wellMsMin: number;
  readonly hasReturnedEarly: boolean;
};

const FIRST_STAY_MS = knob('aside.firstStayMs', 5000, [10]);
const RECOVERY_MS = knob('aside.recoveryMs', 5000, [1500]);
/** Seconds that are nearly slow prolong a stay only for so long after the node was slow. */
const HYSTERESIS_MS = knob('aside.hysteresisMs', 25_000, [2000]);
const FIRST_WELL_MS = knob('aside.firstWellMs', 5000, [1500]);
/** A node that is slow so soon after an early return waits longer before the next one. */
const RELAPSE_MS = knob('aside.relapseMs', 60_000, [5000]);
/** Each stay is longer than the last, so that slowness which follows the keys changes ever less. */
const STAY_GROWTH = 3;
const STAY_MS_MAX = 3_600_000;
/** After so long neither slow nor aside, the next stay is short again. */
const RESET_MS = 600_000;

const grown = (ms: number): number => Math.min(STAY_MS_MAX, STAY_GROWTH * ms);

const wellForMs = ({ ports, slowAtMs }: AsideContext): number => ports.monotonicMs() - slowAtMs;

/** What changes when a node that is not aside is found slow. */
const afterSlowness = (
  context: AsideContext,
): Pick<AsideContext, 'slowAtMs' | 'stayMs' | 'wellMsMin' | 'hasReturnedEarly'> => {
  const { ports, slowAtMs, returnedAtMs, stayMs, wellMsMin, hasReturnedEarly } = context;
  const nowMs = ports.monotonicMs();
  const quietMs = nowMs - Math.max(slowAtMs, returnedAtMs);
  const afterRelapseMs = hasReturnedEarly ? grown(wellMsMin) : wellMsMin;
  return {
    slowAtMs: nowMs,
    stayMs: quietMs > RESET_MS ? 0 : stayMs,
    wellMsMin: quietMs > RELAPSE_MS.value ? FIRST_WELL_MS.value : afterRelapseMs,
    hasReturnedEarly: false,
  };
};

export const asideMachine = setup({
  types: {
    context: {} as AsideContext,
    input: {} as AsideInput,
    events: {} as AsideEvent,
  },
  delays: {
    stay: ({ context }) => context.stayMs,
    recovery: () => RECOVERY_MS.value,
  },
  guards: {
    mayStepAside: ({ context, event }) =>
      event.type === 'node.slow' && context.ports.mayStepAside(event.finding),
    wasSlowLately: ({ context }) => wellForMs(context) < HYSTERESIS_MS.value,
    mayReturnEarly: ({ context }) => wellForMs(context) >= context.wellMsMin,
  },
  actions: {
    recordWell: assign({ finding: undefined }),
    recordBlocked: assign(({ context }) => afterSlowness(context)),
    recordStay: assign(({ context, event }) => {
      if (event.type !== 'node.slow') return {};
      const next = afterSlowness(context);
      return {
        ...next,
        finding: event.finding,
        stayMs: Math.max(FIRST_STAY_MS.value, grown(next.stayMs)),
      };
    }),
    recordSlow: assign(({ context, event }) =>
      event.type === 'node.slow'
        ? { finding: event.finding, slowAtMs: context.ports.monotonicMs() }
        : {},
    ),
    recordOrder: assign({ finding: { cause: 'operator' } }),
    recordReturn: assign(({ context, event }) => ({
      returnedAtMs: context.ports.monotonicMs(),
      hasReturnedEarly: event.type === 'peer.slow',
    })),
    resetStay: assign({ slowAtMs: -Infinity, returnedAtMs: -Infinity }),
    reportBlocked: ({ context, event }) => {
      if (event.type === 'node.slow') context.ports.reportBlocked(event.finding);
    },
    decide: ({ context }) => context.ports.decide(context.finding),
  },
}).createMachine({
  id: 'aside',
  context: ({ input }) => ({
    ports: input.ports,
    finding: undefined,
    slowAtMs: -Infinity,
    stayMs: 0,
    returnedAtMs: -Infinity,
    wellMsMin: 0,
    hasReturnedEarly: false,
  }),
  initial: 'well',
  on: { 'aside.ordered': '.ordered', 'aside.ended': { target: '.well', actions: 'resetStay' } },
  states: {
    well: {
      entry: ['recordWell', 'decide'],
      on: {
        'node.slow': [
          { guard: 'mayStepAside', target: 'aside', actions: 'recordStay' },
          { actions: ['recordBlocked', 'reportBlocked'] },
        ],
      },
    },
    aside: {
      entry: 'decide',
      exit: 'recordReturn',
      on: { 'aside.overruled': 'well', 'peer.slow': { guard: 'mayReturnEarly', target: 'well' } },
      initial: 'staying',
      states: {
        staying: {
          on: { 'node.slow': { actions: ['recordSlow', 'decide'] } },
          after: { stay: 'recovering' },
        },
        recovering: {
          on: {
            'node.slow': { target: 'recovering', reenter: true, actions: ['recordSlow', 'decide'] },
            'node.nearly-slow': { guard: 'wasSlowLately', target: 'recovering', reenter: true },
          },
          after: { recovery: '#aside.well' },
        },
      },
    },
    ordered: { entry: ['recordOrder', 'decide'] },
  },
});
