/** What a client is told of a record: nothing that has expired, whoever read it. */
import * as assert from 'node:assert/strict';
import { Deadline } from '../../../../src/core/base/deadline.ts';
import { actorId, keyOfText, nodeId, putId, startId } from '../../../../src/core/base/ids.ts';
import { decodeRecord, encodeRecord } from '../../../../src/core/record/record-bytes.ts';
import { EMPTY_RECORD, liveSiblings } from '../../../../src/core/record/record.ts';
import type { RecordOfKey } from '../../../../src/core/record/record.ts';
import { NO_PUTS } from '../../../../src/core/record/seen-puts.ts';
import { CapabilitySet } from '../../../../src/node/runtime/capability/capability-set.ts';
import { clientApi } from '../../../../src/node/clients/client-api/client-api-capability.ts';
import { anyRequest } from '../../../../src/node/clients/client-api/client-handler.ts';
import { recordRequests } from '../../../../src/node/requests/coordinator/record-requests.ts';
import type { HandledReply, HandledRequest } from '../../../../src/wire/client-messages.ts';
import { suite } from '../../../suite.ts';

const handlers = suite('what clients are told');

const stages = { flushOperations: () => undefined };
const DEADLINE = new Deadline({ nowMs: () => 0, stalls: () => 0 }, 1000);

const GET = { type: 'get', key: keyOfText('k'), strict: false, timeoutMs: 1000 } as const;
const actor = actorId(startId('0123456789abcdef'), 1);
const mortal: RecordOfKey = {
  vector: [{ actor, n: 1, time: 1 }],
  siblings: [
    {
      ...{ dot: { actor, n: 1, time: 1 }, putId: putId('0000000000000001'), writtenAt: 1 },
      ...{ expiresAt: 100, value: new Uint8Array([7]) },
    },
  ],
  seen: NO_PUTS,
};

const clientHandler = (parts) => {
  const capabilities = new CapabilitySet();
  const requestPart = anyRequest(
    {
      ...parts,
      line: { takes: () => false },
      gate: { holds: () => false },
      stages,
      ring: {},
      features: { enabled: [] },
    },
    capabilities,
  );
  const status = { handle: (_, answer) => answer({ type: 'status-is' }) };
  capabilities.add({ requests: { ...recordRequests(parts), status } });
  capabilities.add(clientApi({ activity: {}, requestPart }));
  return requestPart;
};

/** The answer of a node that holds `record`, at that time. */
const told = (
  request: HandledRequest,
  { record = mortal, nowMs = 0, state = 'serving' } = {},
): HandledReply => {
  const replies: HandledReply[] = [];
  const handler = clientHandler({
    ...{ self: nodeId('n1'), state: () => state },
    clocks: { nowMs: () => nowMs },
    store: { segments: { sourceOf: () => undefined } },
    router: {
      readingModeOf: () => 'causal',
      get: (_, __, reply) => reply({ type: 'value', record, fastest: nodeId('n1') }),
    },
    replica: {
      contexts: { ofRecord: () => new Uint8Array([1]) },
      receive: (_: unknown, reply: (answer: object) => void) =>
        reply({ type: 'answer', role: 'owner', record: encodeRecord(record, 'with-values') }),
    },
  });
  handler.handle(request, (reply) => replies.push(reply), DEADLINE);
  assert.equal(replies.length, 1);
  return replies[0]!;
};

handlers('a value is found until it has expired, and then deleted, not never seen', () => {
  const stateAt = (nowMs: number, record = mortal) => {
    const reply = told(GET, { record, nowMs });
    return reply.type === 'value' && [reply.state, reply.values.length];
  };
  assert.deepEqual(stateAt(99), ['found', 1]);
  assert.deepEqual(stateAt(100), ['deleted', 0]);
  assert.deepEqual(stateAt(100, { ...mortal, siblings: [] }), ['deleted', 0]);
  assert.deepEqual(stateAt(100, EMPTY_RECORD), ['never-seen', 0]);
});

handlers('a client that reads from the replicas itself gets nothing that has expired', () => {
  const request = { type: 'replica-get', key: GET.key, want: 'with-values' } as const;
  const liveAt = (nowMs: number) => {
    const reply = told(request, { nowMs });
    return reply.type === 'replica-is' && liveSiblings(decodeRecord(reply.record!)).length;
  };
  assert.deepEqual([liveAt(99), liveAt(100)], [1, 0]);
});

handlers('many requests are done when the last is answered, whichever it is', () => {
  const waiting: ((answer: object) => void)[] = [];
  const handler = clientHandler({
    state: () => 'serving',
    router: { put: (_, __, reply) => waiting.push(reply) },
  });
  const heard: (string | number)[] = [];
  handler.handle(
    { type: 'put-many', requests: Array(3).fill({ type: 'put', key: GET.key }) },
    (reply) => heard.push(reply.type === 'part' ? reply.index : reply.type),
    DEADLINE,
  );
  for (const place of [2, 0, 1]) waiting[place]!({ type: 'applied' });
  assert.deepEqual(heard, [2, 0, 1, 'done']);
});

handlers('a node that does not serve yet still tells how it is', () => {
  const codeOf = (reply: HandledReply) => ('code' in reply ? reply.code : reply.type);
  assert.equal(codeOf(told(GET, { state: 'joining' })), 'NOT_READY');
  assert.equal(codeOf(told({ type: 'status' }, { state: 'joining' })), 'status-is');
});

handlers('a batch needs a grant for each of its keys', () => {
  const requests = ['a', 'b'].map((key) => ({ type: 'put', key }));
  const needs = clientHandler({}).needs({ type: 'put-many', requests });
  assert.deepEqual(
    needs.map(({ role, key }) => `${role} ${key}`),
    ['write a', 'write b'],
  );
});

handlers('the wait for a cluster feature counts towards the timeout of a write', () => {
  let nowMs = 0;
  const [handled, enabled] = [[], []];
  const whenEnabled = (feature, _, done) => {
    nowMs += 2000;
    enabled.push(feature);
    done();
  };
  const served = {
    feature: () => 'datatypes',
    handle: (_, __, { leftMs }) => handled.push(leftMs),
  };
  const clock = { nowMs: () => nowMs, stalls: () => 0 };
  const { handle } = anyRequest(
    {
      line: { takes: () => false },
      state: () => 'serving',
      stages,
      ring: {},
      features: { enabled, whenEnabled },
    },
    { intercept: () => false, served: () => served },
  );
  for (const timeoutMs of [3000, 2100, 1000]) {
    enabled.length = 0;
    handle({ type: 'put' }, ({ code }) => handled.push(code), new Deadline(clock, timeoutMs));
  }
  assert.deepEqual(handled, [1000, 'TIMEOUT', 'TIMEOUT']);
});

handlers.run();
