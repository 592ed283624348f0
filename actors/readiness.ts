/**
 * Tells the peers when this node is ready to be read and to order operations (RULES D3). It leaves
 * a phase once all peers that are up have confirmed it, or after a time limit.
 *
 *   returning ──hints are here──▶ resuming ──operations elsewhere have ended──▶ ready
 *       ▲                                                                         │
 *       └─────────────────────────────the node has stood still────────────────────┘
 *
 *   any of them ──requests have ended──▶ stopping ──no operation is on its way──▶ stopped
 */
import { setup } from 'xstate';
import type { Phase } from '../src/wire/readiness-messages.ts';

export type ReadinessEvent =
  | { readonly type: 'node.stalled' }
  | { readonly type: 'node.stopping' }
  /** All peers that are up have confirmed the present phase. It is repeated while that lasts. */
  | { readonly type: 'phase.confirmed' };

export type ReadinessPorts = {
  /** The phase that the peers were told last. A restarted actor goes on from it. */
  phase(): Phase;
  announce(phase: Phase): void;
  stopped(): void;
};

export type ReadinessInput = { readonly ports: ReadinessPorts };

export const readinessMachine = setup({
  types: {
    context: {} as ReadinessInput,
    input: {} as ReadinessInput,
    events: {} as ReadinessEvent,
  },
  delays: {
    // Meanwhile the links open, and the peers' writes warm up the code.
    warmUp: 1000,
    returnLimit: 10_000,
    // By then a silent peer is down, with the default settings.
    confirmationLimit: 2000,
  },
  guards: {
    isIn: ({ context }, phase: Phase) => context.ports.phase() === phase,
  },
  actions: {
    announce: ({ context }, phase: Phase) => context.ports.announce(phase),
    tellStopped: ({ context }) => context.ports.stopped(),
  },
}).createMachine({
  id: 'readiness',
  context: ({ input }) => input,
  initial: 'starting',
  on: { 'node.stopping': '.stopping' },
  states: {
    starting: {
      always: [
        { guard: { type: 'isIn', params: 'ready' }, target: 'ready' },
        { guard: { type: 'isIn', params: 'stopping' }, target: 'stopping' },
        { target: 'returning' },
      ],
    },
    returning: {
      entry: { type: 'announce', params: 'returning' },
      initial: 'warmingUp',
      after: { returnLimit: 'resuming' },
      states: {
        warmingUp: { after: { warmUp: 'catchingUp' } },
        catchingUp: { on: { 'phase.confirmed': '#readiness.resuming' } },
      },
    },
    resuming: {
      entry: { type: 'announce', params: 'resuming' },
      on: { 'phase.confirmed': 'ready', 'node.stalled': 'returning' },
      after: { confirmationLimit: 'ready' },
    },
    ready: {
      entry: { type: 'announce', params: 'ready' },
      on: { 'node.stalled': 'returning' },
    },
    stopping: {
      entry: { type: 'announce', params: 'stopping' },
      on: { 'phase.confirmed': 'stopped' },
      after: { confirmationLimit: 'stopped' },
    },
    stopped: { entry: 'tellStopped' },
  },
});
