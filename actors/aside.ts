/**
 * Decides when this node steps aside, and when it comes back (RULES D5). The readiness actor then
 * hands its keys over.
 *
 *   well ──a slow second──▶ confirming ──the fourth in five──▶ staying ──its least stay──▶ recovering
 *     ▲                         │                                                             │
 *     └─────────────────────────┴──────────────────five seconds without one───────────────────┘
 *
 *   any of them ──an operator's order──▶ ordered ──its end──▶ well
 */
import { assign, setup } from 'xstate';
import { knob } from '../src/core/base/knobs.ts';
import { priorityOf } from '../src/core/ring/aside.ts';
import type { Aside } from '../src/core/ring/aside.ts';

export type AsideEvent =
  /** In the last second this node alone was slow, or was the end of a broken link that yields. */
  | { readonly type: 'node.slow'; readonly finding: Aside }
  /** Another node stays aside instead, or the setting has turned this off. */
  | { readonly type: 'aside.overruled' }
  | { readonly type: 'aside.ordered' }
  | { readonly type: 'aside.ended' };

export type AsidePorts = {
  /** Whether the phases of the other nodes let this one step aside for `finding`. */
  mayStepAside(finding: Aside): boolean;
  /** Says why the node should be aside, or with undefined that it should not. */
  decide(aside: Aside | undefined): void;
  monotonicMs(): number;
};

export type AsideInput = { readonly ports: AsidePorts };

export type AsideContext = AsideInput & {
  readonly finding: Aside | undefined;
  readonly slowSeconds: number;
  /** The least length of the present or the last stay, and when the last one ended. */
  readonly stayMs: number;
  readonly returnedAtMs: number;
};

const SLOW_SECONDS = knob('aside.slowSeconds', 4, [2]);
const FIRST_STAY_MS = knob('aside.firstStayMs', 5000, [10]);
const RECOVERY_MS = knob('aside.recoveryMs', 5000, [1500]);
/** Each stay is longer than the last, so that slowness which follows the keys changes ever less. */
const STAY_GROWTH = 3;
const STAY_MS_MAX = 3_600_000;
/** After so long without a stay, the next one is short again. */
const RESET_MS = 600_000;

export const asideMachine = setup({
  types: {
    context: {} as AsideContext,
    input: {} as AsideInput,
    events: {} as AsideEvent,
  },
  delays: {
    // Four more seconds are judged within this time.
    confirmation: 4600,
    stay: ({ context }) => context.stayMs,
    recovery: () => RECOVERY_MS.value,
  },
  guards: {
    isConfirmed: ({ context, event }) =>
      context.slowSeconds + 1 >= SLOW_SECONDS.value &&
      event.type === 'node.slow' &&
      context.ports.mayStepAside(event.finding),
  },
  actions: {
    recordWell: assign({ finding: undefined, slowSeconds: 0 }),
    recordSlow: assign(({ context, event }) =>
      event.type === 'node.slow'
        ? { finding: event.finding, slowSeconds: context.slowSeconds + 1 }
        : {},
    ),
    // The whole site is told of each new finding, so other figures alone make none.
    recordCause: assign(({ context, event }) =>
      event.type === 'node.slow' && priorityOf(event.finding) !== priorityOf(context.finding!)
        ? { finding: event.finding }
        : {},
    ),
    recordOrder: assign({ finding: { cause: 'operator' } }),
    recordStay: assign(({ context: { ports, stayMs, returnedAtMs } }) => {
      const isFirst = ports.monotonicMs() - returnedAtMs > RESET_MS;
      return {
        stayMs: isFirst ? FIRST_STAY_MS.value : Math.min(STAY_MS_MAX, STAY_GROWTH * stayMs),
      };
    }),
    recordReturn: assign({ returnedAtMs: ({ context }) => context.ports.monotonicMs() }),
    resetStay: assign({ returnedAtMs: -Infinity }),
    decide: ({ context }) => context.ports.decide(context.finding),
  },
}).createMachine({
  id: 'aside',
  context: ({ input }) => ({
    ports: input.ports,
    finding: undefined,
    slowSeconds: 0,
    stayMs: 0,
    returnedAtMs: -Infinity,
  }),
  initial: 'well',
  on: { 'aside.ordered': '.ordered', 'aside.ended': { target: '.well', actions: 'resetStay' } },
  states: {
    well: {
      entry: ['recordWell', 'decide'],
      on: { 'node.slow': { target: 'confirming', actions: 'recordSlow' } },
    },
    confirming: {
      on: {
        'node.slow': [
          { guard: 'isConfirmed', target: 'aside', actions: 'recordSlow' },
          { actions: 'recordSlow' },
        ],
      },
      after: { confirmation: 'well' },
    },
    aside: {
      entry: ['recordStay', 'decide'],
      exit: 'recordReturn',
      on: { 'aside.overruled': 'well' },
      initial: 'staying',
      states: {
        staying: {
          on: { 'node.slow': { actions: ['recordCause', 'decide'] } },
          after: { stay: 'recovering' },
        },
        recovering: {
          on: {
            'node.slow': {
              target: 'recovering',
              reenter: true,
              actions: ['recordCause', 'decide'],
            },
          },
          after: { recovery: '#aside.well' },
        },
      },
    },
    ordered: { entry: ['recordOrder', 'decide'] },
  },
});
