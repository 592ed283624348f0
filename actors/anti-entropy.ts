/**
 * Anti-entropy (paper § 4.7), in three regions. `tracking` knows for each co-owner whether this node
 * is behind it (RULES C11). `catchUp` compares with those co-owners until it is not. `routine`
 * compares with one co-owner after the other, so that replicas become equal whatever was lost.
 *
 *   routine   resting ──interval / exchange wanted──▶ choosing ──a co-owner──▶ exchanging ──▶ resting
 *                ▲                                      │
 *                └────────────nobody to ask─────────────┘
 *
 *   catchUp   idle ──news──▶ choosing ──a co-owner is due──▶ exchanging ──▶ choosing
 *               ▲             │ │ ▲
 *               └─not behind──┘ └─┴─ waiting: for hints, for streams, or for the next try
 */
import { assign, setup } from 'xstate';
import type { NodeId, PartitionId } from '../src/core/base/ids.ts';
import {
  isStreaming,
  longestWaiting,
  withApart,
  withSettled,
  withShared,
  withStream,
  withTry,
} from '../src/core/merkle/standing.ts';
import type { Settlement, SharedPartitions, Standings } from '../src/core/merkle/standing.ts';
import { exchangeMachine } from './exchange.ts';
import type { ExchangeOutcome, ExchangePorts } from './exchange.ts';

export type AntiEntropyEvent =
  /** Do not wait: a peer is back, an operator asks, or a partition has to be refilled. */
  | { readonly type: 'exchange.wanted' }
  | { readonly type: 'peer.chosen'; readonly peer: NodeId }
  | { readonly type: 'peer.none' }
  | { readonly type: 'ring.changed' }
  /** These co-owners may hold writes that this node will not be sent. */
  | { readonly type: 'peers.apart'; readonly peers: readonly NodeId[] }
  | ({ readonly type: 'partitions.settled' } & Settlement)
  | {
      readonly type: 'stream.begun' | 'stream.ended';
      readonly peer: NodeId;
      readonly partition: PartitionId;
    }
  /** A comparison that was impossible may be possible now. */
  | { readonly type: 'catch-up.wanted' };

export type RoutinePorts = {
  /** Picks the co-owner for the next routine exchange; answers with `peer.chosen` or `peer.none`. */
  choosePeer(): void;
  /** How long to rest now, ms: less while work is known to be unfinished. */
  restMs(): number;
};

export type TrackingPorts = {
  monotonicMs(): number;
  sharedPartitions(): SharedPartitions;
  /** The co-owners with which an exchange could settle an open partition now. */
  comparable(standings: Standings): readonly NodeId[];
  /** Whether hints for this node are still arriving. */
  awaitsHints(): boolean;
  publish(standings: Standings): void;
};

export type AntiEntropyInput = {
  /** By region. */
  readonly ports: {
    readonly tracking: TrackingPorts;
    readonly routine: RoutinePorts & ExchangePorts;
    readonly catchUp: ExchangePorts;
  };
};

export type AntiEntropyContext = AntiEntropyInput & {
  readonly standings: Standings;
  /** The peers of the exchanges under way. */
  readonly routinePeer: NodeId | undefined;
  readonly catchUpPeer: NodeId | undefined;
  readonly lastExchanges: ReadonlyMap<NodeId, ExchangeOutcome & { readonly endedAtMs: number }>;
};

/** Hints begin to arrive within this time after a return. A failed try is repeated after it, too. */
const CATCH_UP_DELAY_MS = 1000;

const RECORD_OUTCOME = {
  type: 'recordOutcome',
  params: ({ event }: { readonly event: { readonly output: ExchangeOutcome } }) => event.output,
} as const;

export const antiEntropyMachine = setup({
  types: {
    context: {} as AntiEntropyContext,
    input: {} as AntiEntropyInput,
    events: {} as AntiEntropyEvent,
  },
  actors: { exchange: exchangeMachine },
  delays: {
    rest: ({ context }) => context.ports.routine.restMs(),
    lookAgain: CATCH_UP_DELAY_MS / 4,
  },
  guards: {
    peerIsDue: ({ context }) => context.catchUpPeer !== undefined,
    behind: ({ context }) => context.ports.tracking.comparable(context.standings).length > 0,
  },
  actions: {
    choosePeer: ({ context }) => context.ports.routine.choosePeer(),
    recordRoutinePeer: assign(({ event }) => ({
      routinePeer: event.type === 'peer.chosen' ? event.peer : undefined,
    })),
    recordDuePeer: assign(({ context }) => {
      const { standings } = context;
      const ports = context.ports.tracking;
      // Hints and streams bring what the next comparison would find.
      if (ports.awaitsHints() || isStreaming(standings)) return { catchUpPeer: undefined };
      const beforeMs = ports.monotonicMs() - CATCH_UP_DELAY_MS;
      return { catchUpPeer: longestWaiting(standings, ports.comparable(standings), beforeMs) };
    }),
    recordTry: assign(({ context: { ports, catchUpPeer, standings } }) => ({
      standings: withTry(standings, catchUpPeer!, ports.tracking.monotonicMs()),
    })),
    recordOutcome: assign(({ context: { ports, lastExchanges } }, outcome: ExchangeOutcome) => {
      const ended = { ...outcome, endedAtMs: ports.tracking.monotonicMs() };
      return { lastExchanges: new Map(lastExchanges).set(outcome.peer, ended) };
    }),
    recordNews: assign(({ context, event }) => ({ standings: standingsAfter(context, event) })),
    publish: ({ context }) => context.ports.tracking.publish(context.standings),
  },
}).createMachine({
  id: 'anti-entropy',
  context: ({ input }) => {
    const ports = input.ports.tracking;
    const standings = withShared(new Map(), ports.sharedPartitions(), ports.monotonicMs());
    const peers = { routinePeer: undefined, catchUpPeer: undefined };
    return { ...input, ...peers, standings, lastExchanges: new Map() };
  },
  type: 'parallel',
  states: {
    tracking: {
      entry: 'publish',
      on: {
        'ring.changed': { actions: ['recordNews', 'publish'] },
        'peers.apart': { actions: ['recordNews', 'publish'] },
        'partitions.settled': { actions: ['recordNews', 'publish'] },
        'stream.begun': { actions: ['recordNews', 'publish'] },
        'stream.ended': { actions: ['recordNews', 'publish'] },
      },
    },
    routine: {
      initial: 'resting',
      states: {
        resting: {
          on: { 'exchange.wanted': 'choosing' },
          after: { rest: 'choosing' },
        },
        choosing: {
          entry: 'choosePeer',
          on: {
            'peer.chosen': { target: 'exchanging', actions: 'recordRoutinePeer' },
            'peer.none': 'resting',
          },
        },
        exchanging: {
          invoke: {
            src: 'exchange',
            systemId: 'exchange',
            input: ({ context }) => ({
              ports: context.ports.routine,
              peer: context.routinePeer!,
              purpose: 'routine',
            }),
            onDone: { target: 'resting', actions: ['recordRoutinePeer', RECORD_OUTCOME] },
          },
        },
      },
    },
    catchUp: {
      initial: 'idle',
      states: {
        idle: {
          on: {
            'ring.changed': 'choosing',
            'peers.apart': 'choosing',
            'catch-up.wanted': 'choosing',
          },
        },
        choosing: {
          entry: 'recordDuePeer',
          always: [
            { guard: 'peerIsDue', target: 'exchanging' },
            { guard: 'behind', target: 'waiting' },
            { target: 'idle' },
          ],
        },
        waiting: { after: { lookAgain: 'choosing' } },
        exchanging: {
          invoke: {
            src: 'exchange',
            systemId: 'catchUp',
            input: ({ context }) => ({
              ports: context.ports.catchUp,
              peer: context.catchUpPeer!,
              purpose: 'catch-up',
            }),
            onDone: { target: 'choosing', actions: ['recordTry', RECORD_OUTCOME] },
          },
        },
      },
    },
  },
});

const standingsAfter = (
  { ports: { tracking: ports }, standings }: AntiEntropyContext,
  event: AntiEntropyEvent,
): Standings => {
  switch (event.type) {
    case 'ring.changed':
      return withShared(standings, ports.sharedPartitions(), ports.monotonicMs());
    case 'peers.apart':
      return withApart(standings, event.peers, ports.monotonicMs());
    case 'partitions.settled':
      return withSettled(standings, event);
    case 'stream.begun':
      return withStream(standings, event.peer, event.partition, 'begun');
    case 'stream.ended':
      return withStream(standings, event.peer, event.partition, 'ended');
    default:
      return standings;
  }
};
