/** The client requests that read or write plain records, and what their replies show of them. */
import type { GetReply } from '../../../actors/get.ts';
import type { RangeReply } from '../../../actors/range.ts';
import type { NodeId } from '../../core/base/ids.ts';
import { rowKey } from '../../core/base/row-keys.ts';
import { whyNoGet } from '../../core/datatypes/collections.ts';
import { shownOf, shownUntil } from '../../core/datatypes/record-state.ts';
import { MissingSegment, orMissing } from '../../core/datatypes/segments/segment.ts';
import { asAnswer, decodeRecord, isTypedForm } from '../../core/record/record-bytes.ts';
import { EMPTY_RECORD, keyStateOf } from '../../core/record/record.ts';
import type {
  GetRequest,
  RangeRequest,
  ReplicaGetRequest,
  RowsReply,
  ValueReply,
} from '../../wire/client-messages.ts';
import type { FailedReply } from '../../wire/peer-messages.ts';
import { failedReply } from '../../wire/reply-codec.ts';
import { roleOn } from '../capability/client-requests.ts';
import type { Answer, ServedRequests } from '../capability/client-requests.ts';
import type { PeerClocks } from '../peers/peer-clocks.ts';
import type { Replica } from '../replica/replica.ts';
import type { RecordStore } from '../storage/record-store.ts';
import type { Ranges } from './ranges.ts';
import { failed } from './refusals.ts';
import type { Router } from './router.ts';

export type RecordRequestsDependencies = {
  readonly self: NodeId;
  readonly router: Router;
  readonly ranges: Ranges;
  readonly replica: Replica;
  readonly store: RecordStore;
  readonly clocks: Pick<PeerClocks, 'nowMs'>;
};

export const recordRequests = (dependencies: RecordRequestsDependencies): ServedRequests => {
  const { router, ranges } = dependencies;
  return {
    get: {
      needs: ({ key }) => roleOn('read', key),
      handle: (get, answer) =>
        router.get(get, (read) => answer(valueReply(dependencies, get, read))),
    },
    put: {
      needs: ({ key }) => roleOn('write', key),
      handle: (put, answer) => router.put(put, answer),
    },
    range: {
      needs: ({ group }) => roleOn('read', group),
      handle: (range, answer) =>
        ranges.read(range, (page) => answer(rowsReply(dependencies, range, page))),
    },
    'replica-get': {
      needs: ({ key }) => roleOn('read', key),
      handle: (get, answer) => replicaGet(dependencies, get, answer),
    },
    repair: {
      needs: ({ key }) => roleOn('read', key),
      handle: ({ key, timeoutMs }, answer) =>
        router.repair(key, timeoutMs, (read) =>
          answer(read.type === 'failed' ? read : { type: 'done' }),
        ),
    },
  };
};

const valueReply = (
  { self, replica, router, clocks, store }: RecordRequestsDependencies,
  { key, mode = router.readingModeOf(key), typed }: GetRequest,
  reply: GetReply,
): ValueReply | FailedReply => {
  if (reply.type === 'failed') return reply;
  const { fastest } = reply;
  const { record } = reply;
  const nowMs = clocks.nowMs();
  const source = store.segments.sourceOf(key);
  const shown = orMissing(() => shownOf(record, mode, nowMs, source));
  if (shown instanceof MissingSegment) return failedReply(shown);
  const { values, content } = shown;
  if (content !== undefined && content.type !== 'counter' && typed !== true) {
    const message = whyNoGet(key, content.type);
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
  const expiresAt = value.state === 'found' ? shownUntil(record, mode, nowMs, source) : undefined;
  const timed = expiresAt === undefined ? value : { expiresAt, ...value };
  return reply.degraded === true ? { ...timed, degraded: true } : timed;
};

const rowsReply = (
  { self, replica, router, clocks, store }: RecordRequestsDependencies,
  { group, mode = router.readingModeOf(group) }: RangeRequest,
  page: RangeReply,
): RowsReply | FailedReply => {
  if (page.type === 'failed') return page;
  const nowMs = clocks.nowMs();
  const rows: RowsReply['rows'][number][] = [];
  for (const { sort, record } of page.rows) {
    const key = rowKey(group, sort);
    const shown = orMissing(() => shownOf(record, mode, nowMs, store.segments.sourceOf(key)));
    if (shown instanceof MissingSegment) return failedReply(shown);
    const { values, content } = shown;
    if (values.length === 0 && content === undefined) continue;
    const context = replica.readerContext(key, record, page.fastest);
    rows.push(
      content === undefined ? { sort, values, context } : { sort, values, content, context },
    );
  }
  const deadRows = page.rows.length - rows.length;
  const reply = { type: 'rows', rows, next: page.next, node: self, deadRows } as const;
  return page.degraded ? { ...reply, degraded: true } : reply;
};

/** Answers as this replica alone, with a context. */
const replicaGet = (
  { self, replica, clocks }: RecordRequestsDependencies,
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
