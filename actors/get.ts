/**
 * The coordinator of one get (paper §§ 4.5, 6.4). It asks one replica for values and others for
 * headers, replies once it has R answers that count and every surviving value, and then waits for
 * late answers, to repair the owners that were behind.
 *
 *   reading ──R answers, values complete──▶ lingering ──all answered / linger──▶ done (repairs)
 *    │  ▲ │                                     │ ▲
 *    │  └─┘ patience, refusal, lost link:       └─┘ a late header: its values are fetched
 *    │      the next replica
 *    ├──too few left──▶ lingering
 *    └──timeout──▶ done (repairs)
 *
 * A slow read may be hedged once: it asks one more owner ahead of `patience` (RULES D8).
 * A read that may degrade (RULES A13) also replies with fewer answers, once nobody is left to ask.
 * That of an operation round (T1) does so at its timeout too, if only fallbacks are silent.
 * A round may also require the answers of certain nodes, beyond R.
 * The same machine runs in a client that coordinates its own reads.
 */
import { assign, setup } from 'xstate';
import type { Key, NodeId } from '../src/core/base/ids.ts';
import { knob } from '../src/core/base/knobs.ts';
import {
  allAnswered,
  answersLacking,
  askNext,
  askNow,
  awaitsRequired,
  countedAnswers,
  heardIn,
  isDegraded,
  lacksOwners,
  mayGoWithoutFallbacks,
  readAwaited,
  readMissing,
  readVerdict,
  recordAnswer,
  recordReadLoss,
  recordReadRefusal,
  valuesAwaited,
  withoutAnswers,
} from '../src/core/quorum/read-tally.ts';
import type { ReadTally } from '../src/core/quorum/read-tally.ts';
import { reconcile } from '../src/core/quorum/reconcile.ts';
import type { Reconciled } from '../src/core/quorum/reconcile.ts';
import { valueBytesIn } from '../src/core/record/record-bytes.ts';
import { UNLIMITED } from '../src/core/record/record.ts';
import type { RecordLimits, RecordOfKey } from '../src/core/record/record.ts';
import type { FailedReply, RequestId } from '../src/wire/peer-messages.ts';

export type GetEvent =
  | {
      readonly type: 'replica.answered';
      readonly node: NodeId;
      readonly role: 'owner' | 'fallback';
      readonly record: RecordOfKey | undefined;
    }
  | { readonly type: 'replica.refused'; readonly node: NodeId }
  /** The link to `node` is gone, or the node is down, so it will not answer any more. */
  | { readonly type: 'replica.lost'; readonly node: NodeId }
  /** The read is slow, and may ask one more of these owners. */
  | { readonly type: 'hedge.due'; readonly among: readonly NodeId[] };

export type GetReply =
  | {
      readonly type: 'value';
      readonly record: RecordOfKey;
      readonly fastest: NodeId;
      readonly degraded?: true;
      /** The nodes that answered, if fewer than R of them are owners. */
      readonly answered?: readonly NodeId[];
      /** None of the nodes that answered is a complete owner. */
      readonly isOwnerless?: boolean;
      /** The nodes that the read of a round has heard. */
      readonly heard?: readonly NodeId[];
    }
  | FailedReply;

export type GetPorts = {
  /** Answers with `replica.answered` or `replica.refused`, or not at all. */
  read(request: RequestId, key: Key, from: NodeId, want: 'with-values' | 'header'): void;
  /** Answers with `replica.lost` if `node` is known to be down. Only reads that can do without it ask. */
  checkHealth?(request: RequestId, node: NodeId): void;
  /** Counts the read from `node` that follows as a hedge. */
  hedge?(request: RequestId, node: NodeId): void;
  /** The hedge was answered, and the `silent` nodes, which were asked before it, have not. */
  hedgeWon?(request: RequestId, silent: readonly NodeId[]): void;
  repair(key: Key, record: RecordOfKey, to: NodeId, request: RequestId): void;
  reply(request: RequestId, reply: GetReply): void;
};

export type GetInput = {
  readonly request: RequestId;
  readonly key: Key;
  /** The reader fetches the segments that it touches, so no answer waits for any (RULES L4). */
  readonly isPartial?: boolean | undefined;
  /** Set for a client's hedge: the node that it found silent. Only the inspector reads it. */
  readonly hedge?: NodeId | undefined;
  /** Made by `startRead` from the preference list. */
  readonly tally: ReadTally;
  readonly ports: GetPorts;
  /** The limits of the replicas, so that records are merged here as they are there. */
  readonly limits: RecordLimits;
  readonly timeoutMs: number;
  /** How long to wait before one more replica is asked, ms. */
  readonly patienceMs: number;
  /** How long after the reply to wait for late answers, ms. */
  readonly lingerMs: number;
};

/** What never changes is kept one level down, since each `assign` copies the top level. */
type GetContext = {
  readonly input: GetInput;
  readonly tally: ReadTally;
  readonly reconciled: Reconciled;
  /** Nodes asked again, for values of which they sent the header. */
  readonly fetching: readonly NodeId[];
  /** A replica was slow, so missing values are fetched even if some may be on their way. */
  readonly isLate: boolean;
  readonly hedge: Hedge | undefined;
};

type Hedge = {
  readonly node: NodeId;
  /** False once another node has refused, since the read would then have asked `node` anyway. */
  readonly isExtra: boolean;
  /** The nodes that had been asked for values when the hedge was sent. */
  readonly fetching: readonly NodeId[];
};

/** A lost link is as good as a refusal. */
const ASK_ANOTHER = {
  actions: ['recordRefusal', 'fetchMissing', 'recordFetching', 'askLacking', 'recordAsked'],
} as const;

export const getMachine = setup({
  types: {
    context: {} as GetContext,
    input: {} as GetInput,
    events: {} as GetEvent,
  },
  delays: {
    timeout: ({ context }) => context.input.timeoutMs,
    patience: ({ context }) => context.input.patienceMs,
    linger: ({ context }) => context.input.lingerMs,
  },
  guards: {
    quorumComplete: ({ context }) => readVerdict(context.tally) === 'won' && isComplete(context),
    quorumLost: ({ context }) => readVerdict(context.tally) === 'lost',
    onlyFallbacksSilent: ({ context }) =>
      mayGoWithoutFallbacks(context.tally) && isComplete(context) && !isOwedValues(context),
    mayHedge: ({ context, event }) => hedgeTarget(context, event) !== undefined,
    allAnswered: ({ context }) => allAnswered(context.tally) && isComplete(context),
  },
  actions: {
    askLacking: ({ context }) => ask(context, answersLacking(context.tally)),
    recordAsked: assign(({ context: { tally } }) => {
      const lacking = answersLacking(tally);
      return lacking === 0 ? {} : { tally: askNext(tally, lacking) };
    }),
    sendHedge: ({ context, event }) => {
      const node = hedgeTarget(context, event)!;
      context.input.ports.hedge?.(context.input.request, node);
      ask(context, 1, [node]);
    },
    recordHedge: assign(({ context, event }) => {
      const { tally, fetching } = context;
      const node = hedgeTarget(context, event)!;
      return { tally: askNow(tally, node), hedge: { node, isExtra: true, fetching } };
    }),
    askOneMore: ({ context }) => ask(context, lateAsks(context)),
    checkSilent: ({ context: { tally, input } }) => {
      if (tally.degradable === undefined && tally.round === undefined) return;
      for (const node of readAwaited(tally)) input.ports.checkHealth?.(input.request, node);
    },
    recordOneMore: assign(({ context }) => {
      // The header of a newer value is no answer if that value does not come.
      const tally = withoutAnswers(askNext(context.tally, lateAsks(context)), owing(context));
      return { tally, reconciled: reconcile(tally.answers, context.input.limits), isLate: true };
    }),
    recordAnswer: assign(({ context, event }) => {
      if (event.type !== 'replica.answered') return {};
      const tally = recordAnswer(context.tally, event.node, event.role, event.record);
      return { tally, reconciled: reconcile(tally.answers, context.input.limits) };
    }),
    recordRefusal: assign(({ context: { tally, hedge }, event }) => {
      if (event.type === 'hedge.due') return {};
      const { type, node } = event;
      const isReplaced = hedge && node !== hedge.node && readAwaited(tally).includes(node);
      return {
        tally: (type === 'replica.lost' ? recordReadLoss : recordReadRefusal)(tally, node),
        hedge: isReplaced ? { ...hedge, isExtra: false } : hedge,
      };
    }),
    fetchMissing: ({ context }) => {
      const { ports, request, key } = context.input;
      for (const holder of holdersToAsk(context)) ports.read(request, key, holder, 'with-values');
    },
    recordFetching: assign(({ context }) => {
      const holders = holdersToAsk(context);
      return holders.length === 0 ? {} : { fetching: [...context.fetching, ...holders] };
    }),
    replyValue: ({ context }) => {
      const { input, reconciled, tally } = context;
      reportHedge(context);
      const fastest = tally.answers.find((answer) => answer.role === 'owner') ?? tally.answers[0];
      const value = { type: 'value', record: reconciled.record, fastest: fastest!.node } as const;
      const reply = tally.round === undefined ? value : { heard: heardIn(tally), ...value };
      if (!lacksOwners(tally)) return input.ports.reply(input.request, reply);
      const answered = tally.answers.map(({ node }) => node);
      const short = { ...reply, answered, isOwnerless: fastest!.role !== 'owner' };
      input.ports.reply(input.request, isDegraded(tally) ? { ...short, degraded: true } : short);
    },
    replyFailed: ({ context }) => {
      const { ports, request } = context.input;
      ports.reply(request, failedReply(context));
    },
    repairStale: ({ context }) => {
      if (!isComplete(context)) return;
      const { reconciled, tally } = context;
      const { ports, key, request } = context.input;
      for (const node of reconciled.stale) {
        const answer = tally.answers.find((each) => each.node === node);
        if (answer?.role === 'owner') ports.repair(key, reconciled.record, node, request);
      }
    },
  },
}).createMachine({
  id: 'get',
  context: ({ input }) => ({
    input,
    tally: input.tally,
    reconciled: NOTHING,
    fetching: NOBODY,
    isLate: false,
    hedge: undefined,
  }),
  initial: 'reading',
  states: {
    reading: {
      initial: 'waiting',
      entry: ['askLacking', 'recordAsked'],
      always: [
        { guard: 'quorumComplete', target: 'lingering', actions: 'replyValue' },
        // The answers that came can still repair owners that are behind.
        { guard: 'quorumLost', target: 'lingering', actions: 'replyFailed' },
      ],
      on: {
        'replica.answered': {
          actions: ['recordAnswer', 'fetchMissing', 'recordFetching', 'askLacking', 'recordAsked'],
        },
        'replica.refused': ASK_ANOTHER,
        'replica.lost': ASK_ANOTHER,
        'hedge.due': { guard: 'mayHedge', actions: ['sendHedge', 'recordHedge'] },
      },
      after: {
        timeout: [
          { guard: 'onlyFallbacksSilent', target: 'done', actions: ['replyValue', 'repairStale'] },
          { target: 'done', actions: ['replyFailed', 'repairStale'] },
        ],
      },
      states: {
        waiting: {
          after: {
            patience: {
              target: 'waiting',
              reenter: true,
              actions: [
                'askOneMore',
                'recordOneMore',
                'fetchMissing',
                'recordFetching',
                'checkSilent',
              ],
            },
          },
        },
      },
    },
    lingering: {
      always: { guard: 'allAnswered', target: 'done', actions: 'repairStale' },
      on: {
        'replica.answered': { actions: ['recordAnswer', 'fetchMissing', 'recordFetching'] },
        'replica.refused': { actions: ['recordRefusal', 'fetchMissing', 'recordFetching'] },
        'replica.lost': { actions: ['recordRefusal', 'fetchMissing', 'recordFetching'] },
      },
      after: { linger: { target: 'done', actions: 'repairStale' } },
    },
    done: { type: 'final' },
  },
});

/** Second copies of larger values would fill the links of a node that is late because it is busy. */
const SECOND_COPY_BYTES_MAX = knob('get.secondCopyBytes', 16 * 1024, [0]);

/**
 * Asks the first replica for values and the others for headers. Later ones are asked for values,
 * unless large ones are here already.
 */
const ask = (
  { tally, input, reconciled }: GetContext,
  count: number,
  candidates = tally.candidates,
): void => {
  const { ports, request, key } = input;
  const late = tally.asked.length > 0;
  const hasValues =
    late &&
    count > 0 &&
    reconciled.missing.length === 0 &&
    valueBytesIn(reconciled.record) > SECOND_COPY_BYTES_MAX.value;
  for (let at = 0; at < count && at < candidates.length; at++) {
    const wantsValues = late ? !hasValues : at === 0;
    ports.read(request, key, candidates[at]!, wantsValues ? 'with-values' : 'header');
  }
};

const hedgeTarget = ({ tally, isLate, hedge }: GetContext, event: GetEvent): NodeId | undefined =>
  event.type === 'hedge.due' && !isLate && hedge === undefined
    ? tally.candidates.find((node) => event.among.includes(node))
    : undefined;

/** How many replicas `patience` asks. The first time, a hedge may have asked that one already. */
const lateAsks = ({ isLate, hedge }: GetContext): number => (!isLate && hedge?.isExtra ? 0 : 1);

const reportHedge = ({ input, tally, hedge }: GetContext): void => {
  if (hedge === undefined || readMissing(tally).includes(hedge.node)) return;
  const earlier = tally.asked.slice(0, tally.asked.indexOf(hedge.node));
  const silent = readAwaited(tally).filter((node) => earlier.includes(node));
  if (silent.length > 0) input.ports.hedgeWon?.(input.request, silent);
};

const NOTHING = reconcile([], UNLIMITED);
const NOBODY: readonly NodeId[] = [];

const isComplete = ({ reconciled }: GetContext): boolean => reconciled.missing.length === 0;

/** Whether a node that has announced a newer value has yet to send it. */
const isOwedValues = ({ tally, fetching }: GetContext): boolean =>
  readAwaited(tally).some((node) => fetching.includes(node));

/** A replica for each missing value, unless one has been asked already. */
const holdersToAsk = (context: GetContext): readonly NodeId[] => {
  const { tally, reconciled, fetching, isLate } = context;
  if (reconciled.missing.length === 0 || (!isLate && valuesAwaited(tally))) return NOBODY;
  const asked = new Set<NodeId>();
  for (const { holders } of reconciled.missing) {
    const able = holders.filter((node) => !tally.refused.includes(node));
    if (able[0] !== undefined && !able.some((node) => fetching.includes(node))) asked.add(able[0]);
  }
  return [...asked];
};

/**
 * Nodes that were asked for a missing value, or cannot be asked. A fetch that followed a hedge gets
 * until the second `patience`, as it would without the hedge.
 */
const owing = ({ reconciled, fetching, tally, isLate, hedge }: GetContext): readonly NodeId[] => {
  const overdue = isLate || hedge === undefined ? fetching : hedge.fetching;
  return reconciled.missing
    .flatMap(({ holders }) => holders)
    .filter((node) => overdue.includes(node) || tally.refused.includes(node));
};

const failedReply = ({ tally, reconciled }: GetContext): FailedReply => {
  const got = countedAnswers(tally);
  const missing = reconciled.missing.length;
  return {
    type: 'failed',
    code: 'QUORUM_NOT_MET',
    message: awaitsRequired(tally)
      ? 'the read cannot tell whether the key has expired, because a node that may have renewed its TTL did not answer. Try again.'
      : `the read needed answers from ${tally.r} of the replicas, and got ${got}` +
        (missing > 0 ? `. It could not fetch ${missing} of the key's values.` : ''),
    details: {
      outcome: 'refused',
      wanted: tally.r,
      got,
      answered: tally.answers.map((answer) => answer.node),
      missing: readMissing(tally),
    },
  };
};
