/**
 * The supervisor of a node: one region for the node's life, and one for each long-lived actor. A
 * crashed actor restarts from its input and storage after a growing pause; too many crashes end the
 * node. Every crash is reported.
 *
 *   life            joining ──ring known──▶ serving ──drain──▶ draining ──drained / timeout──▶ stopped
 *   each actor      running ──crash──▶ backingOff ──backoff──▶ running,  or too many ──▶ life: failed
 *                   running for a minute: its crashes are forgotten
 */
import { assign, setup } from 'xstate';
import { LONG_LIVED } from './long-lived.ts';
import type { ActorInputs, LongLivedActor } from './long-lived.ts';

export type NodeEvent =
  /** The history lists this node: it may serve. */
  | { readonly type: 'ring.known' }
  | { readonly type: 'node.drain' }
  | { readonly type: 'node.drained' };

export type NodePorts = {
  /** Takes requests from now on. */
  serve(): void;
  /** Refuses new requests; answers with `node.drained` once those in flight are done. */
  drain(): void;
  stopped(): void;
  /** An actor crashed too often, last with `error`: the node ends. */
  failed(actor: LongLivedActor, error: unknown): void;
  crashed(actor: LongLivedActor, error: unknown): void;
};

export type NodeInput = ActorInputs & {
  readonly ports: NodePorts;
  readonly restartBackoffMs: number;
  readonly restartsMax: number;
  readonly drainTimeoutMs: number;
};

type NodeContext = NodeInput & { readonly crashes: Readonly<Record<LongLivedActor, number>> };

const BACKOFF_MS_MAX = 5000;
/** Once an actor has run this long, its crashes are forgotten. */
const CRASH_MEMORY_MS = 60_000;

/** An object with one entry for each long-lived actor. */
const perActor = <T>(valueOf: (actor: LongLivedActor) => T): Record<LongLivedActor, T> =>
  Object.fromEntries(
    Object.keys(LONG_LIVED).map((actor) => [actor, valueOf(actor as LongLivedActor)]),
  ) as Record<LongLivedActor, T>;

/** A delay takes no parameter, so each actor has its own, named `handoffBackoff` and so on. */
const backoffDelays = Object.fromEntries(
  Object.keys(LONG_LIVED).map((actor) => [
    `${actor}Backoff`,
    ({ context }: { readonly context: NodeContext }) => backoffMs(context, actor as LongLivedActor),
  ]),
);

const parts = setup({
  types: {
    context: {} as NodeContext,
    input: {} as NodeInput,
    events: {} as NodeEvent,
  },
  actors: LONG_LIVED,
  delays: {
    ...backoffDelays,
    drainTimeout: ({ context }) => context.drainTimeoutMs,
    crashMemory: CRASH_MEMORY_MS,
  },
  guards: {
    tooManyCrashes: ({ context }, actor: LongLivedActor) =>
      context.crashes[actor] >= context.restartsMax,
  },
  actions: {
    serve: ({ context }) => context.ports.serve(),
    drain: ({ context }) => context.ports.drain(),
    tellStopped: ({ context }) => context.ports.stopped(),
    tellFailed: ({ context, event }, actor: LongLivedActor) =>
      context.ports.failed(actor, errorOf(event)),
    recordCrash: assign(({ context }, actor: LongLivedActor) => ({
      crashes: { ...context.crashes, [actor]: context.crashes[actor] + 1 },
    })),
    forgetCrashes: assign(({ context }, actor: LongLivedActor) => ({
      crashes: { ...context.crashes, [actor]: 0 },
    })),
    tellCrash: ({ context, event }, actor: LongLivedActor) =>
      context.ports.crashed(actor, errorOf(event)),
  },
});

/** XState's event of a crash carries it. */
const errorOf = (event: object): unknown => (event as { readonly error?: unknown }).error;

const crash = (actor: LongLivedActor) =>
  ({
    target: 'backingOff',
    actions: [
      { type: 'recordCrash', params: actor },
      { type: 'tellCrash', params: actor },
    ],
  }) as const;

/** The region of one long-lived actor: running, or backing off after a crash. */
const supervised = (actor: LongLivedActor) =>
  parts.createStateConfig({
    initial: 'running',
    states: {
      running: {
        invoke: {
          src: actor,
          systemId: actor,
          // Each input goes by the name of its actor, which the types cannot follow.
          input: ({ context }) => context[actor] as never,
          onError: crash(actor),
        },
        after: { crashMemory: { actions: { type: 'forgetCrashes', params: actor } } },
      },
      backingOff: {
        always: {
          guard: { type: 'tooManyCrashes', params: actor },
          target: 'failed',
          actions: { type: 'tellFailed', params: actor },
        },
        after: { [`${actor}Backoff`]: 'running' },
      },
      failed: {},
    },
  });

export const nodeMachine = parts.createMachine({
  id: 'node',
  type: 'parallel',
  context: ({ input }) => ({ ...input, crashes: perActor(() => 0) }),
  states: {
    life: {
      initial: 'joining',
      states: {
        joining: { on: { 'ring.known': 'serving', 'node.drain': 'draining' } },
        serving: { entry: 'serve', on: { 'node.drain': 'draining' } },
        draining: {
          entry: 'drain',
          on: { 'node.drained': 'stopped' },
          after: { drainTimeout: 'stopped' },
        },
        stopped: { entry: 'tellStopped' },
      },
    },
    ...perActor(supervised),
  },
});

const backoffMs = (context: NodeContext, actor: LongLivedActor): number =>
  Math.min(BACKOFF_MS_MAX, context.restartBackoffMs * 2 ** context.crashes[actor]);
