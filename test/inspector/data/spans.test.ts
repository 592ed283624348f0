/** Spans of requests: whoever tells them, they are one trace, under the client's span if it has one. */
import * as assert from 'node:assert/strict';
import { parseTraceparent } from '../../../src/core/base/traceparent.ts';
import type { InspectionRecord } from '../../../src/inspector/data/records.ts';
import { spansOf } from '../../../src/inspector/data/spans.ts';
import { suite } from '../../suite.ts';

const spans = suite('spans of requests');

const TRACE = '4bf92f3577b34da6a3ce929d0e0e4736';
const PARENT = '00f067aa0ba902b7';

type Part = Partial<InspectionRecord> & Pick<InspectionRecord, 'node' | 'type' | 'what' | 'atMs'>;

const story = (cause: string): readonly InspectionRecord[] =>
  (
    [
      { node: 'n1', type: 'born', what: 'put', atMs: 1000.25, facts: { key: 'cart' } },
      { node: 'n1', type: 'state', what: 'writing', atMs: 1001 },
      { node: 'n1', type: 'sent', what: 'write', peer: 'n2', atMs: 1001 },
      { node: 'n2', type: 'heard', what: 'write', peer: 'n1', atMs: 1002, actor: 'replica' },
      { node: 'n2', type: 'sent', what: 'written', peer: 'n1', atMs: 1003, actor: 'replica' },
      { node: 'n1', type: 'did', what: 'reply', atMs: 1004, facts: { outcome: 'applied' } },
      { node: 'n1', type: 'ended', what: 'done', atMs: 1500 },
    ] satisfies Part[]
  ).map((part, seq) => ({ seq, cause, actor: 'put 17', ...part }));

const flat = (records: readonly InspectionRecord[]) =>
  spansOf(records).resourceSpans.flatMap(({ resource, scopeSpans }) =>
    scopeSpans.flatMap(({ spans: own }) =>
      own.map((span) => ({ ...span, node: resource.attributes[1]!.value.stringValue })),
    ),
  );

spans('a put is one span of its coordinator and one of each replica that heard it', () => {
  const [coordinator, replica, ...others] = flat(story('n1.17'));
  assert.deepEqual(others, []);
  assert.deepEqual([coordinator!.node, replica!.node], ['n1', 'n2']);
  assert.deepEqual([coordinator!.name, replica!.name], ['coterie put', 'replica write']);
  assert.equal(coordinator!.traceId, replica!.traceId);
  assert.match(coordinator!.traceId, /^[0-9a-f]{32}$/);
  assert.equal(coordinator!.parentSpanId, undefined);
  assert.equal(replica!.parentSpanId, coordinator!.spanId);
  assert.equal(coordinator!.startTimeUnixNano, '1000250000');
  assert.equal(coordinator!.endTimeUnixNano, '1004000000');
  assert.equal(coordinator!.status.code, 1);
});

spans('each node by itself tells the same ids', () => {
  const all = story('n1.17');
  const apart = ['n2', 'n1'].flatMap((id) => flat(all.filter(({ node }) => node === id)));
  const ids = (list: ReturnType<typeof flat>) => list.map(({ spanId }) => spanId).sort();
  assert.deepEqual(ids(apart), ids(flat(all)));
});

spans("a client's trace takes the request in", () => {
  const [coordinator] = flat(story(`n1.t1/00-${TRACE}-${PARENT}-01`));
  assert.equal(coordinator!.traceId, TRACE);
  assert.equal(coordinator!.parentSpanId, PARENT);
});

spans('a failed request is an error', () => {
  const failed = story('n1.17').map((each) =>
    each.what === 'reply' ? { ...each, facts: { outcome: 'QUORUM_FAILED' } } : each,
  );
  assert.equal(flat(failed)[0]!.status.code, 2);
});

/** Records of one cause, a millisecond apart, each as `node, actor, type, what` and further fields. */
const recorded = (cause: string, rows: readonly [string, string, string, string, object?][]) =>
  rows.map(([node, actor, type, what, more], seq) => ({
    seq,
    atMs: 1000 + seq,
    cause,
    node,
    actor,
    type,
    what,
    ...more,
  })) as InspectionRecord[];

/** Each span as `parent > span`, by node and name. */
const edgesOf = (records: readonly InspectionRecord[]): string[] => {
  const all = flat(records);
  const names = new Map(all.map(({ spanId, node, name }) => [spanId, `${node} ${name}`]));
  assert.equal(names.size, all.length, 'two spans have the same id');
  return all
    .map(({ spanId, parentSpanId = '' }) =>
      `${names.get(parentSpanId) ?? parentSpanId} > ${names.get(spanId)}`.trim(),
    )
    .sort();
};

const FORWARDED = recorded(`n1.t1/00-${TRACE}-${PARENT}-01`, [
  ['n1', 'client', 'asked', 'delete'],
  ['n1', 'forward 5', 'born', 'forward'],
  ['n1', 'forward 5', 'sent', 'forward', { peer: 'n2', request: 5 }],
  ['n2', 'router', 'heard', 'forward', { peer: 'n1', request: 5 }],
  ['n2', 'put 8', 'born', 'put'],
  ['n2', 'put 8', 'sent', 'relay', { peer: 'm1', request: 0 }],
  ['m1', 'replica', 'heard', 'relay', { peer: 'n2', request: 0 }],
  ['m1', 'replica', 'sent', 'write', { peer: 'm2', request: 0 }],
  ['m2', 'replica', 'heard', 'write', { peer: 'm1', request: 0 }],
  ['n1', 'client', 'answered', 'applied', { facts: { outcome: 'applied' } }],
]);

spans("the client's request is the root, and each span is beneath the one that asked", () => {
  assert.deepEqual(edgesOf(FORWARDED), [
    `${PARENT} > n1 request delete`,
    'm1 replica relay > m2 replica write',
    'n1 coterie forward > n2 coterie put',
    'n1 request delete > n1 coterie forward',
    'n2 coterie put > m1 replica relay',
  ]);
});

spans("a span whose asker's records are missing is beneath the request", () => {
  const edges = edgesOf(FORWARDED.filter(({ node }) => node !== 'n2'));
  assert.ok(edges.includes('n1 request delete > m1 replica relay'), String(edges));
});

spans('two coordinators of one kind on a node keep their replicas apart', () => {
  const all = flat(
    recorded('n1.1', [
      ['n1', 'get 5', 'born', 'get'],
      ['n1', 'get 6', 'born', 'get'],
      ['n1', 'get 5', 'sent', 'read', { peer: 'n2', request: 5 }],
      ['n1', 'get 6', 'sent', 'read', { peer: 'n2', request: 6 }],
      ['n2', 'replica', 'heard', 'read', { peer: 'n1', request: 5 }],
      ['n2', 'replica', 'heard', 'read', { peer: 'n1', request: 6 }],
      ['n2', 'replica', 'sent', 'refused', { peer: 'n1', request: 5 }],
    ]),
  );
  assert.equal(new Set(all.map(({ spanId }) => spanId)).size, 4);
  assert.deepEqual(
    all.slice(2).map(({ parentSpanId, status }) => [parentSpanId, status.code]),
    [
      [all[0]!.spanId, 2],
      [all[1]!.spanId, 1],
    ],
  );
});

spans('a batch is in the trace of its first request, and the second links to it', () => {
  const member = (cause: string) =>
    recorded(cause, [
      ['n1', 'client', 'asked', 'incr'],
      ['n1', 'client', 'did', 'batch.started', { facts: { story: 'n1.3' } }],
    ]);
  const batch = recorded('n1.3', [['n1', 'operation 9', 'born', 'operation']]);
  const [first, second, shared] = flat([...member('n1.1'), ...member('n1.2'), ...batch]);
  assert.deepEqual([shared!.traceId, shared!.parentSpanId], [first!.traceId, first!.spanId]);
  assert.deepEqual(first!.links, []);
  assert.deepEqual(second!.links, [{ traceId: first!.traceId, spanId: shared!.spanId }]);
});

spans('codes, refusals and crashes are errors, and a missing reply is not', () => {
  const statusAfter = (type: string, what: string, facts?: object) =>
    flat(
      recorded('n1.1', [
        ['n1', 'scan 1', 'born', 'scan'],
        ['n1', 'scan 1', type, what, { facts }],
      ]),
    )[0]!.status;
  const replied = (facts: object) => statusAfter('did', 'reply', facts);
  assert.deepEqual(replied({ outcome: 'page' }), { code: 1 });
  assert.deepEqual(replied({ outcome: 'TIMEOUT', message: 'late' }), { code: 2, message: 'late' });
  assert.deepEqual(replied({ outcome: 'wrong type' }), { code: 2, message: 'wrong type' });
  assert.deepEqual(statusAfter('ended', 'crashed'), { code: 2, message: 'crashed' });
  assert.deepEqual(statusAfter('ended', 'done'), { code: 0 });
});

spans('a traceparent is read as the standard says, and nothing else is one', () => {
  assert.deepEqual(parseTraceparent(`00-${TRACE}-${PARENT}-01`), {
    traceId: TRACE,
    spanId: PARENT,
    sampled: true,
  });
  assert.equal(parseTraceparent(`00-${TRACE}-${PARENT}-00`)!.sampled, false);
  assert.ok(parseTraceparent(`cc-${TRACE}-${PARENT}-01-what-comes-later`));
  for (const wrong of [
    '',
    `ff-${TRACE}-${PARENT}-01`,
    `00-${'0'.repeat(32)}-${PARENT}-01`,
    `00-${TRACE}-${'0'.repeat(16)}-01`,
    `00-${TRACE.toUpperCase()}-${PARENT}-01`,
    `00-${TRACE}-${PARENT}-01-more`,
    `00-${TRACE}-${PARENT}`,
  ]) {
    assert.equal(parseTraceparent(wrong), undefined, wrong);
  }
});

spans.run();
