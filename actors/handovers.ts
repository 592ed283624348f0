/**
 * Waits for the nodes that ordered a partition before this one (RULES D9). Each *ask* claims some
 * partitions from one node, and their writes are held until the ask ends.
 *
 *   idle ──claimed──▶ asking ──no ask is left──▶ idle
 *                      │  ▲
 *                      └──┘ another claim, or an ask ends: confirmed, timed out or abandoned
 */
import { assign, setup } from 'xstate';
import type { NodeId } from '../src/core/base/ids.ts';
import type { Claim } from '../src/wire/handover-messages.ts';

export type Ask = {
  readonly request: number;
  readonly node: NodeId;
  readonly claims: readonly Claim[];
};

export type Outcome = 'confirmed' | 'timed_out' | 'abandoned';

export type HandoversEvent =
  | ({ readonly type: 'partitions.claimed' } & Ask)
  | { readonly type: 'ask.confirmed'; readonly request: number; readonly node: NodeId }
  /** An ask is abandoned if its node is down or overdue. */
  | { readonly type: 'ask.abandoned' | 'ask.due'; readonly request: number };

export type HandoversPorts = {
  /** Holds the writes of the partitions. `ask.due` follows after `patienceMs`, whatever the node says. */
  ask(ask: Ask): void;
  end(request: number, outcome: Outcome): void;
  /** Abandons the asks that a crash of this actor has left. */
  abandonAll(): void;
};

export type HandoversInput = { readonly ports: HandoversPorts };

type HandoversContext = HandoversInput & { readonly asks: readonly Omit<Ask, 'claims'>[] };

const ending = (outcome: Outcome) =>
  ({ guard: 'isOpen', actions: ['forget', { type: 'end', params: outcome }] }) as const;

export const handoversMachine = setup({
  types: {
    context: {} as HandoversContext,
    input: {} as HandoversInput,
    events: {} as HandoversEvent,
  },
  guards: {
    isOpen: ({ context, event }) =>
      context.asks.some(
        ({ request, node }) =>
          request === event.request && (!('node' in event) || event.node === node),
      ),
    noAskLeft: ({ context }) => context.asks.length === 0,
  },
  actions: {
    abandonAll: ({ context }) => context.ports.abandonAll(),
    record: assign(({ context, event }) => {
      const { request, node } = event as Ask;
      return { asks: [...context.asks, { request, node }] };
    }),
    ask: ({ context, event }) => context.ports.ask(event as Ask),
    forget: assign(({ context, event }) => ({
      asks: context.asks.filter(({ request }) => request !== event.request),
    })),
    end: ({ context, event }, outcome: Outcome) => context.ports.end(event.request, outcome),
  },
}).createMachine({
  id: 'handovers',
  context: ({ input }) => ({ ...input, asks: [] }),
  entry: 'abandonAll',
  initial: 'idle',
  states: {
    idle: {
      on: { 'partitions.claimed': { target: 'asking', actions: ['record', 'ask'] } },
    },
    asking: {
      always: { guard: 'noAskLeft', target: 'idle' },
      on: {
        'partitions.claimed': { actions: ['record', 'ask'] },
        'ask.confirmed': ending('confirmed'),
        'ask.due': ending('timed_out'),
        'ask.abandoned': ending('abandoned'),
      },
    },
  },
});
