/** Answers an operation that only reads, from a quorum get at this node (RULES T1, L4). */
import type { GetReply } from '../../../actors/get.ts';
import type { ScriptEngine } from '../../core/datatypes/commands/scripts.ts';
import { applyOperations } from '../../core/datatypes/operation.ts';
import { stateOf } from '../../core/datatypes/record-state.ts';
import { MissingSegment, orMissing } from '../../core/datatypes/segments/segment.ts';
import type { SegmentId } from '../../core/record/segment-list.ts';
import type { OperationCommand, OperationReply } from '../../wire/operation-messages.ts';
import { failedReply } from '../../wire/reply-codec.ts';
import type { NodeBasics } from '../capability/capability.ts';
import { limitsWith } from '../config/datatype-limits.ts';
import { stateRefusal } from '../coordinator/refusals.ts';
import type { Router } from '../coordinator/router.ts';
import type { ClusterFeatures } from '../membership/cluster-features.ts';
import type { PeerClocks } from '../peers/peer-clocks.ts';
import type { SegmentFetches } from '../segments/segment-fetches.ts';
import type { RecordStore } from '../storage/record-store.ts';

export type ReadOnlyDependencies = Pick<
  NodeBasics,
  'self' | 'config' | 'clock' | 'random' | 'state'
> & {
  readonly clocks: Pick<PeerClocks, 'nowMs'>;
  readonly features: Pick<ClusterFeatures, 'enabled'>;
  readonly router: Pick<Router, 'get'>;
  readonly scripts: ScriptEngine | undefined;
  readonly store: RecordStore;
  readonly segmentFetches: SegmentFetches;
};

type Found = Extract<GetReply, { readonly type: 'value' }>;
type Hear = (reply: OperationReply) => void;

/** So many segments are fetched one by one, before a second get fetches them all. */
const SINGLE_FETCHES_MAX = 8;

export const readOnly = (
  dependencies: ReadOnlyDependencies,
  operation: OperationCommand,
  hear: Hear,
  isPartial = true,
): void => {
  const { clock, router } = dependencies;
  const { key, r, scope, timeoutMs } = operation;
  const dueMs = clock.monotonicMs() + timeoutMs;
  const get = {
    key,
    r,
    strict: false,
    degraded: 'one-owner',
    scope,
    timeoutMs,
    isPartial,
  } as const;
  router.get(get, (found) => {
    const reply = found.type === 'failed' ? found : replyOf(dependencies, operation, found);
    if (!(reply instanceof MissingSegment)) hear(reply);
    else if (!isPartial) hear(failedReply(reply));
    else fetchTouched(dependencies, { operation, found: found as Found, dueMs, hear }, reply.id);
  });
};

const replyOf = (
  { self, clocks, config, features, random, scripts, store }: ReadOnlyDependencies,
  operation: OperationCommand,
  { record, degraded }: Found,
): OperationReply | MissingSegment =>
  orMissing(() => {
    const { key } = operation;
    const nowMs = clocks.nowMs();
    const write = {
      nowMs,
      id: '',
      writer: '',
      mark: '',
      limits: limitsWith(config, features.enabled),
    };
    const state = stateOf(record, nowMs, store.segments.sourceOf(key));
    const results = applyOperations(state, [operation], write, { key, scripts, random })
      .results[0]!;
    return { type: 'operated', results, node: self, degraded: degraded === true };
  });

type Reading = {
  readonly operation: OperationCommand;
  readonly found: Found;
  readonly dueMs: number;
  readonly hear: Hear;
};

/** Fetches each segment that the operation stops at. Half of the time is kept for the second get. */
const fetchTouched = (
  dependencies: ReadOnlyDependencies,
  { operation, found, dueMs, hear }: Reading,
  first: SegmentId,
): void => {
  const { clock, segmentFetches } = dependencies;
  const leftMs = (): number => Math.max(1, Math.floor(dueMs - clock.monotonicMs()));
  const timer = clock.setTimeout(() => end(undefined), leftMs() / 2);
  let isOver = false;
  const end = (reply: OperationReply | undefined): void => {
    isOver = true;
    clock.clearTimeout(timer);
    if (reply !== undefined) hear(reply);
    else if (dependencies.state() === 'stopped') hear(stateRefusal('stopped')!);
    else readOnly(dependencies, { ...operation, timeoutMs: leftMs() }, hear, false);
  };
  const fetch = (ids: readonly SegmentId[]): void =>
    segmentFetches.add({
      needs: [{ key: operation.key, ids: new Set(ids) }],
      from: found.fastest,
      isOrdered: false,
      ended: (outcome) => {
        if (isOver) return;
        const reply = outcome === 'complete' ? replyOf(dependencies, operation, found) : undefined;
        if (!(reply instanceof MissingSegment)) end(reply);
        else if (ids.length < SINGLE_FETCHES_MAX) fetch([...ids, reply.id]);
        else end(undefined);
      },
    });
  fetch([first]);
};
