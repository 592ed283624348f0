/** Turns the gets, puts and operations of clients into commands for strong keys, and back. */
import type { Deadline } from '../../../core/base/deadline.ts';
import { CoterieError } from '../../../core/base/errors.ts';
import { showKey } from '../../../core/base/ids.ts';
import type { Key } from '../../../core/base/ids.ts';
import { whyNoGet } from '../../../core/datatypes/collections.ts';
import { stateOf } from '../../../core/datatypes/record-state.ts';
import type { SegmentSource } from '../../../core/datatypes/segments/segment.ts';
import { typedValueOf } from '../../../core/datatypes/typed-writes.ts';
import { hasTyped, newestOf } from '../../../core/record/record.ts';
import type { RecordOfKey } from '../../../core/record/record.ts';
import { hasSegments } from '../../../core/record/segment-list.ts';
import { isRead } from '../../../core/strong/commands.ts';
import type { Outcome, Seen, StrongCommand } from '../../../core/strong/commands.ts';
import type { ShardId } from '../../../core/strong/epochs.ts';
import {
  contextOfVersion,
  recordOfState,
  valueOfSibling,
  versionIn,
} from '../../../core/strong/register.ts';
import type { StrongValue } from '../../../core/strong/register.ts';
import type {
  GetRequest,
  HandledRequest,
  OperateRequest,
  PutRequest,
  ValueReply,
} from '../../../wire/client-messages.ts';
import type { FailedReply } from '../../../wire/peer-messages.ts';
import type { Decided } from '../../../wire/strong-messages.ts';
import { failedReply } from '../../../wire/reply-codec.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { Answer } from '../../runtime/capability/client-requests.ts';
import { defaultsOf, resolved } from '../../requests/coordinator/prefix-defaults.ts';
import type { PrefixDefaults } from '../../requests/coordinator/prefix-defaults.ts';
import { RecordViewer, viewOf } from '../../requests/coordinator/record-viewer.ts';
import type { View } from '../../requests/coordinator/record-viewer.ts';
import {
  expiryRefusal,
  failed,
  sizeRefusal,
  valueRefusal,
} from '../../requests/coordinator/refusals.ts';
import type { PeerClocks } from '../../cluster/peers/peer-clocks.ts';
import { timeRefusal, typeRefusal } from '../../requests/replica/mint-refusals.ts';
import type { Replica } from '../../requests/replica/replica.ts';
import type { StrongKeys } from '../../runtime/ring/strong-keys.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import { SharedReads } from './shared-reads.ts';
import type { Hear, StrongRequests } from './strong-requests.ts';
import type { StrongWork } from './strong-work.ts';

export type ClientsDependencies = Pick<
  NodeBasics,
  'self' | 'config' | 'clock' | 'state' | 'trace' | 'turns'
> & {
  readonly clocks: Pick<PeerClocks, 'nowMs' | 'agreedMs'>;
  readonly replica: Pick<Replica, 'contexts'>;
  readonly store: RecordStore;
  readonly prefixDefaults: PrefixDefaults;
  readonly strongKeys: StrongKeys;
  readonly requests: StrongRequests;
  readonly work: StrongWork;
};

type StateOutcome = Extract<Outcome, { readonly type: 'state' }>;

const stateIn = ({ outcome }: Decided): StateOutcome['state'] => (outcome as StateOutcome).state;

const ABSENT: Seen = { version: 0, hasValue: false };

export class StrongClients {
  readonly #dependencies: ClientsDependencies;
  readonly #viewer: RecordViewer;
  readonly #reads: SharedReads;

  constructor(dependencies: ClientsDependencies) {
    this.#dependencies = dependencies;
    this.#viewer = new RecordViewer(dependencies);
    this.#reads = new SharedReads(dependencies);
  }

  /** Handles a request if its key is strong or becoming strong (S1). Returns whether it did. */
  intercept(request: HandledRequest, answer: Answer, deadline: Deadline): boolean {
    const { type } = request;
    if (type !== 'get' && type !== 'put' && type !== 'operate' && type !== 'replica-get')
      return false;
    const { strongKeys } = this.#dependencies;
    const objection = strongKeys.objectionTo(request.key);
    if (objection === undefined) return false;
    const shard = strongKeys.shardOf(request.key);
    if (type === 'replica-get')
      answer(
        failed(
          'BAD_ARGUMENT',
          'a strong key cannot be read from a single replica. Use an ordinary get.',
        ),
      );
    else if (shard === undefined) answer(failed('NOT_READY', objection));
    else if (type === 'get') this.get(shard, request, deadline, answer);
    else if (type === 'put') this.put(shard, request, deadline, answer);
    else this.operate(shard, request, deadline, answer);
    return true;
  }

  get(shard: ShardId, get: GetRequest, deadline: Deadline, answer: Answer): void {
    const { self, replica } = this.#dependencies;
    const { key, typed } = get;
    const hear: Hear = (reply) => {
      if (reply.type === 'failed') return answer(reply);
      const state = stateIn(reply);
      const { version, value } = state;
      const show = ({ values, content }: View): void => {
        if (content !== undefined && content.type !== 'counter' && typed !== true) {
          const message = whyNoGet(key, content.type);
          return answer(failed('WRONG_TYPE', message, { found: content.type }));
        }
        const shown: ValueReply = {
          type: 'value',
          state: value !== undefined ? 'found' : version > 0 ? 'deleted' : 'never-seen',
          values,
          context: replica.contexts.sealed(key, contextOfVersion(version, value !== undefined)),
          node: self,
          version,
          ...(value?.expiresAt !== undefined && { expiresAt: value.expiresAt }),
        };
        answer(content === undefined ? shown : { ...shown, content });
      };
      const record = recordOfState(state);
      // View the record at time 0, since only a consensus round may expire a value.
      if (!hasTyped(record)) return show(viewOf(record, 'last-write-wins', 0));
      this.#viewer.show({ rows: [{ key, record }], mode: 'last-write-wins', nowMs: 0 }, (views) =>
        'type' in views ? answer(views) : show(views[0]!),
      );
    };
    this.#viewer.read<Decided>({
      deadline,
      read: (heard) => this.#reads.read({ shard, key }, { type: 'get' }, deadline, heard),
      recordsIn: (reply) => [recordOfState(stateIn(reply))],
      hear,
    });
  }

  put(shard: ShardId, asked: PutRequest, deadline: Deadline, answer: Answer): void {
    const { clock, clocks, config, prefixDefaults, replica, requests } = this.#dependencies;
    const { key, putId: id, writtenAt: issuedAt, attempt, ttlMs } = asked;
    const dated =
      ttlMs === undefined ? asked : { ...asked, expiresAt: Math.ceil(clocks.nowMs()) + ttlMs };
    const put = resolved(dated, { ...defaultsOf(prefixDefaults, key), w: 1, dw: 1 }, 1, deadline);
    const seen = this.#seenBy(asked, put);
    if (seen instanceof CoterieError) return answer(failedReply(seen));
    const untimely = timeRefusal(put, clocks, clock.wallMs(), config.replica);
    const refusal =
      valueRefusal(put, config.valueBytesMax) ??
      expiryRefusal(put) ??
      scopeRefusal(asked) ??
      (untimely && failedReply(untimely.error));
    if (refusal !== undefined) return answer(refusal);
    const { value: bytes, expiresAt } = put;
    const value = bytes === 'tombstone' ? undefined : { bytes, isTyped: false, expiresAt };
    const command: StrongCommand = { type: 'put', value, seen };
    requests.ask({ shard, key, command, id, issuedAt, isRetry: attempt > 1 }, deadline, (reply) => {
      if (reply.type === 'failed') return answer(reply);
      const { outcome, acks } = reply;
      if (outcome.type !== 'written') return answer(failureOf(key, outcome, asked));
      const { version } = outcome;
      const context = replica.contexts.sealed(key, contextOfVersion(version, value !== undefined));
      answer({ type: 'applied', acks, durable: acks, context, version });
    });
  }

  /**
   * Returns the version that a put requires, or undefined for a blind write. A strong key has no
   * siblings, so any other put must fail if its context has not seen the current value.
   */
  #seenBy(asked: PutRequest, put: ReturnType<typeof resolved>): Seen | CoterieError | undefined {
    const context = this.#dependencies.replica.contexts.ofPut(put);
    if (context instanceof CoterieError) return context;
    if (asked.onlyIf === 'absent') return ABSENT;
    const isBlind = asked.contexts.length === 0 || asked.mode === 'last-write-wins';
    if (isBlind && asked.onlyIf === undefined) return undefined;
    const version = versionIn(context);
    return { version, hasValue: version > 0 && context.shown.length > 0 };
  }

  operate(shard: ShardId, asked: OperateRequest, deadline: Deadline, answer: Answer): void {
    const { self, clock, clocks, config, requests } = this.#dependencies;
    const { key, commands, stopsAtError, abortsAtLimit } = asked;
    const { putId, writtenAt, attempt = 1 } = asked;
    const command = { type: 'operate', commands, stopsAtError, abortsAtLimit } as const;
    const first = requests.firstTry({ shard, key }, command);
    const refusal =
      sizeRefusal(asked, config) ?? (isRead(first.command) ? undefined : scopeRefusal(asked));
    if (refusal !== undefined) return answer(refusal);
    const hasId = putId !== undefined && writtenAt !== undefined;
    if (attempt > 1 && !hasId) return answer(failureOf(key, { type: 'forgotten' }));
    const untimely =
      hasId && timeRefusal({ attempt, writtenAt }, clocks, clock.wallMs(), config.replica);
    if (untimely) return answer(failedReply(untimely.error));
    const tried = hasId
      ? { ...first, id: putId, issuedAt: writtenAt, isRetry: attempt > 1 }
      : first;
    const hear: Hear = (reply) => {
      if (reply.type === 'failed') return answer(reply);
      const { outcome } = reply;
      if (outcome.type !== 'operated') return answer(failureOf(key, outcome));
      answer({ type: 'operated', results: outcome.results, node: self, degraded: false });
    };
    if (isRead(first.command)) this.#reads.read(first, first.command, deadline, hear);
    else requests.ask(tried, deadline, hear);
  }

  /** Restores `key` from a backup's record, unless the key already has a value. */
  restore(
    shard: ShardId,
    key: Key,
    record: RecordOfKey,
    done: (failure?: FailedReply) => void,
  ): void {
    const { clocks, config, requests, store } = this.#dependencies;
    const value = valueOfRecord(record, clocks.nowMs(), store.segments.sourceOf(key));
    if (value === undefined || (value.expiresAt ?? Infinity) <= clocks.nowMs()) return done();
    if (record.siblings.some(hasSegments) && value.bytes.length > config.replica.recordBytesMax) {
      const message = `the value of ${showKey(key)} has ${value.bytes.length} bytes, but a strong key can hold at most ${config.replica.recordBytesMax}. Raise replica.recordBytesMax, and restore again`;
      return done(failed('VALUE_TOO_LARGE', message));
    }
    const asked = requests.firstTry({ shard, key }, { type: 'put', value, seen: ABSENT });
    requests.ask(asked, config.requestTimeoutMs, (reply) => {
      if (reply.type === 'failed') done(reply);
      else done(reply.outcome.type === 'forgotten' ? failureOf(key, reply.outcome) : undefined);
    });
  }
}

/** A record from before its prefix was strong may have siblings, of which the newest wins (A8). */
const valueOfRecord = (
  record: RecordOfKey,
  nowMs: number,
  source: SegmentSource,
): StrongValue | undefined => {
  if ((hasTyped(record) && record.siblings.length > 1) || record.siblings.some(hasSegments)) {
    const { value, expiresAt } = typedValueOf(stateOf(record, nowMs, source));
    return { bytes: value as Uint8Array, isTyped: true, expiresAt };
  }
  const [newest] = newestOf(record.siblings);
  return newest && valueOfSibling(newest);
};

const scopeRefusal = ({ scope }: Pick<PutRequest, 'scope'>): FailedReply | undefined =>
  scope === 'all'
    ? failed('BAD_ARGUMENT', "a strong key is written only in its home site. Omit scope 'all'.")
    : undefined;

/**
 * The detail `agreed` says that no attempt at this write was or will be applied. Only a retry can
 * establish that (S5).
 */
const failureOf = (key: Key, outcome: Outcome, put?: PutRequest): FailedReply => {
  const agreed = (put?.attempt ?? 1) > 1 ? { agreed: true } : {};
  if (outcome.type === 'wrong type') {
    const reply = failedReply(typeRefusal(key, outcome.found).error);
    return { ...reply, details: { ...reply.details, ...agreed } };
  }
  if (outcome.type === 'condition not met') {
    const found =
      put?.onlyIf === 'absent' ? 'has a value already' : 'has changed since it was read';
    return failed('CONDITION_NOT_MET', `${showKey(key)} ${found}`, agreed);
  }
  const message = `the outcome of this write to ${showKey(key)} is no longer known. Read the key to check.`;
  return failed('RETRY_TOO_OLD', message);
};
