import * as assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { contentOf, expiryOf } from '../../../src/core/datatypes/content.ts';
import { applyOperations } from '../../../src/core/datatypes/operation.ts';
import { decodeState, encodeState } from '../../../src/core/datatypes/state-bytes.ts';
import { mergeStates } from '../../../src/core/datatypes/state-merge.ts';
import { EMPTY_STATE } from '../../../src/core/datatypes/state.ts';
import { assertProperty, suite } from '../../suite.ts';

const states = suite('typed states');

const LIMITS = { valueBytesMax: 1000, membersMax: 10, resultBytesMax: 10_000 };
const NOW_MS = 1_000_000;
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];
const idOf = (number) => number.toString(16).padStart(16, '0');

let writes = 0;

const outcomeOf = (state, writer, line, nowMs = NOW_MS, more = {}) => {
  const commands = line.split('; ').map((command) => {
    const [name, ...args] = command.split(' ');
    return { name, args: args.map((arg) => encoder.encode(arg)) };
  });
  const id = idOf(++writes);
  const write = { nowMs, id, writer: idOf(writer), mark: id, limits: LIMITS, ...more };
  return applyOperations(state, [{ commands, stopsAtError: false }], write, { key: 'k' });
};

const after = (...args) => outcomeOf(...args).state;

const shown = (state, nowMs = NOW_MS) => {
  const content = contentOf(state, nowMs);
  if (content.type === 'string') return decoder.decode(content.value);
  if (content.type === 'counter') return Number(content.value);
  if (content.type === 'set') return content.members.map((it) => decoder.decode(it)).toSorted();
  if (content.type === 'none') return null;
  return Object.fromEntries(content.fields.map((pair) => pair.map((it) => decoder.decode(it))));
};

/** Writer 1 runs `common`; then 2 runs `left`, and 1 runs `right` a moment later. */
const concurrently = (common, left, right) => {
  const base = after(EMPTY_STATE, 1, common, NOW_MS - 2);
  return mergeStates(after(base, 2, left, NOW_MS - 1), after(base, 1, right));
};

for (const [rule, common, left, right, expected] of [
  ['the later string wins', 'set a', 'set b', 'set c', 'c'],
  ['a SET beats a delete that did not see it', 'set a', 'set b', 'del', 'b'],
  ['increments add up', 'incrby 10', 'incrby 5', 'decrby 2', 13],
  ['a SET is the base of the increments it did not see', 'incrby 10', 'set 100', 'incr', 101],
  ['a delete takes the base and increments that it saw', 'set 5; incr', 'del', 'incrby 3', 3],
  ['a string that is no integer hides increments', 'incr', 'set text', 'incr', 'text'],
  ['an add beats a remove', 'sadd a b', 'srem a b', 'sadd a', ['a']],
  ['a delete takes only the members that it saw', 'sadd a', 'del', 'sadd b', ['b']],
  ['the later value of a field wins', 'hset f 0', 'hset f 1 g 1', 'hset f 2', { f: '2', g: '1' }],
  ['setting a field beats removing it', 'hset f 0 g 0', 'hdel f g', 'hset f 1', { f: '1' }],
  ['increments of a field add up', 'hset f 10', 'hincrby f 1', 'hincrby f 2', { f: '13' }],
  ['a removed field keeps only new increments', 'hincrby f 9', 'hdel f', 'hincrby f 1', { f: '1' }],
  ['a touch does not bring back a string', 'set a', 'del', 'expire 100', null],
  ['nor a counter', 'incr; expire 5', 'del', 'persist', null],
  ['nor a map', 'hset f 1', 'del', 'expire 100', null],
  ['nor a key that was set again and expired', 'set a', 'del; set b; del', 'expire 9', null],
  ['a set hides a string', 'del', 'sadd a', 'set b', ['a']],
  ['a map hides a set', 'del', 'hset f 1', 'sadd a', { f: '1' }],
]) {
  states(rule, () => assert.deepEqual(shown(concurrently(common, left, right)), expected));
}

for (const [common, left, right, seconds] of [
  ['set a', 'expire 100', 'expire 10', 100],
  ['set a EX 5', 'persist', 'expire 10', Infinity],
  ['set a', 'set b EX 100', 'set c EX 10', 100],
  ['set 1', 'expire 10', 'incr', 10],
  ['set a EX 100', 'expire 10', 'strlen', 10],
  ['sadd a; expire 100', 'expire 10', 'sadd b', 10],
  ['sadd a; expire 10', 'del', 'sadd b', 10],
]) {
  states(`after "${common}", "${left}" beside "${right}" leaves ${seconds} s`, () => {
    const at = expiryOf(concurrently(common, left, right));
    assert.equal(Math.round((at - NOW_MS) / 1000), seconds);
  });
}

states('a hidden type does not show once the other one is empty', () => {
  assert.equal(shown(after(concurrently('del', 'sadd a', 'set b'), 1, 'srem a')), null);
});

states('a set refuses members past its limit, changes nothing, and points to groups', () => {
  const full = after(EMPTY_STATE, 1, 'sadd 0 1 2 3 4 5 6 7 8');
  const { state, results } = outcomeOf(full, 1, 'sadd 9 10');
  assert.equal(state, full);
  assert.match(results[0][0].text, /^TOOLARGE the set .* 10 members .* group/);
  assert.equal(shown(after(full, 1, 'srem 0; sadd 9 10')).length, 10);
});

states('a default time-to-live applies to a key without an expiry, but not after PERSIST', () => {
  const withDefault = (state, line) => after(state, 1, line, NOW_MS, { defaultTtlMs: 500 });
  const counted = withDefault(EMPTY_STATE, 'incr');
  assert.equal(expiryOf(counted), NOW_MS + 500);
  assert.equal(expiryOf(withDefault(counted, 'set a EX 9')), NOW_MS + 9000);
  assert.equal(expiryOf(withDefault(withDefault(counted, 'persist'), 'incr')), Infinity);
});

const LINES = [
  'set 1',
  'set x',
  'set 7 PX 40',
  'set y KEEPTTL',
  'append 0',
  'incr',
  'decrby 3',
  'del',
  'sadd a',
  'sadd a b',
  'srem a',
  'srem b',
  'hset f 1',
  'hset g x',
  'hdel f',
  'hincrby f 2',
  'pexpire 20',
  'pexpire 90',
  'persist',
  'incr; del; incr',
  'hincrby f 1; hdel f',
];

const replica = fc.integer({ min: 0, max: 2 });
const historyOf = (line) =>
  fc.array(
    fc.record({ at: replica, from: replica, line, skewMs: fc.nat(30), restart: fc.nat(9) }),
    {
      minLength: 10,
      maxLength: 40,
    },
  );

/** Every state that three replicas go through, each merging another's before it writes. */
const statesIn = (history) => {
  const [now, writers, all] = [[EMPTY_STATE, EMPTY_STATE, EMPTY_STATE], [1, 2, 3], []];
  for (const [step, { at, from, line, skewMs, restart }] of history.entries()) {
    if (restart === 0) writers[at] += 3;
    now[at] = after(mergeStates(now[at], now[from]), writers[at], line, step * 5 + skewMs + 1);
    all.push(now[at]);
  }
  return all;
};

const three = fc
  .tuple(historyOf(fc.constantFrom(...LINES)), fc.nat(), fc.nat(), fc.nat())
  .map(([history, ...picks]) => {
    const all = statesIn(history);
    return picks.map((pick) => all[pick % all.length]);
  });

const holds = (name, arbitrary, check) =>
  states(name, () => assertProperty(fc.property(arbitrary, check), { numRuns: 600 }));

holds('the merge is commutative', three, ([a, b]) =>
  assert.deepEqual(mergeStates(a, b), mergeStates(b, a)),
);

holds('the merge is associative', three, ([a, b, c]) =>
  assert.deepEqual(mergeStates(mergeStates(a, b), c), mergeStates(a, mergeStates(b, c))),
);

holds('the merge is idempotent', three, ([a, b]) => {
  const both = mergeStates(a, b);
  assert.deepEqual(mergeStates(a, a), a);
  assert.deepEqual(mergeStates(both, a), both);
});

holds('a state is read back as it was written', three, ([a, b]) => {
  const state = mergeStates(a, b);
  assert.deepEqual(decodeState(encodeState(state)), state);
});

holds(
  'a counter is the sum of the increments that no delete saw',
  historyOf(fc.constantFrom('incrby', 'incrby', 'incrby', 'del')),
  (history) => {
    const seen = [0n, 0n, 0n];
    let deleted = 0n;
    const lines = history.map((step, index) => {
      const bit = 1n << BigInt(index);
      seen[step.at] |= seen[step.from];
      if (step.line === 'del') deleted |= seen[step.at];
      else seen[step.at] |= bit;
      return step.line === 'del' ? step : { ...step, line: `incrby ${bit}` };
    });
    const total = (seen[0] | seen[1] | seen[2]) & ~deleted;
    assert.equal(shown(statesIn(lines).reduce(mergeStates)) ?? 0, Number(total));
  },
);

states('bytes that are cut short or too many are refused', () => {
  const bytes = encodeState(concurrently('set 1 EX 9; incr', 'hincrby f 1', 'del; sadd a'));
  for (let length = 0; length < bytes.length; length++) {
    assert.throws(() => decodeState(bytes.subarray(0, length)), RangeError);
  }
  assert.throws(() => decodeState(Uint8Array.of(...bytes, 0)), RangeError);
});

states.run();
