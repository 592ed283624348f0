/**
 * Local failure detection (paper § 4.8): on every tick it checks when each peer was last heard,
 * pings those that were silent or have not been measured for a while, and publishes the health of
 * all. It announces each peer that falls or recovers.
 *
 *   watching ──tick: look, ping, publish──▶ watching
 */
import { assign, setup } from 'xstate';
import type { NodeId } from '../src/core/base/ids.ts';
import { healthOf, lapsesAt, nearAmong, usualRoundTripMs } from '../src/core/ring/suspicion.ts';
import type {
  Health,
  HealthTable,
  Lapse,
  PeerSigns,
  SuspicionLimits,
} from '../src/core/ring/suspicion.ts';

export type FailureDetectorEvent =
  /** A link opened or closed: look now. */
  { readonly type: 'links.changed' };

export type FailureDetectorPorts = {
  signs(): readonly PeerSigns[];
  monotonicMs(): number;
  ping(node: NodeId): void;
  /** `near`: peers that answer pings at once. */
  publish(table: HealthTable, near: ReadonlySet<NodeId>): void;
  /** `node` is healthy, for the first time or after it was down. */
  recovered(node: NodeId): void;
  /** `node` was healthy and is down. */
  fell(node: NodeId): void;
};

export type FailureDetectorInput = {
  readonly ports: FailureDetectorPorts;
  readonly tickMs: number;
  readonly limits: SuspicionLimits;
};

/** The round trip to a peer is measured this often even if it is never silent, ms. */
const MEASURE_MS = 1000;

type FailureDetectorContext = FailureDetectorInput & {
  readonly table: HealthTable;
  /** Peers that were healthy and not down since: now, and at the previous look. */
  readonly up: ReadonlySet<NodeId>;
  readonly upBefore: ReadonlySet<NodeId>;
  readonly signs: readonly PeerSigns[];
  readonly lookedAtMs: number;
  /** When this node's own event loop was late, as of the last look. */
  readonly lapses: readonly Lapse[];
};

export const failureDetectorMachine = setup({
  types: {
    context: {} as FailureDetectorContext,
    input: {} as FailureDetectorInput,
    events: {} as FailureDetectorEvent,
  },
  delays: {
    tick: ({ context }) => context.tickMs,
  },
  actions: {
    look: assign(({ context }) => {
      const { ports, tickMs, limits, lookedAtMs, up } = context;
      const nowMs = ports.monotonicMs();
      const lapses = lapsesAt(context.lapses, nowMs - lookedAtMs, tickMs, limits);
      const signs = ports.signs();
      const usualMs = usualRoundTripMs(signs);
      const table = new Map<NodeId, Health>(
        signs.map((each) => [each.node, healthOf(each, lapses, limits, usualMs)]),
      );
      const isUp = (node: NodeId): boolean =>
        table.get(node) === 'healthy' || (table.get(node) === 'suspect' && up.has(node));
      const upNow = new Set([...table.keys()].filter(isUp));
      return { signs, lookedAtMs: nowMs, lapses, table, up: upNow, upBefore: up };
    }),
    pingSome: ({ context }) => {
      for (const { node, linked, silentMs, pingedMs } of context.signs) {
        const isDue = silentMs >= context.tickMs || pingedMs >= MEASURE_MS;
        if (linked && isDue) context.ports.ping(node);
      }
    },
    publish: ({ context }) => {
      const { ports, table, up, upBefore, signs, limits } = context;
      ports.publish(table, nearAmong(signs, limits));
      for (const node of table.keys()) {
        if (up.has(node) && !upBefore.has(node)) ports.recovered(node);
        if (!up.has(node) && upBefore.has(node)) ports.fell(node);
      }
    },
  },
}).createMachine({
  id: 'failure-detector',
  context: ({ input }) => ({
    ...input,
    table: new Map(),
    up: new Set(),
    upBefore: new Set(),
    signs: [],
    lookedAtMs: input.ports.monotonicMs(),
    lapses: [],
  }),
  initial: 'watching',
  states: {
    watching: {
      entry: ['look', 'pingSome', 'publish'],
      on: { 'links.changed': { target: 'watching', reenter: true } },
      after: { tick: { target: 'watching', reenter: true } },
    },
  },
});
