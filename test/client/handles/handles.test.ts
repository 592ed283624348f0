/** Counters, sets and maps, through real clients of a simulated cluster. */
import * as assert from 'node:assert/strict';
import { bytes, json } from '../../../src/client/datatypes/codecs.ts';
import { KeyvCoterie } from '../../../src/client/keyv.ts';
import { parsePrefixDefaults } from '../../../src/node/requests/coordinator/prefix-defaults.ts';
import { suite } from '../../suite.ts';
import { simulated } from '../simulated.ts';

const handles = suite('counters, sets and maps');

const all = async (iterable) => {
  const found = [];
  for await (const each of iterable) found.push(each);
  return found;
};
const textOf = (value) => new TextDecoder().decode(value);
const refused = (code) => ({ code, outcome: 'refused', retryable: false });

handles('increments at different nodes each get a number of their own', () =>
  simulated(async ({ connect }) => {
    const clients = [0, 1, 2].map((at) => connect(at).client);
    const totals = await Promise.all(
      Array.from({ length: 30 }, (_, i) => clients[i % 3].increment('hits')),
    );
    assert.deepEqual(
      totals.toSorted((a, b) => a - b),
      Array.from({ length: 30 }, (_, i) => i + 1),
    );
    const hits = clients[0].counterOf('hits');
    assert.equal(await hits.increment(-40), -10);
    assert.equal((await clients[1].get('hits')).text(), '-10');
    await hits.set(7);
    assert.deepEqual([await hits.read(), await hits.increment()], [7, 8]);
    assert.deepEqual([await hits.clear(), await hits.clear(), await hits.read()], [true, false, 0]);
    await clients[0].put('plain', '41');
    assert.equal(await clients[2].increment('plain'), 42);
    assert.equal(await clients[2].increment(['hits', 'row'], 3), 3);
  }),
);

handles('no total is ever rounded', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    assert.equal(await client.increment('n', Number.MAX_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
    await assert.rejects(client.increment('n', 2), (error) => {
      assert.deepEqual([error.code, error.retryable], ['OVERFLOW', false]);
      assert.deepEqual(error.details, { outcome: 'unknown', total: '9007199254740993' });
      return true;
    });
    await assert.rejects(client.counterOf('n').read(), refused('OVERFLOW'));
    const big = client.counterOf('n', { bigint: true });
    assert.equal(await big.read(), 9007199254740993n);
    await big.set(2n ** 63n - 2n);
    assert.equal(await client.increment('n', 1n), 2n ** 63n - 1n);
    await assert.rejects(big.increment(), refused('OVERFLOW'));
    for (const by of [0.5, 2 ** 53, NaN, '1', null, 2n ** 63n]) {
      await assert.rejects(client.increment('m', by), refused('BAD_ARGUMENT'));
    }
    assert.equal(await client.mapOf('m').increment('f', 2n ** 60n), 2n ** 60n);
  }),
);

handles('a set and a map hold text, or what their codec encodes', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    const tags = client.setOf('tags');
    assert.deepEqual([await tags.read(), await tags.add()], [[], 0]);
    assert.deepEqual([await tags.add('ü', '', 'b', 'b'), await tags.delete('b', 'x')], [3, 1]);
    assert.deepEqual((await tags.read()).toSorted(), ['', 'ü']);
    assert.deepEqual(
      [await tags.size(), await tags.has('ü'), await tags.has('b')],
      [2, true, false],
    );
    await assert.rejects(tags.add(['a', 'b']), refused('BAD_ARGUMENT'));
    await assert.rejects(tags.add(undefined), refused('BAD_ARGUMENT'));
    const raw = client.setOf('raw', { codec: bytes });
    await raw.add(Uint8Array.of(0xff));
    assert.deepEqual(await raw.read(), [Uint8Array.of(0xff)]);

    const user = client.mapOf(['users', '7'], { codec: json() });
    assert.deepEqual([await user.set('a', [1]), await user.set('a', [2])], [true, false]);
    assert.equal(await user.setAll({ b: null, c: 'x' }), 2);
    assert.equal(await user.setAll(new Map([['__proto__', 1]])), 1);
    assert.deepEqual([await user.increment('n'), await user.increment('n', 4)], [1, 5]);
    assert.equal(await user.delete('c', 'nowhere'), 1);
    assert.deepEqual([await user.get('a'), await user.get('c')], [[2], undefined]);
    assert.deepEqual([await user.has('b'), await user.size()], [true, 4]);
    const expected = { a: [2], b: null, ['__proto__']: 1, n: 5 };
    assert.deepEqual(await user.read(), new Map(Object.entries(expected)));
  }),
);

handles('a time-to-live is set once unless it is renewed, and comes before that of a prefix', () =>
  simulated(
    async ({ connect, after }) => {
      const { client } = connect(0);
      const counters = [
        client.counterOf('window', { ttlMs: 3000 }),
        client.counterOf('session', { ttlMs: 3000, renew: true }),
        client.counterOf('brief:default'),
        client.counterOf('brief:longer', { ttlMs: 60_000 }),
        client.counterOf('brief:lasting', { ttlMs: Infinity }),
      ];
      const each = (ask) => Promise.all(counters.map(ask));
      await each((counter) => counter.increment());
      await after(1500);
      assert.deepEqual(await each((counter) => counter.increment()), [2, 2, 2, 2, 2]);
      await after(2000);
      assert.deepEqual(await each((counter) => counter.read()), [0, 2, 0, 2, 2]);
      const [gone, renewed, , , lasting] = await each((counter) => counter.ttlMs());
      assert.deepEqual([gone, Math.ceil(renewed / 1000), lasting], [undefined, 1, Infinity]);
      assert.deepEqual(await each((it) => it.expire(Infinity)), [false, true, false, true, true]);
      await after(2000);
      assert.deepEqual(await each((counter) => counter.increment()), [1, 3, 1, 3, 3]);
    },
    3,
    parsePrefixDefaults(['brief:=ttl:2s']),
  ),
);

handles('each mistake has its own code, and changes nothing, not even the expiry', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    await client.put('text', 'five');
    await client.setOf('set').add('a');
    await client.increment('counter');
    const many = ['b', 'c'.repeat(2 ** 20 + 1)];
    for (const [code, mistake] of [
      ['NOT_AN_INTEGER', () => client.increment('text', 1, { ttlMs: 1000 })],
      ['NOT_AN_INTEGER', () => client.counterOf('text').read()],
      ['WRONG_TYPE', () => client.increment('set')],
      ['WRONG_TYPE', () => client.mapOf('set').read()],
      ['WRONG_TYPE', () => client.setOf('counter').add('a')],
      ['WRONG_TYPE', () => client.setOf('text').watch().next()],
      ['WRONG_TYPE', () => client.counterOf('set').watch().next()],
      ['WRONG_TYPE', () => client.get('set')],
      ['WRONG_TYPE', () => client.put('counter', '5')],
      ['WRONG_TYPE', () => client.update('set', () => 'x')],
      ['WRONG_TYPE', async () => (await client.get('set', { typed: true })).text()],
      ['VALUE_TOO_LARGE', () => client.setOf('set').add(...many)],
      ['BAD_ARGUMENT', () => client.increment('counter', 1, { ttlMs: 0 })],
      ['BAD_ARGUMENT', () => client.increment('counter', 1, { renew: true })],
      ['BAD_ARGUMENT', () => client.increment('counter', 1, { strict: true })],
      ['BAD_ARGUMENT', async () => client.setOf('set', { codec: json })],
      ['BAD_ARGUMENT', () => client.operate('counter', ['incr'])],
      ['BAD_QUORUM', () => client.increment('counter', 1, { w: 4 })],
    ]) {
      await assert.rejects(mistake, refused(code), String(mistake));
    }
    assert.equal(await client.counterOf('text').ttlMs(), Infinity);
    assert.deepEqual(await client.setOf('set').read(), ['a']);
    assert.equal(await client.counterOf('counter').read(), 1);
  }),
);

handles('operate answers each command, and stops at an error unless told otherwise', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(1);
    const commands = [['INCRBY', 5n], ['sadd', 'a'], ['decr']];
    const kinds = ({ results }) => results.map((result) => result.type ?? result);
    assert.deepEqual(kinds(await client.operate('k', commands)), [5n, 'error']);
    const going = await client.operate('k', commands, { stopsAtError: false });
    assert.deepEqual([kinds(going), going.degraded], [[10n, 'error', 9n], false]);
  }),
);

handles('scans, ranges and getMany show typed keys, and every delete takes them', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0);
    const fill = async (keyOf) => {
      await client.increment(keyOf('c'), 5);
      await client.mapOf(keyOf('m')).set('f', 'v');
      await client.put(keyOf('p'), 'plain');
      await client.setOf(keyOf('s')).add('a');
    };
    await fill((name) => ['g', name]);
    const rows = await all(client.range('g'));
    assert.deepEqual(
      rows.map(({ sort, values, content }) => [textOf(sort), values.map(textOf), content?.type]),
      [
        ['c', ['5'], 'counter'],
        ['m', [], 'map'],
        ['p', ['plain'], undefined],
        ['s', [], 'set'],
      ],
    );
    await assert.rejects(all(client.as(bytes).range('g')), refused('WRONG_TYPE'));
    assert.deepEqual(await client.deleteRange('g'), { deleted: 4 });
    assert.deepEqual(await all(client.range('g')), []);

    const keys = ['k:c', 'k:m', 'k:p', 'k:s'];
    const scanned = async () => (await all(client.scan())).map(textOf).toSorted();
    await fill((name) => `k:${name}`);
    assert.deepEqual(await scanned(), keys);
    const got = (await all(client.getMany(keys))).toSorted((a, b) => a.index - b.index);
    const told = got.map(({ values, error }) => error?.code ?? values.text());
    assert.deepEqual(told, ['5', 'WRONG_TYPE', 'plain', 'WRONG_TYPE']);
    for (const key of keys) await client.delete(key, { w: 3 });
    for (const key of keys) assert.equal((await client.get(key)).state, 'deleted');
    assert.deepEqual(await scanned(), []);

    await fill((name) => `k:${name}`);
    assert.equal(await client.counterOf('k:c').read(), 5);
    await new KeyvCoterie(client, { prefix: 'k:' }).clear();
    for (const key of keys) assert.equal((await client.get(key)).state, 'deleted');
  }),
);

handles('a watch follows a typed key through changes, its expiry and a delete', () =>
  simulated(async ({ connect }) => {
    const [{ client }, { client: other }] = [connect(0), connect(3)];
    const tags = client.setOf(['g', 'tags']);
    const [members, rows] = [other.setOf(['g', 'tags']).watch(), other.watchGroup('g')];
    const next = async (watch) => (await watch.next()).value;
    assert.deepEqual([await next(members), await next(rows)], [[], { caughtUp: true }]);
    await client.setOf(['g', 'tags'], { ttlMs: 3000 }).add('a');
    assert.deepEqual(await next(members), ['a']);
    const { state, content } = await next(rows);
    assert.deepEqual([state, content.members.map(textOf)], ['found', ['a']]);
    assert.deepEqual(await next(members), []);
    assert.equal((await next(rows)).state, 'deleted');
    await tags.add('b');
    assert.deepEqual(await next(members), ['b']);
    await client.delete(['g', 'tags']);
    assert.deepEqual(await next(members), []);
    assert.deepEqual(await next(other.watchGroup('g')), { caughtUp: true });

    const totals = other.counterOf('n').watch();
    assert.equal(await next(totals), 0);
    await client.increment('n', 2);
    assert.equal(await next(totals), 2);
    await client.counterOf('n').set(9);
    assert.equal(await next(totals), 9);
    await other.close('now');
  }, 5),
);

handles('a client with a session reads a key while it changes its type', () =>
  simulated(async ({ connect }) => {
    const { client } = connect(0, 0, { session: true });
    await client.put('k', '1');
    for (let total = 2; total < 5; total++) {
      await client.increment('k');
      assert.equal((await client.get('k')).text(), `${total}`);
    }
    await client.delete('k');
    await client.setOf('k').add('a');
    assert.equal((await client.get('k', { typed: true })).content.type, 'set');
    await client.delete('k');
    await client.put('k', 'again');
    assert.equal((await client.get('k')).text(), 'again');
  }),
);

handles.run();
