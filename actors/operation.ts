/**
 * Takes one operation on a typed key to the node that applies it (RULES T1): the first owner in
 * reach, which may be this node. There it waits in the key's queue, and shares a read and a write.
 *
 *   holding ──▶ awaiting ──answered──▶ done (its reply)
 *                │   ▲ │
 *                │   └─┘ late: the same node again; refused by one that cannot write now: the next
 *                └──link lost──▶ lapsing ──its begin-by time has passed──▶ done (unknown)
 *
 * Nobody would recognise a repeat, so it goes to another node only after a refusal. It is held only
 * while a node that is down could still begin an earlier operation of the key (RULES A17).
 */
import { assign, setup } from 'xstate';
import { marksOf } from '../src/core/base/errors.ts';
import type { ErrorCode } from '../src/core/base/errors.ts';
import type { Key, NodeId } from '../src/core/base/ids.ts';
import type { OperationCommand, OperationReply } from '../src/wire/operation-messages.ts';
import type { FailedReply, RequestId } from '../src/wire/peer-messages.ts';

export type OperationEvent =
  | { readonly type: 'operation.answered'; readonly node: NodeId; readonly reply: OperationReply }
  /** A read or a write works for `requests` operations, this one among them; `story` is its name. */
  | { readonly type: 'batch.started'; readonly story: string; readonly requests: number }
  /** `node` could not begin the operation by its begin-by time. */
  | { readonly type: 'write.late'; readonly node: NodeId }
  /** The link to `node` is gone, so it will not answer any more. */
  | { readonly type: 'replica.lost'; readonly node: NodeId };

export type OperationPorts = {
  /**
   * Answers with `operation.answered`, `write.late`, or not at all. Another node begins the
   * operation within `windowMs` and before the timeout, or never.
   */
  submit(input: OperationInput, to: NodeId, windowMs: number): void;
  reply(request: RequestId, reply: OperationReply): void;
};

export type OperationInput = {
  readonly request: RequestId;
  readonly key: Key;
  readonly operation: OperationCommand;
  /** The nodes that may apply it, in order; at least one. */
  readonly nodes: readonly NodeId[];
  /** The timeout, on the monotonic clock. */
  readonly dueMs: number;
  /** From this time on, this node neither applies the operation nor sends it on. */
  readonly beginByMs: number;
  readonly holdMs: number;
  readonly ports: OperationPorts;
};

/** `at` is the index of the node that is asked. */
type OperationContext = {
  readonly input: OperationInput;
  readonly at: number;
  readonly windowMs: number;
};

/** How long another node has to begin an operation. It doubles each time that it was too short. */
const FIRST_WINDOW_MS = 1000;

/** Not overload: were a busy owner passed over, two nodes would order the key's operations. */
const PASSED_OVER: ReadonlySet<ErrorCode> = new Set([
  'GOING_AWAY',
  'NOT_READY',
  'INSUFFICIENT_STORAGE',
]);

const isPassedOver = (reply: OperationReply): boolean =>
  reply.type === 'failed' &&
  PASSED_OVER.has(reply.code) &&
  marksOf(reply.code, reply.details).outcome === 'refused';

const isAsked = ({ input, at }: OperationContext, event: OperationEvent): boolean =>
  event.type !== 'batch.started' && event.node === input.nodes[at];

const unknown = (code: ErrorCode, { input, at }: OperationContext): FailedReply => ({
  type: 'failed',
  code,
  message: `${input.nodes[at]} took the operation and did not answer: it may have been applied`,
  details: { outcome: 'unknown' },
});

export const operationMachine = setup({
  types: {
    context: {} as OperationContext,
    input: {} as OperationInput,
    events: {} as OperationEvent,
  },
  delays: {
    timeout: ({ context }) => context.input.operation.timeoutMs,
    hold: ({ context }) => context.input.holdMs,
    window: ({ context }) => context.windowMs,
  },
  guards: {
    isFree: ({ context }) => context.input.holdMs <= 0,
    isAsked: ({ context, event }) => isAsked(context, event),
    nextMayApply: ({ context, event }) =>
      event.type === 'operation.answered' &&
      isAsked(context, event) &&
      isPassedOver(event.reply) &&
      context.at + 1 < context.input.nodes.length,
  },
  actions: {
    submit: ({ context: { input, at, windowMs } }) =>
      input.ports.submit(input, input.nodes[at]!, windowMs),
    widenWindow: assign(({ context: { input, windowMs } }) => ({
      windowMs: Math.min(2 * windowMs, input.operation.timeoutMs),
    })),
    recordRefusal: assign(({ context }) => ({ at: context.at + 1 })),
    passOn: ({ context: { input }, event }) => {
      if (event.type === 'operation.answered') input.ports.reply(input.request, event.reply);
    },
    replyUnknown: ({ context }, code: ErrorCode) =>
      context.input.ports.reply(context.input.request, unknown(code, context)),
  },
}).createMachine({
  id: 'operation',
  context: ({ input }) => ({ input, at: 0, windowMs: FIRST_WINDOW_MS }),
  initial: 'starting',
  after: { timeout: { target: '.done', actions: { type: 'replyUnknown', params: 'TIMEOUT' } } },
  states: {
    starting: { always: [{ guard: 'isFree', target: 'awaiting' }, { target: 'holding' }] },
    holding: { after: { hold: 'awaiting' } },
    awaiting: {
      entry: 'submit',
      on: {
        'operation.answered': [
          { guard: 'nextMayApply', target: 'awaiting', reenter: true, actions: 'recordRefusal' },
          { guard: 'isAsked', target: 'done', actions: 'passOn' },
        ],
        'batch.started': { target: 'awaiting' },
        'write.late': {
          guard: 'isAsked',
          target: 'awaiting',
          reenter: true,
          actions: 'widenWindow',
        },
        'replica.lost': { guard: 'isAsked', target: 'lapsing' },
      },
    },
    lapsing: {
      after: {
        window: { target: 'done', actions: { type: 'replyUnknown', params: 'CONNECTION_LOST' } },
      },
    },
    done: { type: 'final' },
  },
});
