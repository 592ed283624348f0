/** Tokens: what they open, how fast, how long. */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../../../src/adapters/node-digest.ts';
import { systemClock } from '../../../../src/adapters/system-clock.ts';
import { allows, parseGrant, parseTokens } from '../../../../src/core/access/access.ts';
import type { Role } from '../../../../src/core/access/access.ts';
import type { CoterieError } from '../../../../src/core/base/errors.ts';
import { keyOfBytes } from '../../../../src/core/base/ids.ts';
import { Rate } from '../../../../src/core/load/rate.ts';
import { accessBy, tokenHash } from '../../../../src/node/clients/client-api/client-access.ts';
import { roleOn } from '../../../../src/node/runtime/capability/client-requests.ts';
import { suite } from '../../../suite.ts';

const access = suite('client access');

const key = (text: string) => keyOfBytes(new TextEncoder().encode(text));
const get = (name: string) => roleOn('read', key(name));
const file = (roles: readonly string[], more = {}) => ({
  tokens: [{ name: 'shop', hash: tokenHash(nodeDigest, 'right'), roles, ...more }],
});

access('a grant covers its role and those below it, on the keys with its prefix', () => {
  const cases: readonly (readonly [string, Role, string | undefined, boolean])[] = [
    ['read', 'read', 'cart:1', true],
    ['read', 'write', 'cart:1', false],
    ['write', 'read', 'cart:1', true],
    ['write', 'admin', undefined, false],
    ['write:cart:', 'write', 'cart:1', true],
    ['write:cart:', 'read', 'cart:1', true],
    ['write:cart:', 'write', 'car', false],
    ['write:cart:', 'read', undefined, false],
    ['write:ü', 'write', 'über', true],
    ['admin', 'admin', undefined, true],
    ['admin', 'write', 'any', true],
  ];
  for (const [grant, role, name, expected] of cases) {
    const need = { type: 'role', role, ...(name === undefined ? {} : { key: key(name) }) } as const;
    assert.equal(allows([parseGrant(grant)], need), expected, `${grant} → ${role} ${name}`);
  }
  assert.equal(allows([], { type: 'anyone' }), true);
});

access('the tokens file is refused by entry and field', () => {
  const hash = 'a'.repeat(64);
  for (const [content, message] of [
    [null, /expected \{"tokens"/],
    [{ tokens: [{ hash, roles: ['read'] }] }, /^token 1: name/],
    [{ tokens: [{ name: 'x', hash: 'plain text', roles: ['read'] }] }, /^token 1: hash/],
    [{ tokens: [{ name: 'x', hash, roles: [] }] }, /^token 1: roles/],
    [{ tokens: [{ name: 'x', hash, roles: ['own'] }] }, /found "own"/],
    [{ tokens: [{ name: 'x', hash, roles: ['admin:cart'] }] }, /found "admin:cart"/],
    [{ tokens: [{ name: 'x', hash, roles: ['read'], expires: 'soon' }] }, /^token 1: expires/],
    [{ tokens: [{ name: 'x', hash, roles: ['read'], role: 'read' }] }, /unknown field role/],
    [{ tokens: [{ name: 'x', hash, roles: ['read'], requestsPerSecondMax: 0 }] }, /above 0/],
  ] as const) {
    assert.throws(() => parseTokens(content), { name: 'RangeError', message });
  }
});

access('no or wrong token: nobody is let in; a token taken back ends what it began', () => {
  let tokens = parseTokens(file(['read:cart:']));
  const admit = accessBy(() => tokens, { clock: systemClock, digest: nodeDigest });
  for (const token of [undefined, '', 'wrong', tokens[0]!.hash]) {
    assert.equal(admit(token), 'unauthorized');
  }
  const shop = admit('right');
  assert.ok(shop !== 'unauthorized');
  assert.equal(shop.refusalOf(get('cart:1')), undefined);
  const refusal = shop.refusalOf(get('user:1'));
  assert.ok(refusal !== 'unauthorized' && refusal?.code === 'FORBIDDEN');
  assert.ok(shop.isValid());
  tokens = [];
  assert.ok(!shop.isValid());
  assert.equal(shop.refusalOf(get('cart:1')), 'unauthorized');
});

access('a token ends when it expires', () => {
  let wallMs = 0;
  const clock = { ...systemClock, wallMs: () => wallMs };
  const tokens = parseTokens(file(['read'], { expires: '1970-01-01T00:00:10Z' }));
  const admit = accessBy(() => tokens, { clock, digest: nodeDigest });
  const shop = admit('right');
  assert.ok(shop !== 'unauthorized');
  assert.equal(shop.refusalOf(get('k')), undefined);
  wallMs = 10_000;
  assert.equal(shop.refusalOf(get('k')), 'unauthorized');
  assert.equal(admit('right'), 'unauthorized');
});

access('all connections of a token share its rate, and are told when to come back', () => {
  let nowMs = 0;
  const clock = { ...systemClock, monotonicMs: () => nowMs };
  const tokens = parseTokens(file(['read'], { requestsPerSecondMax: 2 }));
  const admit = accessBy(() => tokens, { clock, digest: nodeDigest });
  const [one, two] = [admit('right'), admit('right')];
  assert.ok(one !== 'unauthorized' && two !== 'unauthorized');
  assert.equal(one.refusalOf(get('k')), undefined);
  assert.equal(two.refusalOf(get('k')), undefined);
  const refusal = one.refusalOf(get('k'));
  assert.ok(refusal !== 'unauthorized' && refusal?.code === 'OVERLOADED');
  assert.equal(refusal.details['retryAfterMs'], 500);
  nowMs += 500;
  assert.equal(two.refusalOf(get('k')), undefined);
});

access('a batch is let in as a whole or takes nothing; a large one is paid for afterwards', () => {
  let nowMs = 0;
  const clock = { ...systemClock, monotonicMs: () => nowMs };
  const tokens = parseTokens(file(['read'], { requestsPerSecondMax: 10 }));
  const shop = accessBy(() => tokens, { clock, digest: nodeDigest })('right');
  assert.ok(shop !== 'unauthorized');
  const waitMs = (count: number): unknown => {
    const requests = Array.from({ length: count }, () => get('k'));
    const refusal = shop.refusalOf(requests.flat());
    return refusal === undefined ? 0 : (refusal as CoterieError).details['retryAfterMs'];
  };
  assert.deepEqual([waitMs(6), waitMs(6), waitMs(4)], [0, 200, 0]);
  nowMs += 1000;
  assert.deepEqual([waitMs(30), waitMs(1)], [0, 2100]);
  nowMs += 2100;
  assert.deepEqual([waitMs(1), waitMs(1)], [0, 100]);
});

access('a rate saves up one second at most', () => {
  const rate = new Rate(10, 0);
  const taken = (nowMs: number): number => {
    let count = 0;
    while (rate.take(10, nowMs) === 0) count += 1;
    return count;
  };
  assert.deepEqual([taken(0), taken(100), taken(60_000)], [10, 1, 10]);
  const seldom = new Rate(0.5, 0);
  assert.deepEqual(
    [seldom.take(0.5, 0), seldom.take(0.5, 0), seldom.take(0.5, 2000)],
    [0, 2000, 0],
  );
});

access.run();
