/**
 * Local failure detection (paper § 4.8): on every tick it checks how long each peer has owed an
 * answer, pings those in use and a few neighbours in rotation, and publishes the health of all. It
 * announces each peer that falls or recovers.
 *
 *   watching ──tick: look, publish, ping──▶ watching
 */
import { assign, setup } from 'xstate';
import type { NodeId } from '../src/core/base/ids.ts';
import {
  healthOf,
  lapsesAt,
  nearAmong,
  toPing,
  usualRoundTrips,
} from '../src/core/ring/suspicion.ts';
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
  /** How often one of the neighbours that are not in use is pinged. */
  readonly idlePingIntervalMs: number;
  readonly limits: SuspicionLimits;
};

export type FailureDetectorContext = FailureDetectorInput & {
  readonly table: HealthTable;
  /** When each peer got its present verdict, by the monotonic clock. */
  readonly judgedAtMs: ReadonlyMap<NodeId, number>;
  /** Peers that were healthy and not down since: now, and at the previous look. */
  readonly up: ReadonlySet<NodeId>;
  readonly upBefore: ReadonlySet<NodeId>;
  readonly signs: readonly PeerSigns[];
  readonly lookedAtMs: number;
  readonly ticks: number;
  /** When this node's own event loop was late, as of the last look. */
  readonly lapses: readonly Lapse[];
};

/** Most looks change no verdict, and then nothing is copied. */
const verdictTimes = (
  { table: before, judgedAtMs }: FailureDetectorContext,
  table: HealthTable,
  nowMs: number,
): ReadonlyMap<NodeId, number> => {
  let times: Map<NodeId, number> | undefined;
  for (const [node, health] of table) {
    if (before.get(node) !== health) (times ??= new Map(judgedAtMs)).set(node, nowMs);
  }
  return times ?? judgedAtMs;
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
      const usualMs = usualRoundTrips(signs);
      const table = new Map<NodeId, Health>(
        signs.map((each) => [each.node, healthOf(each, lapses, limits, usualMs.get(each.site))]),
      );
      const isUp = (node: NodeId): boolean =>
        table.get(node) === 'healthy' || (table.get(node) === 'suspect' && up.has(node));
      const upNow = new Set([...table.keys()].filter(isUp));
      const judgedAtMs = verdictTimes(context, table, nowMs);
      return { signs, lookedAtMs: nowMs, lapses, table, judgedAtMs, up: upNow, upBefore: up };
    }),
    countTick: assign({ ticks: ({ context }) => context.ticks + 1 }),
    pingSome: ({ context: { ports, signs, table, ticks, tickMs, idlePingIntervalMs } }) => {
      const budget = ticks % Math.ceil(idlePingIntervalMs / tickMs) === 0 ? 1 : 0;
      for (const node of toPing(signs, table, tickMs, budget)) ports.ping(node);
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
    judgedAtMs: new Map(),
    up: new Set(),
    upBefore: new Set(),
    signs: [],
    lookedAtMs: input.ports.monotonicMs(),
    lapses: [],
    ticks: 0,
  }),
  initial: 'watching',
  states: {
    watching: {
      entry: ['look', 'publish', 'pingSome'],
      on: { 'links.changed': { actions: ['look', 'publish'] } },
      after: { tick: { target: 'watching', reenter: true, actions: 'countTick' } },
    },
  },
});
