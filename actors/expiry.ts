/**
 * Sweeps this node's records for expired values. Plain values lose their bytes at once (RULES A15).
 * Typed keys are collected into batches, and deleted once the other nodes have confirmed that they
 * know of no TTL renewal (A18). Owners are asked last, since hinted handoff moves writes towards
 * them. A second instance of this actor evicts cached keys in the same way (A28).
 *
 *   resting ──rest, or room short──▶ sweeping ──batch──▶ askingOthers ──▶ askingOwners ──▶ removing
 *      ▲                              │ ▲  ▲             each until all have answered,       │
 *      └───────────through────────────┴─┘  │             or the timeout                      │
 *                                    pace  └─────────────────────────────────────────────────┘
 */
import { assign, setup } from 'xstate';
import type { NodeId } from '../src/core/base/ids.ts';

export type ExpiryEvent =
  { readonly type: 'room.short' } | { readonly type: 'node.answered'; readonly from: NodeId };

/** What is left to do after a step. */
export type ExpiryWork = 'sweep' | 'ask' | 'remove' | 'none';

export type ExpiryPorts = {
  restMs(): number;
  /** Ends a step. `pauses` is false if the actor continues at once, so that no pause is booked. */
  paceMs(pauses: boolean): number;
  sweepOn(): ExpiryWork;
  /** Asks these nodes about the batch, and returns those whose `node.answered` may follow. */
  ask(whom: 'others' | 'owners'): readonly NodeId[];
  /** Deletes some of the confirmed keys of the batch. */
  removeSome(): ExpiryWork;
};

export type ExpiryInput = { readonly ports: ExpiryPorts; readonly answerTimeoutMs: number };

type ExpiryContext = ExpiryInput & {
  readonly work: ExpiryWork;
  readonly awaited: readonly NodeId[];
};

export const expiryMachine = setup({
  types: {
    context: {} as ExpiryContext,
    input: {} as ExpiryInput,
    events: {} as ExpiryEvent,
  },
  delays: {
    rest: ({ context }) => context.ports.restMs(),
    // A removal may be waiting for the disk. Without a pause, simulated time would stand still.
    pace: ({ context: { ports, work } }) =>
      Math.max(ports.paceMs(work === 'sweep' || work === 'remove'), work === 'remove' ? 1 : 0),
    answerTimeout: ({ context }) => context.answerTimeoutMs,
  },
  guards: {
    isThrough: ({ context }) => context.work === 'none',
    hasBatch: ({ context }) => context.work === 'ask',
    hasKeysLeft: ({ context }) => context.work === 'remove',
    allAnswered: ({ context }) => context.awaited.length === 0,
  },
  actions: {
    sweepOn: assign(({ context }) => ({ work: context.ports.sweepOn() })),
    askOthers: assign(({ context }) => ({ awaited: context.ports.ask('others') })),
    askOwners: assign(({ context }) => ({ awaited: context.ports.ask('owners') })),
    removeSome: assign(({ context }) => ({ work: context.ports.removeSome() })),
    recordAnswer: assign(({ context, event }) =>
      event.type === 'node.answered'
        ? { awaited: context.awaited.filter((node) => node !== event.from) }
        : {},
    ),
  },
}).createMachine({
  id: 'expiry',
  context: ({ input }) => ({ ...input, work: 'none', awaited: [] }),
  initial: 'resting',
  states: {
    resting: { on: { 'room.short': 'sweeping' }, after: { rest: 'sweeping' } },
    sweeping: {
      entry: 'sweepOn',
      always: [
        { guard: 'isThrough', target: 'resting' },
        { guard: 'hasBatch', target: 'askingOthers' },
      ],
      after: { pace: { target: 'sweeping', reenter: true } },
    },
    askingOthers: {
      entry: 'askOthers',
      always: { guard: 'allAnswered', target: 'askingOwners' },
      on: { 'node.answered': { actions: 'recordAnswer' } },
      after: { answerTimeout: 'askingOwners' },
    },
    askingOwners: {
      entry: 'askOwners',
      always: { guard: 'allAnswered', target: 'removing' },
      on: { 'node.answered': { actions: 'recordAnswer' } },
      after: { answerTimeout: 'removing' },
    },
    removing: {
      entry: 'removeSome',
      after: {
        pace: [{ guard: 'hasKeysLeft', target: 'removing', reenter: true }, { target: 'sweeping' }],
      },
    },
  },
});
