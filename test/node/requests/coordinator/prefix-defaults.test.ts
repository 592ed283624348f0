/** What a put gets that does not say otherwise, by the prefix of its key. */
import * as assert from 'node:assert/strict';
import { databaseKey } from '../../../../src/core/base/databases.ts';
import { keyOfText, putId } from '../../../../src/core/base/ids.ts';
import {
  defaultsOf,
  doubtsOfDefaults,
  parsePrefixDefaults,
  resolved,
} from '../../../../src/node/requests/coordinator/prefix-defaults.ts';
import type { ClientPut } from '../../../../src/node/requests/coordinator/prefix-defaults.ts';
import { suite } from '../../../suite.ts';

const defaults = suite('defaults by prefix');

const SET = parsePrefixDefaults(['s:=lww+ttl:1000', 's:long:=w:3+dw:1']);
const put = (key: string, more: Partial<ClientPut> = {}) => {
  const asked: ClientPut = {
    ...{ key: keyOfText(key), value: 'tombstone', contexts: [], writtenAt: 5000, attempt: 1 },
    ...{ putId: putId('0123456789abcdef'), strict: false, timeoutMs: 9 },
    ...more,
  };
  const usual = { w: 2, dw: 1, ...defaultsOf(SET, asked.key) };
  const { mode, expiresAt, w, dw } = resolved(asked, usual, 3);
  return { mode, expiresAt, w, dw };
};

defaults('a prefix holds in every database', () => {
  assert.equal(defaultsOf(SET, databaseKey(1, keyOfText('s:'))).ttlMs, 1000);
});

defaults('the longest prefix counts, as a whole', () => {
  const none = { mode: 'causal', expiresAt: undefined, w: 2, dw: 1 };
  assert.deepEqual(put('other'), none);
  assert.deepEqual(put('s:1'), { ...none, mode: 'last-write-wins', expiresAt: 6000 });
  assert.deepEqual(put('s:long:1'), { ...none, w: 3, dw: 1 });
});

defaults(
  'what a put says itself goes first: also that it never expires, or replaces only what it saw',
  () => {
    assert.equal(put('s:1', { expiresAt: 7 }).expiresAt, 7);
    assert.equal(put('s:1', { expiresAt: 'never' }).expiresAt, undefined);
    assert.equal(put('s:1', { onlyIf: 'seen' }).mode, 'causal');
    assert.equal(put('s:1', { onlyIf: 'absent' }).mode, 'last-write-wins');
    assert.equal(put('s:long:1', { dw: 0 }).dw, 0);
  },
);

defaults('a strict put has as many disks as acks, though its prefix wants fewer', () => {
  assert.equal(put('s:long:1', { strict: true }).dw, 3);
});

defaults('entries that no comma separates are accepted as one prefix, with a warning', () => {
  // A comma separates nothing inside an element of an array.
  for (const between of [' ', ';', '; ', '\n', '\r\n', '\t', '\u00a0', ',', '|', '+', '']) {
    for (const first of ['session:=ttl:30m', 's: = LWW', 'cart:=w:3+dw:1', 'page:=evict']) {
      const texts = [`${first}${between}cache:=evict`];
      assert.equal(parsePrefixDefaults(texts).length, 1);
      assert.match(doubtsOfDefaults(texts).join(), /is read as one prefix, .* commas/, texts[0]);
    }
  }
  assert.match(doubtsOfDefaults(['session:=tll:30m cache:=evict']).join(), /one prefix/);
});

defaults('a prefix may contain = or a space without a warning', () => {
  const texts = ['user=42:=lww', 'my cache:=evict', 'a;b=w:3', 'mode=r:=r:1', 's: = ttl:1h 30min'];
  assert.deepEqual(doubtsOfDefaults(texts), []);
});

defaults('a TTL without evict inside a cache gets a warning, in either order', () => {
  const texts = ['cache:=evict', 'cache:img:=ttl:1d'];
  for (const given of [texts, texts.toReversed()]) {
    assert.equal(
      defaultsOf(parsePrefixDefaults(given), keyOfText('cache:img:1')).evicts,
      undefined,
    );
    const [doubt, ...others] = doubtsOfDefaults(given);
    assert.match(doubt, /"cache:img:" are never evicted.* "cache:img:=ttl:1d\+evict"/);
    assert.deepEqual(others, []);
  }
});

defaults('other prefixes in and around a cache get no warning', () => {
  for (const other of ['cache:img:=ttl:1d+evict', 'cache:keep:=w:3', 'c=ttl:1d', 's:=ttl:1d'])
    assert.deepEqual(doubtsOfDefaults(['cache:=evict', other]), [], other);
  const ignored = doubtsOfDefaults(['cache:=lww', 'cache:=evict', 'cache:img:=ttl:1d']);
  assert.deepEqual(ignored, [
    'defaults "cache:=evict" is ignored, because "cache:=lww" has the same prefix',
  ]);
});

defaults.run();
