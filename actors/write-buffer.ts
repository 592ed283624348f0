/**
 * Decides when the memory buffer is committed (paper § 6.1). It never sees the buffered records,
 * only that there are some.
 *
 *   empty ──filled──▶ gathering ──interval / full──▶ committing ──failed──▶ failed: the process ends
 *                         │ sync wanted               ▲      ▲
 *                         ▼                           │      │ window
 *                     endingTurn ──turn ended─────────┘      │
 *                         └──turn ended, worth grouping──▶ grouping
 *
 *   committing ──done──▶ empty        if nothing came in meanwhile
 *                        gathering    if nobody waits for what came in
 *                        endingTurn   if somebody does
 *                        resting      if it is worth grouping; committing follows after the rest
 *
 * A durable write shares its commit with those of the same turn of the event loop, or with those
 * that arrive during the previous commit. It waits for a timer only if the operator has set a
 * window, and another write already waits with it.
 *
 * During a commit the actor needs no events, since it looks at the buffer afterwards.
 */
import { setup } from 'xstate';

export type WriteBufferEvent =
  /** The buffer was empty and now holds something. */
  | { readonly type: 'buffer.filled' }
  /** The buffer has reached its limit. */
  | { readonly type: 'buffer.full' }
  /** Somebody waits for what is buffered to be durable. */
  | { readonly type: 'sync.wanted' }
  /** All that arrived in this turn of the event loop is buffered. */
  | { readonly type: 'turn.ended' }
  | { readonly type: 'commit.done' }
  /** The node stops, whether or not this actor is running. */
  | { readonly type: 'commit.failed' };

/** The events that the record store sends. */
export type BufferEvent = Exclude<WriteBufferEvent['type'], 'turn.ended' | `commit.${string}`>;

/** What the next commit would write: `hurry` if somebody waits for it, `full` if it is too much. */
export type Waiting = 'nothing' | 'writes' | 'hurry' | 'full';

/** Changes, and the bytes of their records. */
export type BufferSize = { readonly changes: number; readonly bytes: number };

export type BufferReport = {
  /** All that is not durable yet, also what is being committed. */
  readonly buffered: BufferSize;
  /** How long the commit under way has taken so far, if there is one. */
  readonly committingMs: number | undefined;
  readonly lastCommit:
    (BufferSize & { readonly tookMs: number; readonly endedAtMs: number }) | undefined;
};

export type WriteBufferPorts = {
  waiting(): Waiting;
  /** Whether there is a window for group commits, and several writes wait for the next commit. */
  isWorthGrouping(): boolean;
  /** Answers with `turn.ended`. */
  awaitEndOfTurn(): void;
  /** Begins one commit of all that is buffered; answers with `commit.done` or `commit.failed`. */
  commit(): void;
  /** Tells those whose writes are now durable. */
  committed(): void;
  /**
   * How long an unhurried write stays in memory this time, ms. It varies, since replicas take the
   * same writes: if they flushed in step, a quorum would wait for all of their disks at once.
   */
  flushAfterMs(): number;
  /** How long to rest after the last commit if the next one is worth grouping, ms. */
  restMs(): number;
  /** Only the inspector asks for this. */
  report(): BufferReport;
};

export type WriteBufferInput = {
  readonly ports: WriteBufferPorts;
  /** The window: how long a group of durable writes waits for more to share its commit, ms. */
  readonly groupCommitMs: number;
};

export const writeBufferMachine = setup({
  types: {
    context: {} as WriteBufferInput,
    input: {} as WriteBufferInput,
    events: {} as WriteBufferEvent,
  },
  delays: {
    flushInterval: ({ context }) => context.ports.flushAfterMs(),
    groupCommit: ({ context }) => context.groupCommitMs,
    rest: ({ context }) => context.ports.restMs(),
  },
  guards: {
    somethingWaits: ({ context }) => context.ports.waiting() !== 'nothing',
    someoneHurries: ({ context }) => context.ports.waiting() === 'hurry',
    worthGrouping: ({ context }) => context.ports.isWorthGrouping(),
    tooMuchWaits: ({ context }) => context.ports.waiting() === 'full',
  },
  actions: {
    awaitEndOfTurn: ({ context }) => context.ports.awaitEndOfTurn(),
    commit: ({ context }) => context.ports.commit(),
    tellCommitted: ({ context }) => context.ports.committed(),
  },
}).createMachine({
  id: 'write-buffer',
  context: ({ input }) => input,
  initial: 'resuming',
  on: {
    // In every state, since the commit may have begun before this actor crashed and restarted.
    // Writes that arrive during `tellCommitted` go with the next commit, or send an event.
    'commit.done': [
      { guard: 'tooMuchWaits', target: '.committing', actions: 'tellCommitted' },
      { guard: 'worthGrouping', target: '.resting', actions: 'tellCommitted' },
      { guard: 'someoneHurries', target: '.endingTurn', actions: 'tellCommitted' },
      { guard: 'somethingWaits', target: '.gathering', actions: 'tellCommitted' },
      { target: '.empty', actions: 'tellCommitted' },
    ],
    'commit.failed': { target: '.failed' },
  },
  states: {
    // When this actor crashed, the buffer may have held writes, and nobody may have been told of the
    // last commit.
    resuming: {
      entry: 'tellCommitted',
      always: [{ guard: 'somethingWaits', target: 'committing' }, { target: 'empty' }],
    },
    empty: {
      on: {
        'buffer.filled': 'gathering',
        'sync.wanted': 'endingTurn',
        'buffer.full': 'committing',
      },
    },
    gathering: {
      on: { 'sync.wanted': 'endingTurn', 'buffer.full': 'committing' },
      after: { flushInterval: 'committing' },
    },
    endingTurn: {
      entry: 'awaitEndOfTurn',
      on: {
        'turn.ended': [{ guard: 'worthGrouping', target: 'grouping' }, { target: 'committing' }],
        'buffer.full': 'committing',
      },
    },
    grouping: {
      on: { 'buffer.full': 'committing' },
      after: { groupCommit: 'committing' },
    },
    committing: { entry: 'commit' },
    resting: {
      on: { 'buffer.full': 'committing' },
      after: { rest: 'committing' },
    },
    // Never tell anybody again that a write is durable.
    failed: { on: { 'commit.done': {}, 'commit.failed': {} } },
  },
});
