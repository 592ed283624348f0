/**
 * One anti-entropy exchange with one co-owner (paper § 4.7): it compares roots, descends into what
 * differs, and repairs it. This side drives, the other only answers. Silence ends the exchange, but
 * finished repairs stay. One that catches up (RULES C11) leaves a partition with many differences to
 * a stream.
 *
 *    ┌─┐ more roots were equal        ┌──many differences: stream──┐
 *    ▼ │                              ▼                            │
 *   comparing ──roots heard──▶ walking ──question asked──▶ awaitingAnswer ──▶ walking
 *       │                       │  ▲ └──repair begun──▶ repairing ──▶ pausing ──pace──┐
 *       │                       │  └────────────────────────│─────────────────────────┘
 *       │                       └──nothing left──▶ finished └──refused──▶ backingOff
 *       └──────────silence or a lost link, here or anywhere──▶ abandoned ◀────┘
 */
import { assign, setup } from 'xstate';
import type { NodeId, PartitionId } from '../src/core/base/ids.ts';
import { areMany, withFound } from '../src/core/merkle/exchange.ts';
import type { Found } from '../src/core/merkle/exchange.ts';

export type ExchangeProgress = {
  /** Partitions that the walk has yet to finish. */
  readonly left: number;
  /** Records that this exchange has taken from the peer, and given to it. */
  readonly pulled: number;
  readonly pushed: number;
};

export type ExchangeEvent =
  /** The peer's roots have arrived, and the walk is laid out. It counts the partitions of interest. */
  | { readonly type: 'roots.heard'; readonly equal: number; readonly differing: number }
  /** The next step was a question to the peer, a repair, or there was none left. */
  | {
      readonly type: 'step.asked' | 'step.repairs' | 'steps.done';
      readonly progress: ExchangeProgress;
    }
  | { readonly type: 'answer.heard' | 'span.heard'; readonly found: Found }
  /** A batch is durable on both sides. */
  | { readonly type: 'repair.done' }
  /** This node cannot take the batch that it fetched. */
  | { readonly type: 'repair.refused' }
  /** The link is gone, and what was asked there will not be answered. */
  | { readonly type: 'peer.lost'; readonly peer: NodeId };

export type ExchangePorts = {
  begin(peer: NodeId): void;
  /** Asks the peer for its roots; answers with `roots.heard`. */
  askRoots(): void;
  /** Does the next step; answers with `step.asked`, `step.repairs` or `steps.done`. */
  takeStep(): void;
  mayStream(): boolean;
  /** Takes a partition out of the walk, and has a stream bring it. */
  stream(partition: PartitionId): void;
  /** The peer fell silent, its link broke or its batch was refused: ignore what it may still say. */
  abandon(): void;
  finish(): void;
  /** How long the peer may take for its roots, ms. */
  rootsTimeoutMs(): number;
  /** How long the peer may take for another answer, ms. */
  answerTimeoutMs(): number;
  /** How long the peer may be silent while records are fetched and made durable on both sides, ms. */
  repairTimeoutMs(): number;
  /** How long to rest after a batch, ms: what admission grants (paper § 6.5). */
  paceMs(): number;
  /** How long to wait after a refused batch, ms. */
  backoffMs(): number;
};

export type ExchangeInput = {
  readonly ports: ExchangePorts;
  readonly peer: NodeId;
  readonly purpose: 'routine' | 'catch-up';
};

export type ExchangeContext = ExchangeInput & {
  /** Partitions whose roots differed. */
  readonly differing: number;
  readonly progress: ExchangeProgress;
  /** What differs in the partition that is being walked. */
  readonly found: Found | undefined;
  /** The partitions that were left to streams. */
  readonly streamed: readonly PartitionId[];
};

/** What an exchange has done: `differing` and `streamed` count partitions, the others records. */
export type ExchangeOutcome = Pick<ExchangeInput, 'peer' | 'purpose'> &
  Pick<ExchangeProgress, 'pulled' | 'pushed'> & {
    readonly differing: number;
    readonly streamed: number;
    readonly isAbandoned: boolean;
  };

export const outcomeOf = (context: ExchangeContext, isAbandoned = false): ExchangeOutcome => {
  const { peer, purpose, differing, streamed, progress } = context;
  const { pulled, pushed } = progress;
  return { peer, purpose, differing, streamed: streamed.length, pulled, pushed, isAbandoned };
};

const TO_STREAM = {
  guard: 'manyDifferences',
  target: 'walking',
  actions: ['stream', 'recordStream'],
} as const;

export const exchangeMachine = setup({
  types: {
    context: {} as ExchangeContext,
    input: {} as ExchangeInput,
    events: {} as ExchangeEvent,
    output: {} as ExchangeOutcome,
  },
  delays: {
    rootsTimeout: ({ context }) => context.ports.rootsTimeoutMs(),
    answerTimeout: ({ context }) => context.ports.answerTimeoutMs(),
    repairTimeout: ({ context }) => context.ports.repairTimeoutMs(),
    pace: ({ context }) => context.ports.paceMs(),
    backoff: ({ context }) => context.ports.backoffMs(),
  },
  guards: {
    peerIsOurs: ({ context, event }) => event.type === 'peer.lost' && event.peer === context.peer,
    /** Under load most roots differ by writes in flight, and asking again is cheaper than a walk. */
    moreMayBeEqual: ({ context, event }) =>
      context.purpose === 'catch-up' &&
      event.type === 'roots.heard' &&
      event.equal > 0 &&
      event.differing > 0,
    manyDifferences: ({ context, event }) =>
      'found' in event &&
      areMany(withFound(context.found, event.found)) &&
      context.ports.mayStream(),
  },
  actions: {
    begin: ({ context }) => context.ports.begin(context.peer),
    askRoots: ({ context }) => context.ports.askRoots(),
    takeStep: ({ context }) => context.ports.takeStep(),
    stream: ({ context, event }) => {
      if ('found' in event) context.ports.stream(event.found.partition);
    },
    finish: ({ context }) => context.ports.finish(),
    abandon: ({ context }) => context.ports.abandon(),
    recordRoots: assign(({ event }) =>
      event.type === 'roots.heard' ? { differing: event.differing } : {},
    ),
    recordProgress: assign(({ event }) =>
      'progress' in event ? { progress: event.progress } : {},
    ),
    recordFound: assign(({ context, event }) =>
      'found' in event ? { found: withFound(context.found, event.found) } : {},
    ),
    recordStream: assign(({ context, event }) =>
      'found' in event ? { streamed: [...context.streamed, event.found.partition] } : {},
    ),
  },
}).createMachine({
  id: 'exchange',
  context: ({ input }) => ({
    ...input,
    differing: 0,
    progress: { left: 0, pulled: 0, pushed: 0 },
    found: undefined,
    streamed: [],
  }),
  output: ({ context, event }) => outcomeOf(context, event.output === 'abandoned'),
  entry: 'begin',
  initial: 'comparing',
  on: { 'peer.lost': { guard: 'peerIsOurs', target: '.abandoned' } },
  states: {
    comparing: {
      entry: 'askRoots',
      on: {
        'roots.heard': [
          { guard: 'moreMayBeEqual', target: 'comparing', reenter: true },
          { target: 'walking', actions: 'recordRoots' },
        ],
      },
      after: { rootsTimeout: 'abandoned' },
    },
    walking: {
      entry: 'takeStep',
      on: {
        'step.asked': { target: 'awaitingAnswer', actions: 'recordProgress' },
        'step.repairs': { target: 'repairing', actions: 'recordProgress' },
        'steps.done': { target: 'finished', actions: 'recordProgress' },
      },
    },
    awaitingAnswer: {
      on: { 'answer.heard': [TO_STREAM, { target: 'walking', actions: 'recordFound' }] },
      after: { answerTimeout: 'abandoned' },
    },
    repairing: {
      on: {
        'span.heard': [TO_STREAM, { target: 'pausing', actions: 'recordFound' }],
        'repair.done': 'pausing',
        'repair.refused': 'backingOff',
      },
      after: { repairTimeout: 'abandoned' },
    },
    pausing: { after: { pace: 'walking' } },
    // The next exchange may begin at once, and its batch would be refused as well.
    backingOff: { after: { backoff: 'abandoned' } },
    finished: { type: 'final', entry: 'finish' },
    abandoned: { type: 'final', entry: 'abandon', output: 'abandoned' },
  },
});
