/** Serves the requests of clients, over a socket or in the same process. */
import type { GetReply } from '../../../actors/get.ts';
import type { RangeReply } from '../../../actors/range.ts';
import { CONTEXT_BYTES_MAX } from '../../core/record/context.ts';
import { KEY_BYTES_MAX, showKey } from '../../core/base/ids.ts';
import type { NodeId } from '../../core/base/ids.ts';
import { asAnswer, decodeRecord, isTypedForm } from '../../core/record/record-bytes.ts';
import { EMPTY_RECORD, keyStateOf } from '../../core/record/record.ts';
import { shownOf } from '../../core/datatypes/record-state.ts';
import { unreachable } from '../../core/base/errors.ts';
import { rowKey } from '../../core/base/row-keys.ts';
import { MANY_MAX } from '../../wire/client-messages.ts';
import type {
  AdminRequest,
  AppliedReply,
  ClientHandler,
  GetRequest,
  HandledReply,
  HandledRequest,
  ManyRequest,
  OperateRequest,
  PutRequest,
  RangeRequest,
  ReplicaGetRequest,
  RingReply,
  RowsReply,
  ValueReply,
  WatchGroupRequest,
  WatchRequest,
} from '../../wire/client-messages.ts';
import type { FailedReply } from '../../wire/peer-messages.ts';
import { failedReply } from '../../wire/reply-codec.ts';
import type { Config } from '../config/config.ts';
import type { PeerClocks } from '../peers/peer-clocks.ts';
import { ALWAYS_ANSWERED, failed, stateRefusal } from '../coordinator/refusals.ts';
import type { Replica } from '../replica/replica.ts';
import type { Router } from '../coordinator/router.ts';
import type { Scans } from '../coordinator/scans.ts';
import type { Ranges } from '../coordinator/ranges.ts';
import type { NodeState, Status } from '../telemetry/status.ts';
import { GROUPS } from '../../core/ring/features.ts';
import type { ClusterFeatures } from '../membership/cluster-features.ts';
import { requestNeedsGroups } from '../membership/message-features.ts';
import type { ShardId } from '../../core/strong/epochs.ts';
import type { StrongKeys } from '../ring/strong-keys.ts';
import type { SiteWelcome } from './site-welcome.ts';

export type ClientHandlerParts = {
  readonly self: NodeId;
  readonly cluster: () => string;
  readonly state: () => NodeState;
  /** Why this node's site takes no requests, if so. */
  readonly siteRefusal: () => FailedReply | undefined;
  readonly siteWelcome: (isRefusing: boolean) => SiteWelcome;
  readonly router: Router;
  readonly scans: Scans;
  readonly ranges: Ranges;
  readonly openWatch: (request: WatchRequest | WatchGroupRequest, reply: Answer) => void;
  readonly operate: (request: OperateRequest, reply: Answer) => void;
  readonly strongKeys: StrongKeys;
  /** Serves the keys for which `strongKeys` names a shard. */
  readonly strong: {
    get(shard: ShardId, request: GetRequest, answer: (reply: OneReply) => void): void;
    put(shard: ShardId, request: PutRequest, answer: (reply: OneReply) => void): void;
    operate(shard: ShardId, request: OperateRequest, answer: Answer): void;
  };
  readonly features: Pick<ClusterFeatures, 'enabled' | 'whenEnabled'>;
  readonly replica: Replica;
  readonly status: () => Status;
  readonly admin: (request: AdminRequest, reply: (reply: HandledReply) => void) => void;
  /** The ring as clients are told it. */
  readonly ring: () => RingReply;
  readonly config: Config;
  readonly clocks: Pick<PeerClocks, 'nowMs' | 'agreedMs'>;
  /** Does a request as part of the trace that its client names. */
  readonly traced: ((traceparent: string, task: () => void) => void) | undefined;
};

export const clientHandler = (parts: ClientHandlerParts): ClientHandler => ({
  welcome: () => {
    const { ringVersion, strong } = parts.ring();
    const refusal = stateRefusal(parts.state()) ?? parts.siteRefusal();
    return {
      node: parts.self,
      cluster: parts.cluster(),
      limits: {
        keyBytesMax: KEY_BYTES_MAX,
        valueBytesMax: parts.config.valueBytesMax,
        contextBytesMax: CONTEXT_BYTES_MAX,
        frameBytesMax: parts.config.links.clientFrameBytesMax,
        inFlightMax: parts.config.inFlightMax,
        manyMax: MANY_MAX,
        watchesMax: parts.config.watches.perConnectionMax,
      },
      ringVersion,
      ...(strong && { strong }),
      ...parts.siteWelcome(refusal !== undefined),
      nowMs: parts.clocks.agreedMs(),
    };
  },
  handle: (request, reply) => {
    const state = parts.state();
    // Not by a stopped node: a program that follows its status would never end.
    const isAlways = state !== 'stopped' && ALWAYS_ANSWERED.has(request.type);
    const refusal = isAlways ? undefined : (stateRefusal(state) ?? parts.siteRefusal());
    if (refusal !== undefined) reply(refusal);
    else if (!requestNeedsGroups(request) || parts.features.enabled.includes(GROUPS)) {
      handle(parts, request, reply);
    } else handleOnceEnabled(parts, request, reply);
  },
});

type Answer = (reply: HandledReply) => void;

/** B6: a request that names a group waits for the feature, or is refused. */
const handleOnceEnabled = (
  parts: ClientHandlerParts,
  request: HandledRequest,
  answer: Answer,
): void => {
  const first = 'requests' in request ? request.requests[0]! : request;
  const timeoutMs = 'timeoutMs' in first ? first.timeoutMs : parts.config.requestTimeoutMs;
  parts.features.whenEnabled(GROUPS, timeoutMs, (error) => {
    const refusal = error === undefined ? stateRefusal(parts.state()) : failedReply(error);
    if (refusal === undefined) handle(parts, request, answer);
    else answer(refusal);
  });
};

const handle = (parts: ClientHandlerParts, request: HandledRequest, answer: Answer): void => {
  const { router, scans } = parts;
  switch (request.type) {
    case 'get':
    case 'put':
      return one(parts, request, answer);
    case 'get-many':
    case 'put-many':
      return many(parts, request, answer);
    case 'scan':
      return scans.scan(request, answer);
    case 'range':
      return parts.ranges.read(request, (page) => answer(rowsReply(parts, request, page)));
    case 'watch':
    case 'watch-group':
      return parts.openWatch(request, answer);
    case 'operate':
      return operate(parts, request, answer);
    case 'ring':
      return answer(parts.ring());
    case 'replica-get':
      return parts.strongKeys.objectionTo(request.key) === undefined
        ? replicaGet(parts, request, answer)
        : answer(failed('BAD_ARGUMENT', 'only a node can read a strong key'));
    case 'repair':
      return router.repair(request.key, request.timeoutMs, (result) =>
        answer(result.type === 'failed' ? result : { type: 'done' }),
      );
    case 'status':
      return answer({ type: 'status-is', status: parts.status() });
    case 'admin':
      return parts.admin(request, answer);
    default:
      return unreachable(request);
  }
};

type One = ManyRequest['requests'][number];
type OneReply = ValueReply | AppliedReply | FailedReply;

const one = (parts: ClientHandlerParts, request: One, answer: (reply: OneReply) => void): void => {
  const { traceparent } = request;
  if (traceparent !== undefined && parts.traced !== undefined) {
    const { traceparent: _, ...rest } = request;
    return parts.traced(traceparent, () => one(parts, rest as One, answer));
  }
  const shard = parts.strongKeys.shardOf(request.key);
  if (shard !== undefined) {
    if (request.type === 'put') return parts.strong.put(shard, request, answer);
    return parts.strong.get(shard, request, answer);
  }
  const objection = parts.strongKeys.objectionTo(request.key);
  if (objection !== undefined) return answer(failed('NOT_READY', objection));
  if (request.type === 'put') return parts.router.put(request, answer);
  parts.router.get(request, (result) => answer(valueReply(parts, request, result)));
};

const operate = (parts: ClientHandlerParts, request: OperateRequest, answer: Answer): void => {
  const shard = parts.strongKeys.shardOf(request.key);
  if (shard !== undefined) return parts.strong.operate(shard, request, answer);
  const objection = parts.strongKeys.objectionTo(request.key);
  if (objection !== undefined) return answer(failed('NOT_READY', objection));
  if ((request.attempt ?? 1) === 1) return parts.operate(request, answer);
  answer(failed('RETRY_TOO_OLD', 'only a strong key recognises the repeat of an operation'));
};

/** Starts a coordinator for each request at once, and passes on each answer when it comes. */
const many = (parts: ClientHandlerParts, { requests }: ManyRequest, answer: Answer): void => {
  let left = requests.length;
  requests.forEach((request, index) =>
    one(parts, request, (reply) => {
      answer({ type: 'part', index, answer: reply });
      left -= 1;
      if (left === 0) answer({ type: 'done' });
    }),
  );
};

const valueReply = (
  { self, replica, router, clocks }: ClientHandlerParts,
  { key, mode = router.readingModeOf(key), typed }: GetRequest,
  reply: GetReply,
): ValueReply | FailedReply => {
  if (reply.type === 'failed') return reply;
  const { fastest } = reply;
  const { record } = reply;
  const { values, content } = shownOf(record, mode, clocks.nowMs());
  if (content !== undefined && content.type !== 'counter' && typed !== true) {
    const message = `${showKey(key)} is a ${content.type}, which a get cannot show`;
    return failed('WRONG_TYPE', message, { found: content.type });
  }
  const plain: ValueReply = {
    type: 'value',
    state: keyStateOf(record, values),
    values,
    context: replica.readerContext(key, record, fastest),
    node: self,
  };
  const value: ValueReply = content === undefined ? plain : { ...plain, state: 'found', content };
  return reply.degraded === true ? { ...value, degraded: true } : value;
};

const rowsReply = (
  { self, replica, router, clocks }: ClientHandlerParts,
  { group, mode = router.readingModeOf(group) }: RangeRequest,
  page: RangeReply,
): RowsReply | FailedReply => {
  if (page.type === 'failed') return page;
  const nowMs = clocks.nowMs();
  const rows: RowsReply['rows'][number][] = [];
  for (const { sort, record } of page.rows) {
    const { values, content } = shownOf(record, mode, nowMs);
    if (values.length === 0 && content === undefined) continue;
    const context = replica.readerContext(rowKey(group, sort), record, page.fastest);
    rows.push(
      content === undefined ? { sort, values, context } : { sort, values, content, context },
    );
  }
  const reply = { type: 'rows', rows, next: page.next, node: self } as const;
  return page.degraded ? { ...reply, degraded: true } : reply;
};

/** Answers as this replica alone, with a context. */
const replicaGet = (
  { self, replica, clocks }: ClientHandlerParts,
  { key, want }: ReplicaGetRequest,
  answer: Answer,
): void =>
  replica.receive({ type: 'read', request: 0, key, want }, (reply) => {
    if (reply.type !== 'answer') return answer(failed('NOT_READY', 'this replica cannot answer'));
    const { role, record: held } = reply;
    if (held !== undefined && isTypedForm(held)) {
      // Only its format, which no client can misread. After NOT_READY they would leave this node.
      const context = replica.readerContext(key, EMPTY_RECORD, self);
      return answer({ type: 'replica-is', role, record: held.slice(0, 1), context });
    }
    // The client may show it at once, so expired values are left out.
    const bytes = held && asAnswer(held, want, clocks.nowMs());
    const record = bytes === undefined ? EMPTY_RECORD : decodeRecord(bytes);
    const context = replica.readerContext(key, record, self);
    const is = { type: 'replica-is', role, context } as const;
    answer(bytes === undefined ? is : { record: bytes, ...is });
  });
