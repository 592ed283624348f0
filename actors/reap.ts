/**
 * Reap and prune (RULES A9), in three regions. One walks slowly over this node's partitions and notes
 * what could be forgotten. Another leads rounds for the partitions of which this node is the
 * first owner: every member enters the round, and old messages get time to arrive. Then, batch by
 * batch, all members put up a fence and testify, and the owners forget what all have testified to.
 * The third drops the bytes of expired values (A15), for which it needs no other node.
 *
 *   expiry  resting ──rest──▶ sweeping ──pace──▶ sweeping … ──through──▶ resting
 *
 *   walk    resting ──rest──▶ walking ──pace──▶ walking … ──through, or enough──▶ resting
 *
 *   rounds  resting ──interval, something to do──▶ opening ──all entered──▶ settling ──delay──▶ fencing
 *            ▲                                       │                                          │ │  ▲
 *            ├──────────silence / another membership─┘                   nothing left / silence │ │  │ pace
 *            └──────────────────────────────────────────────────────────────────────────────────┘ │  │
 *                                                                      all testified: forget──▶ pausing
 */
import { assign, setup } from 'xstate';

export type ReapEvent =
  /** Every member is in the round. */
  | { readonly type: 'round.entered.by.all' }
  | { readonly type: 'round.refused' }
  | { readonly type: 'batch.fenced'; readonly batch: number }
  | { readonly type: 'batch.none' }
  /** Every member has testified to what it can. */
  | { readonly type: 'batch.testified'; readonly batch: number }
  | { readonly type: 'reap.wanted' };

export type ReapPorts = {
  /** Takes a step of the walk; false if that was the last, or enough was found for now. */
  walkOn(): boolean;
  walkRestMs(): number;
  /** Takes a step of the sweep for expired values; false if that was the last. */
  sweepOn(): boolean;
  sweepRestMs(): number;
  /** Whether this node leads anything that is old enough. */
  hasWork(): boolean;
  openRound(): void;
  /** Asks all members about the next batch; answers with `batch.fenced` or `batch.none`. */
  fenceBatch(): void;
  forgetBatch(batch: number): void;
  /** Ends the round, because a member was silent or refused. */
  giveUp(): void;
  paceMs(): number;
};

export type ReapInput = {
  readonly ports: ReapPorts;
  readonly intervalMs: number;
  readonly fenceDelayMs: number;
  readonly answerTimeoutMs: number;
};

type ReapContext = ReapInput & {
  readonly batch: number;
  readonly isThrough: boolean;
  readonly isSwept: boolean;
};

export const reapMachine = setup({
  types: {
    context: {} as ReapContext,
    input: {} as ReapInput,
    events: {} as ReapEvent,
  },
  delays: {
    walkRest: ({ context }) => context.ports.walkRestMs(),
    sweepRest: ({ context }) => context.ports.sweepRestMs(),
    interval: ({ context }) => context.intervalMs,
    fenceDelay: ({ context }) => context.fenceDelayMs,
    answerTimeout: ({ context }) => context.answerTimeoutMs,
    pace: ({ context }) => context.ports.paceMs(),
  },
  guards: {
    isThrough: ({ context }) => context.isThrough,
    isSwept: ({ context }) => context.isSwept,
    hasWork: ({ context }) => context.ports.hasWork(),
    isThisBatch: ({ context, event }) => 'batch' in event && event.batch === context.batch,
  },
  actions: {
    walkOn: assign(({ context }) => ({ isThrough: !context.ports.walkOn() })),
    sweepOn: assign(({ context }) => ({ isSwept: !context.ports.sweepOn() })),
    openRound: ({ context }) => context.ports.openRound(),
    fenceBatch: ({ context }) => context.ports.fenceBatch(),
    recordBatch: assign(({ event }) =>
      event.type === 'batch.fenced' ? { batch: event.batch } : {},
    ),
    forgetBatch: ({ context }) => context.ports.forgetBatch(context.batch),
    giveUp: ({ context }) => context.ports.giveUp(),
  },
}).createMachine({
  id: 'reap',
  type: 'parallel',
  context: ({ input }) => ({ ...input, batch: -1, isThrough: false, isSwept: false }),
  states: {
    walk: {
      initial: 'resting',
      states: {
        resting: { on: { 'reap.wanted': 'walking' }, after: { walkRest: 'walking' } },
        walking: {
          entry: 'walkOn',
          always: { guard: 'isThrough', target: 'resting' },
          after: { pace: { target: 'walking', reenter: true } },
        },
      },
    },
    expiry: {
      initial: 'resting',
      states: {
        resting: { after: { sweepRest: 'sweeping' } },
        sweeping: {
          entry: 'sweepOn',
          always: { guard: 'isSwept', target: 'resting' },
          after: { pace: { target: 'sweeping', reenter: true } },
        },
      },
    },
    rounds: {
      initial: 'resting',
      states: {
        resting: {
          on: { 'reap.wanted': { guard: 'hasWork', target: 'opening' } },
          after: {
            interval: [
              { guard: 'hasWork', target: 'opening' },
              { target: 'resting', reenter: true },
            ],
          },
        },
        opening: {
          entry: 'openRound',
          on: {
            'round.entered.by.all': 'settling',
            'round.refused': { target: 'resting', actions: 'giveUp' },
          },
          after: { answerTimeout: { target: 'resting', actions: 'giveUp' } },
        },
        settling: { after: { fenceDelay: 'fencing' } },
        fencing: {
          entry: 'fenceBatch',
          on: {
            'batch.fenced': { actions: 'recordBatch' },
            'batch.none': 'resting',
            'batch.testified': {
              guard: 'isThisBatch',
              target: 'pausing',
              actions: 'forgetBatch',
            },
          },
          after: { answerTimeout: { target: 'resting', actions: 'giveUp' } },
        },
        pausing: { after: { pace: 'fencing' } },
      },
    },
  },
});
