/** Answers an operation that only reads, from a quorum get at this node (RULES T1, L4). */
import type { GetReply } from '../../../actors/get.ts';
import type { Slices } from '../../core/base/slices.ts';
import type { ScriptEngine } from '../../core/datatypes/commands/scripts.ts';
import { applying } from '../../core/datatypes/operation.ts';
import { MissingSegment } from '../../core/datatypes/segments/segment.ts';
import type { SegmentId } from '../../core/record/segment-list.ts';
import type { OperationCommand, OperationReply } from '../../wire/operation-messages.ts';
import { failedReply } from '../../wire/reply-codec.ts';
import type { NodeBasics } from '../capability/capability.ts';
import { limitsWith } from '../config/datatype-limits.ts';
import { crashed, stateRefusal } from '../coordinator/refusals.ts';
import type { Router } from '../coordinator/router.ts';
import type { ClusterFeatures } from '../membership/cluster-features.ts';
import type { PeerClocks } from '../peers/peer-clocks.ts';
import type { SegmentFetches } from '../segments/segment-fetches.ts';
import type { RecordStore } from '../storage/record-store.ts';
import { ColdSegment } from '../storage/segment-store.ts';

export type ReadOnlyDependencies = Pick<
  NodeBasics,
  'self' | 'config' | 'clock' | 'random' | 'state' | 'trace' | 'turns'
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
    if (found.type === 'failed') return hear(found);
    compute(dependencies, operation, found, (reply) => {
      if (!(reply instanceof MissingSegment)) hear(reply);
      else if (!isPartial) hear(failedReply(reply));
      else fetchTouched(dependencies, { operation, found, dueMs, hear }, reply.id);
    });
  });
};

const compute = (
  dependencies: ReadOnlyDependencies,
  operation: OperationCommand,
  found: Found,
  done: (reply: OperationReply | MissingSegment) => void,
  prefetched = new Set<SegmentId>(),
): void => {
  const { self, clocks, config, features, random, scripts, store, trace, turns } = dependencies;
  const { record, degraded } = found;
  const { key } = operation;
  const nowMs = clocks.nowMs();
  const write = {
    nowMs,
    id: '',
    writer: '',
    mark: '',
    limits: limitsWith(config, features.enabled),
  };
  let reply: OperationReply | MissingSegment | ColdSegment;
  function* slices(): Slices<void> {
    const state = store.segments.stateOf(key, record, nowMs);
    const { results } = yield* applying(state, [operation], write, { key, scripts, random });
    reply = { type: 'operated', results: results[0]!, node: self, degraded: degraded === true };
  }
  const failed = (error: unknown): void => {
    reply =
      error instanceof MissingSegment || error instanceof ColdSegment ? error : crashed('refused');
    if (reply !== error) trace.log('error', 'coordinator.crashed', { error: String(error) });
  };
  const reading = store.segments.inMemory({ record, prefetched }, slices());
  turns.run(store.segments.pinning(key, record, reading), failed, () => {
    if (!(reply instanceof ColdSegment)) return done(reply);
    // A write in the meantime must not take away what the read has found (L6).
    const release = store.segments.pin(key, record);
    reply.prefetch(() => {
      compute(dependencies, operation, found, done, prefetched);
      release();
    });
  });
};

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
        if (outcome !== 'complete') return end(undefined);
        compute(dependencies, operation, found, (reply) => {
          if (isOver) return;
          if (!(reply instanceof MissingSegment)) end(reply);
          else if (ids.length < SINGLE_FETCHES_MAX) fetch([...ids, reply.id]);
          else end(undefined);
        });
      },
    });
  fetch([first]);
};
