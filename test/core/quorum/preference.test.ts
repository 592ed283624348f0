/** Preference lists: owners, then whom a clockwise walk meets; and in which order a reader asks. */
import * as assert from 'node:assert/strict';
import { nodeId, partitionId } from '../../../src/core/base/ids.ts';
import type { NodeId } from '../../../src/core/base/ids.ts';
import {
  preferenceList,
  readersIn,
  scribesInTurn,
  turnAt,
  turnsFrom,
  writesIn,
} from '../../../src/core/quorum/preference.ts';
import type { Health } from '../../../src/core/ring/suspicion.ts';
import { suite } from '../../suite.ts';

const preference = suite('preference lists');

const named = (names: string): readonly NodeId[] => [...names].map(nodeId);
const table = ['abc', 'bcd', 'cde', 'eab'].map(named);
const members = new Set(named('abcdefg'));

const listAt = (partition: number, health: Readonly<Record<string, Health>> = {}) =>
  preferenceList(table, partitionId(partition), members, (node) => health[node] ?? 'healthy');
const namesIn = (list: readonly { readonly node: NodeId }[]): string =>
  list.map(({ node }) => node).join('');

preference('begin with the owners; fallbacks follow clockwise, those that own nothing last', () => {
  for (const [partition, expected] of [
    [0, 'abc defg'],
    [1, 'bcd eafg'],
    [2, 'cde abfg'],
    [3, 'eab cdfg'],
  ] as const) {
    const list = listAt(partition);
    const roles = ['owner', 'fallback'].map((role) =>
      namesIn(list.filter((entry) => entry.role === role)),
    );
    assert.equal(roles.join(' '), expected);
    assert.equal(namesIn(list), expected.replace(' ', ''), 'in that order');
  }
});

preference('a newcomer is found without a walk around a large ring', () => {
  let looks = 0;
  const large = new Proxy(
    Array.from({ length: 65_536 }, () => named('abc')),
    { get: (rows, at, self) => (looks++, Reflect.get(rows, at, self)) },
  );
  const list = preferenceList(large, partitionId(9), members, () => 'healthy');
  assert.equal(namesIn(list), 'abcdefg');
  assert.ok(looks < 1000, `${looks} looks at the ring`);
});

preference(
  'a reader asks owners first, then the healthy, then itself, and nobody who is down',
  () => {
    for (const [self, health, expected] of [
      ['a', {}, 'abcdefg'],
      ['c', {}, 'cabdefg'],
      ['e', {}, 'abcedfg'],
      ['c', { a: 'suspect' }, 'cbadefg'],
      ['b', { a: 'down', c: 'suspect', d: 'suspect' }, 'bcefgd'],
      ['g', { a: 'suspect', b: 'suspect', c: 'suspect', e: 'down' }, 'abcgdf'],
    ] as const) {
      assert.equal(namesIn(readersIn(listAt(0, health), nodeId(self))), expected, self);
    }
  },
);

preference(
  'a put goes to the owners, to who stands in for one that is down, and to newcomers',
  () => {
    for (const [self, health, newcomers, asked, spares, arriving] of [
      ['a', {}, '', 'a b c', 'defg', ''],
      ['a', { b: 'suspect', d: 'suspect' }, '', 'a b c', 'defg', ''],
      ['a', { b: 'down', d: 'down' }, '', 'a e c', 'fg', ''],
      ['e', {}, '', 'a b c', 'edfg', ''],
      ['e', { a: 'down', c: 'down' }, '', 'e b d', 'fg', ''],
      ['a', { c: 'down' }, 'de', 'a b f', 'g', 'de'],
      ['d', {}, 'de', 'a b c', 'dfg', 'e'],
      ['a', { b: 'down', c: 'down', f: 'down', g: 'down' }, 'de', 'a d e', '', 'de'],
      ['a', { b: 'down', c: 'down', e: 'down', f: 'down', g: 'down' }, 'de', 'a d ', '', 'de'],
    ] as const) {
      const plan = writesIn(listAt(0, health), named(newcomers), nodeId(self));
      assert.equal(plan.slots.map((slot) => slot.asked.join('')).join(' '), asked, self);
      assert.equal(plan.slots.map(({ owner }) => owner).join(''), 'abc');
      assert.equal(plan.spares.join(''), spares, self);
      assert.equal(plan.newcomers.join(''), arriving, self);
    }
  },
);

const ids = named('abcdefg');

preference('in a turn all nodes read from the same owner first, where that is as good', () => {
  const firstOf = (self: string, turn: number, health = {}): string => {
    const owners = listAt(0, health).filter(({ role }) => role === 'owner');
    return namesIn(readersIn(owners, nodeId(self), turnsFrom(turn, ids)));
  };
  const turns = [0, 1, 2, 3, 7];
  assert.deepEqual(
    turns.map((turn) => ['a', 'b', 'c', 'g'].map((self) => firstOf(self, turn)).join(' ')),
    // By turns of a, b, c, d (who owns nothing here: the next is a again), and a.
    ['abc bac cab abc', 'abc bca cba bca', 'acb bca cab cab', 'abc bac cab abc', 'abc bac cab abc'],
  );
  assert.equal(firstOf('b', 0, { a: 'suspect' }), 'bca', 'who is suspect has no turn');
});

preference('in a turn the same disk comes first, but none that is far away', () => {
  const scribes = named('bac');
  const inTurn = (turn: number, near = 'abc'): string =>
    scribesInTurn(scribes, (node) => near.includes(node), turnsFrom(turn, ids)).join('');
  assert.deepEqual(
    [0, 1, 2, 3, 6, 7].map((turn) => inTurn(turn)),
    ['abc', 'bca', 'cab', 'abc', 'abc', 'abc'],
  );
  assert.equal(inTurn(2, 'b'), 'bac');
  assert.equal(inTurn(2, 'bc'), 'cba');
});

preference('turns are counted alike on all nodes, also by a clock that is far off', () => {
  assert.equal(turnAt(5000), turnAt(5999));
  assert.equal(turnAt(6000), turnAt(5000) + 1);
  const until = turnsFrom(turnAt(-1500), ids);
  assert.deepEqual(ids.map(until).sort(), [0, 1, 2, 3, 4, 5, 6]);
});

preference.run();
