/** What is exactly as large as the protocol allows is taken, and one more is not. */
import * as assert from 'node:assert/strict';
import { CONTEXT_BYTES_MAX } from '../../src/core/record/context.ts';
import { KEY_BYTES_MAX, keyOfText, putId } from '../../src/core/base/ids.ts';
import type { Key } from '../../src/core/base/ids.ts';
import { encodeCbor } from '../../src/wire/cbor.ts';
import { CONTEXTS_MAX, MANY_MAX, OPS } from '../../src/wire/client-messages.ts';
import type { ClientRequest, PutRequest } from '../../src/wire/client-messages.ts';
import { decodeClientRequest } from '../../src/wire/request-decoder.ts';
import { encodeClientRequest } from '../../src/wire/request-encoder.ts';
import { suite } from '../suite.ts';

const limits = suite('limits of requests');

const VALUE_BYTES_MAX = 1000;
const bytes = (length: number): Uint8Array => new Uint8Array(length);
const putWith = (fields: Partial<PutRequest>): PutRequest => ({
  ...{ type: 'put', key: keyOfText('k'), value: bytes(1), contexts: [] },
  ...{ putId: putId('0123456789abcdef'), writtenAt: 1, attempt: 1, strict: false, timeoutMs: 9 },
  ...fields,
});
const codeOf = (request: ClientRequest): string => {
  const wants = { valueBytesMax: VALUE_BYTES_MAX, requestTimeoutMs: 5000 };
  const decoded = decodeClientRequest(encodeClientRequest(1, request), wants);
  return decoded.type === 'bad' ? decoded.error.code : decoded.type;
};

const sized: readonly [string, number, string, (size: number) => ClientRequest][] = [
  ['a key', KEY_BYTES_MAX, 'KEY_TOO_LONG', (n) => putWith({ key: 'k'.repeat(n) as Key })],
  ['a value', VALUE_BYTES_MAX, 'VALUE_TOO_LARGE', (n) => putWith({ value: bytes(n) })],
  ['a context', CONTEXT_BYTES_MAX, 'BAD_CONTEXT', (n) => putWith({ contexts: [bytes(n)] })],
  [
    'the contexts of a put',
    CONTEXTS_MAX,
    'BAD_ARGUMENT',
    (n) => putWith({ contexts: Array.from({ length: n }, () => bytes(1)) }),
  ],
  [
    'many puts',
    MANY_MAX,
    'BAD_ARGUMENT',
    (n) => ({ type: 'put-many', requests: Array.from({ length: n }, () => putWith({})) }),
  ],
];
for (const [what, most, code, requestOf] of sized) {
  limits(`${what} may have ${most}, and no more`, () => {
    assert.deepEqual([codeOf(requestOf(most)), codeOf(requestOf(most + 1))], ['request', code]);
  });
}

limits('a trace that is too long is passed over, and the request taken', () => {
  for (const [length, taken] of [
    [128, true],
    [129, false],
  ] as const) {
    const frame = encodeClientRequest(1, putWith({ traceparent: 'x'.repeat(length) }));
    const decoded = decodeClientRequest(frame, { valueBytesMax: 9, requestTimeoutMs: 9 });
    assert.ok(decoded.type === 'request');
    assert.equal('traceparent' in decoded.request, taken);
  }
});

limits('an option counts only under its exact name', () => {
  const getWith = (options: object) => {
    const frame = encodeCbor([OPS.get, 1, bytes(1), options]);
    const decoded = decodeClientRequest(frame, { valueBytesMax: 1, requestTimeoutMs: 5000 });
    assert.ok(decoded.type === 'request' && decoded.request.type === 'get');
    return [decoded.request.r, decoded.request.timeoutMs];
  };
  assert.deepEqual(getWith({ r: 3, timeout: 7 }), [3, 7]);
  const alike = { s: 3, rr: 3, '': 3, timeouT: 7, Timeout: 7, timeou: 7, timeouts: 7 };
  assert.deepEqual(getWith(alike), [undefined, 5000]);
});

limits.run();
