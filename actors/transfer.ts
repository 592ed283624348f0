/**
 * The giving side of a move (RULES C6). It offers the records that this node should no longer hold,
 * including copies it kept in place of an owner, to all current owners, batch by batch. It deletes
 * exactly those that every owner, under the same register, has confirmed as durable. (The
 * taking side is anti-entropy: a newcomer refills itself.)
 *
 *   resting ──round──▶ choosing ──a batch──▶ offering ──confirmed by all: delete──▶ pausing
 *      ▲                  │  ▲                   │                                     │
 *      │                  │  └───────────────────┼───────────────pace──────────────────┘
 *      └──nothing to give─┴──silence / refused───┘
 */
import { assign, setup } from 'xstate';

export type TransferEvent =
  | { readonly type: 'batch.offered'; readonly batch: number }
  | { readonly type: 'batch.none' }
  /** All its records are durable on every owner. */
  | { readonly type: 'batch.confirmed'; readonly batch: number }
  /** An owner has another register. */
  | { readonly type: 'batch.refused'; readonly batch: number }
  /** A register changed, or a node was told to leave: do not wait for the next round. */
  | { readonly type: 'transfer.wanted' };

export type TransferPorts = {
  /** Offers the next batch to all owners; answers with `batch.offered` or `batch.none`. */
  offerBatch(): void;
  /** Deletes what was confirmed and has not changed since. */
  deleteBatch(batch: number): void;
  giveUpBatch(batch: number): void;
  paceMs(): number;
};

export type TransferInput = {
  readonly ports: TransferPorts;
  readonly roundMs: number;
  readonly confirmTimeoutMs: number;
};

type TransferContext = TransferInput & { readonly batch: number };

export const transferMachine = setup({
  types: {
    context: {} as TransferContext,
    input: {} as TransferInput,
    events: {} as TransferEvent,
  },
  delays: {
    round: ({ context }) => context.roundMs,
    confirmTimeout: ({ context }) => context.confirmTimeoutMs,
    pace: ({ context }) => context.ports.paceMs(),
  },
  guards: {
    isThisBatch: ({ context, event }) => 'batch' in event && event.batch === context.batch,
  },
  actions: {
    offerBatch: ({ context }) => context.ports.offerBatch(),
    recordBatch: assign(({ event }) =>
      event.type === 'batch.offered' ? { batch: event.batch } : {},
    ),
    deleteBatch: ({ context }) => context.ports.deleteBatch(context.batch),
    giveUpBatch: ({ context }) => context.ports.giveUpBatch(context.batch),
  },
}).createMachine({
  id: 'transfer',
  context: ({ input }) => ({ ...input, batch: -1 }),
  initial: 'resting',
  states: {
    resting: {
      on: { 'transfer.wanted': 'choosing' },
      after: { round: 'choosing' },
    },
    choosing: {
      entry: 'offerBatch',
      on: {
        'batch.offered': { target: 'offering', actions: 'recordBatch' },
        'batch.none': 'resting',
      },
    },
    offering: {
      on: {
        'batch.confirmed': { guard: 'isThisBatch', target: 'pausing', actions: 'deleteBatch' },
        'batch.refused': { guard: 'isThisBatch', target: 'resting', actions: 'giveUpBatch' },
      },
      after: { confirmTimeout: { target: 'resting', actions: 'giveUpBatch' } },
    },
    pausing: { after: { pace: 'choosing' } },
  },
});
