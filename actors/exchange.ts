/**
 * One anti-entropy exchange with one co-owner (paper § 4.7): it compares roots, descends into what
 * differs, and repairs it; a repair counts once it is durable on both sides. This side drives, the
 * other only answers. Silence ends the exchange, but finished repairs stay.
 *
 *   comparing ──roots heard──▶ walking ──question asked──▶ awaitingAnswer ──▶ walking
 *       │                       │  ▲ └──repair begun──▶ repairing ──▶ pausing ──pace──┐
 *       │                       │  └────────────────────────│─────────────────────────┘
 *       │                       └──nothing left──▶ finished └──refused──▶ backingOff
 *       └──────────silence or a lost link, here or anywhere──▶ abandoned ◀────┘
 */
import { setup } from 'xstate';

export type ExchangeEvent =
  /** The peer's roots have arrived, and the walk is laid out. */
  | { readonly type: 'roots.heard' }
  /** The next step was a question to the peer, a repair, or there was none left. */
  | { readonly type: 'step.asked' }
  | { readonly type: 'step.repairs' }
  | { readonly type: 'steps.done' }
  | { readonly type: 'answer.heard' }
  /** A batch is durable on both sides. */
  | { readonly type: 'repair.done' }
  /** This node cannot take the batch that it fetched. */
  | { readonly type: 'repair.refused' }
  /** The link is gone, and what was asked there will not be answered. */
  | { readonly type: 'peer.lost' };

export type ExchangePorts = {
  /** Asks the chosen peer for its roots; answers with `roots.heard`. */
  askRoots(): void;
  /** Does the next step; answers with `step.asked`, `step.repairs` or `steps.done`. */
  takeStep(): void;
  /** The peer fell silent, its link broke or its batch was refused: ignore what it may still say. */
  abandon(): void;
  finish(): void;
  /** How long the peer may take for its roots, ms. */
  rootsTimeoutMs(): number;
  /** How long the peer may be silent while records are fetched and made durable on both sides, ms. */
  repairTimeoutMs(): number;
  /** How long to rest after a batch, ms: what admission grants (paper § 6.5). */
  paceMs(): number;
  /** How long to wait after a refused batch, ms. */
  backoffMs(): number;
};

export type ExchangeInput = {
  readonly ports: ExchangePorts;
  /** How long the peer may be silent before the exchange is given up, ms. */
  readonly answerTimeoutMs: number;
};

export const exchangeMachine = setup({
  types: {
    context: {} as ExchangeInput,
    input: {} as ExchangeInput,
    events: {} as ExchangeEvent,
  },
  delays: {
    rootsTimeout: ({ context }) => context.ports.rootsTimeoutMs(),
    answerTimeout: ({ context }) => context.answerTimeoutMs,
    repairTimeout: ({ context }) => context.ports.repairTimeoutMs(),
    pace: ({ context }) => context.ports.paceMs(),
    backoff: ({ context }) => context.ports.backoffMs(),
  },
  actions: {
    askRoots: ({ context }) => context.ports.askRoots(),
    takeStep: ({ context }) => context.ports.takeStep(),
    finish: ({ context }) => context.ports.finish(),
    abandon: ({ context }) => context.ports.abandon(),
  },
}).createMachine({
  id: 'exchange',
  context: ({ input }) => input,
  initial: 'comparing',
  on: { 'peer.lost': '.abandoned' },
  states: {
    comparing: {
      entry: 'askRoots',
      on: { 'roots.heard': 'walking' },
      after: { rootsTimeout: 'abandoned' },
    },
    walking: {
      entry: 'takeStep',
      on: {
        'step.asked': 'awaitingAnswer',
        'step.repairs': 'repairing',
        'steps.done': 'finished',
      },
    },
    awaitingAnswer: {
      on: { 'answer.heard': 'walking' },
      after: { answerTimeout: 'abandoned' },
    },
    repairing: {
      on: { 'repair.done': 'pausing', 'repair.refused': 'backingOff' },
      after: { repairTimeout: 'abandoned' },
    },
    pausing: { after: { pace: 'walking' } },
    // The next exchange may begin at once, and its batch would be refused as well.
    backingOff: { after: { backoff: 'abandoned' } },
    finished: { type: 'final', entry: 'finish' },
    abandoned: { type: 'final', entry: 'abandon' },
  },
});
