/** Rows and ranges, through real clients of a simulated cluster. */
import * as assert from 'node:assert/strict';
import { json } from '../../../src/client/datatypes/codecs.ts';
import { sortKey } from '../../../src/client/datatypes/sort-keys.ts';
import { suite } from '../../suite.ts';
import { simulated } from '../simulated.ts';

const groups = suite('groups');

const all = async (iterable) => {
  const found = [];
  for await (const each of iterable) found.push(each);
  return found;
};
const textOf = (bytes) => new TextDecoder().decode(bytes);

groups('a row is a record of its own, beside its neighbours and the plain key of its group', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    await client.put('room', 'plain');
    await client.put(['room', ''], 'empty');
    await client.put(['room', 'alice'], 'a');
    await client.put(['room', 'alice'], 'b');
    await client.put(['room', 'bob'], 'c');
    const alice = await client.get(['room', 'alice']);
    assert.deepEqual(alice.texts().toSorted(), ['a', 'b']);
    await assert.rejects(client.put(['room', 'bob'], 'd', { context: alice.context }), {
      code: 'CONTEXT_KEY_MISMATCH',
      message: /\["room", "bob"\]/,
    });
    await assert.rejects(client.put(['room', 'bob'], 'd', { ifAbsent: true }), {
      code: 'CONDITION_NOT_MET',
    });
    await client.delete(['room', 'alice']);
    const got = await all(client.getMany(['room', ['room', ''], ['room', 'alice']]));
    const texts = got.toSorted((a, b) => a.index - b.index).map(({ values }) => values.text());
    assert.deepEqual(texts, ['plain', 'empty', undefined]);
    assert.deepEqual((await all(client.scan())).map(textOf), ['room']);
  }, 5),
);

groups('a bad key of a row gets an error that names the fault', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    for (const [key, code, message] of [
      [['', 'a'], 'KEY_EMPTY', /a group must be 1-1024 bytes/],
      [['g'.repeat(1000), 's'.repeat(25)], 'KEY_TOO_LONG', /together, found 1000 and 25/],
      [['g'], 'BAD_ARGUMENT', /\[group, sort\]/],
      [['g', 7], 'BAD_ARGUMENT', /a sort key: expected text or bytes/],
    ]) {
      await assert.rejects(client.put(key, 'v'), { code, message });
    }
    await client.put(['g'.repeat(1000), 's'.repeat(24)], 'v');
  }),
);

const sortsOf = async (rows) => (await all(rows)).map(({ sort }) => textOf(sort)).join(' ');

const fill = async (client, group, sorts, options = {}) => {
  const entries = sorts.map((sort) => ({ key: [group, sort], value: `"${sort}"` }));
  for (const { error } of await all(client.putMany(entries, options))) assert.ifError(error);
};

groups('a range keeps to its group and bounds, in both directions and over many pages', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    await fill(client, 'room', ['b', 'a', 'ba', 'c', 'bb', 'd'], { dw: 0 });
    await fill(client, 'roo', ['ma', 'z']);
    await fill(client, 'rooma', ['a']);
    for (const pageSize of [undefined, 1, 2]) {
      const read = (options) => sortsOf(client.range('room', { pageSize, ...options }));
      assert.equal(await read({}), 'a b ba bb c d');
      assert.equal(await read({ from: 'b', to: 'c' }), 'b ba bb');
      assert.equal(await read({ from: 'b', to: 'c', reverse: true }), 'bb ba b');
      assert.equal(await read({ prefix: 'b', from: 'ba' }), 'ba bb');
      assert.equal(await read({ reverse: true, limit: 3 }), 'd c bb');
      assert.equal(await read({ from: 'b', to: 'b' }), '');
      assert.equal(await read({ prefix: 'c', to: 'b' }), '');
    }
    const [row] = await all(client.as(json()).range('room', { limit: 1 }));
    assert.deepEqual(row.values, ['a']);
    await client.put(['room', row.sort], 'new', { context: row.context });
    assert.equal((await client.get(['room', 'a'])).text(), 'new');
    const listed = await all(client.scan({ groups: true, prefix: 'room', pageSize: 2 }));
    assert.deepEqual(listed.map(textOf).toSorted(), ['room', 'rooma']);
  }, 5),
);

groups('a cursor goes on after the last row that was taken, for any client', () =>
  simulated(async ({ connect }) => {
    await fill(connect(0).client, 'g', ['a', 'b', 'c', 'd']);
    for (const [reverse, expected] of [
      [false, ['a b', 'c d']],
      [true, ['d c', 'b a']],
    ]) {
      const first = connect(0).client.range('g', { limit: 2, reverse });
      assert.equal(await sortsOf(first), expected[0]);
      const second = connect(1).client.range('g', { limit: 2, reverse, cursor: first.cursor });
      assert.equal(await sortsOf(second), expected[1]);
      assert.equal(second.cursor, undefined);
    }
    const { client } = connect(2);
    const left = client.as(json()).range('g');
    await left.next();
    await left.return();
    assert.equal(await sortsOf(client.range('g', { cursor: left.cursor })), 'b c d');
  }),
);

groups('bad bounds and cursors get an error that names the fault', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    await fill(client, 'g', ['a', 'b']);
    const first = client.range('g', { limit: 1 });
    await all(first);
    const { cursor } = first;
    const altered = Array.from(cursor, (letter, at) => [
      'g',
      { cursor: cursor.slice(0, at) + (letter === 'A' ? 'B' : 'A') + cursor.slice(at + 1) },
      'BAD_CURSOR',
      /altered/,
    ]);
    for (const [group, options, code, message] of [
      ['', {}, 'KEY_EMPTY', /a group/],
      ['g', { from: 'b', to: 'a' }, 'BAD_RANGE', /'from' is greater than 'to'/],
      ['g', { to: 'x'.repeat(1025) }, 'KEY_TOO_LONG', /to must be at most/],
      ['g', { from: 2 }, 'BAD_ARGUMENT', /from: expected text or bytes/],
      ['g', { limit: 0 }, 'BAD_ARGUMENT', /limit/],
      ['g', { pageSize: 0 }, 'BAD_ARGUMENT', /pageSize/],
      ['g', { pageSize: 1001 }, 'BAD_ARGUMENT', /pageSize/],
      ['g', { r: 4 }, 'BAD_QUORUM', /r must be/],
      ['h', { cursor }, 'BAD_CURSOR', /another group than h/],
      ['g', { cursor, reverse: true }, 'BAD_CURSOR', /without reverse/],
      ['g', { cursor: '%' }, 'BAD_CURSOR', /altered/],
      ...altered,
    ]) {
      await assert.rejects(all(client.range(group, options)), { code, message });
    }
  }),
);

groups('deleteRange deletes what it reads, and expired rows are left out', () =>
  simulated(async ({ connect, after }) => {
    const { client } = connect(0);
    await fill(client, 'g', ['a', 'b', 'c', 'd']);
    await fill(client, 'g', ['e'], { ttlMs: 500 });
    await fill(client, 'h', ['a']);
    assert.deepEqual(await client.deleteRange('g', { from: 'b', to: 'd', pageSize: 1 }), {
      deleted: 2,
    });
    await after(600);
    assert.equal(await sortsOf(client.range('g')), 'a d');
    assert.deepEqual(await client.deleteRange('g'), { deleted: 2 });
    assert.deepEqual((await all(client.scan({ groups: true, pageSize: 2 }))).map(textOf), ['h']);
  }),
);

groups('deleteRange refuses a Date bound for rows of numbers, and the reverse', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    const [nowMs, yearAgo] = [Date.UTC(2026, 0), new Date(Date.UTC(2025, 0))];
    const refusal = { code: 'BAD_ARGUMENT', outcome: 'refused', message: /Date.*number/ };
    for (const [group, sorts, bounds] of [
      ['a', [sortKey(nowMs), sortKey(nowMs + 1)], { to: sortKey(yearAgo) }],
      ['b', [sortKey(yearAgo, 'id')], { from: sortKey(nowMs) }],
      ['c', [sortKey(yearAgo, 7, nowMs)], { to: sortKey(yearAgo, 7, yearAgo), reverse: true }],
      // The first row is fine, but the whole page is checked.
      ['d', [sortKey('a', nowMs), sortKey('b', nowMs)], { to: sortKey('b', yearAgo) }],
    ]) {
      for (const sort of sorts) await client.put([group, sort], 'v');
      await assert.rejects(client.deleteRange(group, bounds), refusal);
      assert.equal((await all(client.range(group))).length, sorts.length);
    }
  }),
);

groups('deleteRange compares only the first parts that differ, of keys that sortKey made', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    const day = new Date(86_400_000);
    for (const [sort, to] of [
      [sortKey(1, 5), sortKey(2, day)],
      [sortKey(new Date(0), 5), sortKey(day, day)],
      [sortKey(day), sortKey(day, 5)],
      [sortKey(day), sortKey('text')],
      [Uint8Array.of(1, 2), sortKey(day)],
    ]) {
      await client.put(['g', sort], 'v');
      assert.deepEqual(await client.deleteRange('g', { to }), { deleted: 1 });
    }
  }),
);

groups('while one owner is left a range is degraded, and deleteRange is refused', () =>
  simulated(async ({ connect, leaveOneOwner }) => {
    await fill(connect(0).client, 'g', ['a'], { w: 3 });
    const { client } = connect(await leaveOneOwner('g'));
    await fill(client, 'g', ['b']);
    const rows = await all(client.range('g'));
    assert.deepEqual(
      rows.map((row) => [row.text(), row.degraded]),
      [
        ['"a"', true],
        ['"b"', true],
      ],
    );
    await assert.rejects(all(client.range('g', { degraded: false })), { code: 'QUORUM_NOT_MET' });
    await assert.rejects(client.deleteRange('g'), { code: 'QUORUM_NOT_MET', outcome: 'refused' });
  }, 5),
);

groups.run();
