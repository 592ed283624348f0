/** Sorted sets and lists, through real clients of a simulated cluster. */
import * as assert from 'node:assert/strict';
import { json } from '../../../src/client/datatypes/codecs.ts';
import { suite } from '../../suite.ts';
import { simulated, simulatedStrong } from '../simulated.ts';

const handles = suite('sorted sets and lists');

const next = async (watch) => (await watch.next()).value;

handles('a sorted set serves as a leaderboard and as a moving window', () =>
  simulated(async ({ connect }) => {
    const scores = connect(0).client.sortedSetOf('scores');
    assert.deepEqual([await scores.add('a', 1e21), await scores.add('a', 0.1)], [true, false]);
    assert.deepEqual(
      [await scores.increment('a', 0.2), await scores.increment('b')],
      [0.1 + 0.2, 1],
    );
    await scores.add('best', Infinity);
    await scores.add('worst', -Infinity);
    const all = Object.entries({ best: Infinity, b: 1, a: 0.1 + 0.2, worst: -Infinity });
    assert.deepEqual([await scores.top(9), await scores.read()], [all, all.toReversed()]);
    assert.deepEqual([await scores.top(2, 1), await scores.top(0)], [all.slice(1, 3), []]);
    assert.deepEqual([await scores.rank('best'), await scores.score('best')], [0, Infinity]);
    assert.deepEqual([await scores.rank('x'), await scores.score('x')], [undefined, undefined]);
    assert.deepEqual([await scores.deleteBelow(1), await scores.delete('b', 'x')], [2, 1]);
    assert.equal(await scores.size(), 1);
  }),
);

handles('a list keeps its last elements, and gives them out at either end', () =>
  simulated(async ({ connect }) => {
    const recent = connect(0).client.listOf('recent', { sizeMax: 3, codec: json() });
    assert.deepEqual([await recent.read(), await recent.pop()], [[], undefined]);
    assert.deepEqual([await recent.push(1, 2), await recent.push(3, null)], [2, 3]);
    assert.deepEqual(await recent.read(), [2, 3, null]);
    assert.deepEqual([await recent.read(-2), await recent.read(0, 0)], [[3, null], [2]]);
    assert.deepEqual([await recent.shift(), await recent.pop(), await recent.push()], [2, null, 1]);
  }),
);

handles('a mistake or a limit has its own code, and changes nothing', () =>
  simulatedStrong(async ({ connect }) => {
    const { client } = connect(0);
    const [scores, list] = [client.sortedSetOf('scores'), client.listOf('s:list')];
    await scores.add('a', 1);
    await list.push('a');
    for (const [code, mistake] of [
      ['BAD_ARGUMENT', () => scores.add('a')],
      ['BAD_ARGUMENT', () => scores.add(2, 'a')],
      ['BAD_ARGUMENT', () => scores.increment('a', NaN)],
      ['BAD_ARGUMENT', () => scores.deleteBelow()],
      ['BAD_ARGUMENT', () => scores.top(0.5)],
      ['BAD_ARGUMENT', () => list.push(['b'])],
      ['BAD_ARGUMENT', async () => client.listOf('s:list', { sizeMax: 0 })],
      ['BAD_ARGUMENT', async () => client.sortedSetOf('scores', { sizeMax: 1 })],
      ['WRONG_TYPE', () => client.listOf('scores').push('b')],
      ['WRONG_TYPE', () => client.sortedSetOf('s:list').watch().next()],
      ['WRONG_TYPE', () => client.put('scores', 'b')],
      ['VALUE_TOO_LARGE', () => scores.add('b'.repeat(2 ** 16 + 1), 1)],
      ['VALUE_TOO_LARGE', () => list.push(...'b'.repeat(10_000))],
    ]) {
      await assert.rejects(mistake, { code, outcome: 'refused' }, String(mistake));
    }
    await assert.rejects(client.get('scores'), /is a sorted set, .*use sortedSetOf/);
    await assert.rejects(client.get('s:list'), /is a list, .*use listOf/);
    assert.deepEqual([await scores.read(), await list.read()], [[['a', 1]], ['a']]);
  }),
);

handles('a watch shows changes and the expiry, also of a row and of a strong key', () =>
  simulatedStrong(async ({ connect }) => {
    const [{ client }, { client: other }] = [connect(0), connect(1)];
    for (const key of ['k', ['g', 'k'], 's:k']) {
      for (const [handleOf, change, expected] of [
        ['sortedSetOf', (scores) => scores.increment('a', 0.5), [['a', 0.5]]],
        ['listOf', (list) => list.push('b', 'a', 'b'), ['b', 'a', 'b']],
      ]) {
        const watch = other[handleOf](key).watch();
        assert.deepEqual(await next(watch), []);
        await change(client[handleOf](key, { ttlMs: 1000 }));
        assert.deepEqual([await next(watch), await next(watch)], [expected, []]);
        await watch.return();
      }
    }
  }),
);

handles.run();
