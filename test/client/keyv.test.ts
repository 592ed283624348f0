/** The store for Keyv, without Keyv: what it asks of the nodes, and the order of its writes. */
import * as assert from 'node:assert/strict';
import { KeyvCoterie } from '../../src/client/keyv.ts';
import { suite } from '../suite.ts';
import { simulated } from './simulated.ts';
import { APPLIED, inProcess, value } from './world.ts';

const keyv = suite('the store for Keyv');

keyv('to delete finds what a get finds: the newest, even if an older sibling lives', async () => {
  const { heard, store: client } = inProcess([value(), value(), value('v'), APPLIED]);
  const store = new KeyvCoterie(client);
  assert.deepEqual([await store.has('k'), await store.delete('k')], [false, false]);
  assert.equal(await store.delete('k'), true);
  const modes = heard.map((request) => 'mode' in request && request.mode);
  assert.deepEqual(modes, Array(4).fill('last-write-wins'), 'the delete itself, too');
});

keyv('set and delete come after what is stored, however far the clocks differ', async () => {
  for (const skewMs of [200, -200, 20 * 60_000, -86_400_000]) {
    await simulated(async ({ connect }) => {
      const stores = [connect(0, skewMs), connect(1)].map(({ client }) => new KeyvCoterie(client));
      for (const [one, other] of [stores, stores.toReversed()]) {
        await one.set('k', 'first');
        await other.set('k', 'second');
        assert.equal(await one.get('k'), 'second');
        assert.equal(await one.delete('k'), true);
        await other.set('k', 'third');
        assert.equal(await one.get('k'), 'third');
        await one.set('k', 'fourth');
        assert.equal(await other.delete('k'), true);
        assert.equal(await one.get('k'), undefined);
      }
    });
  }
});

keyv('writes of one key that nobody awaits take effect in the order of the calls', async () => {
  for (const skewMs of [2000, -2000]) {
    await simulated(async ({ connect }) => {
      const store = new KeyvCoterie(connect(0, skewMs).client);
      await Promise.all(Array.from({ length: 100 }, (_, i) => store.set('k', `${i}`)));
      assert.equal(await store.get('k'), '99');
      const calls = [store.delete('k'), store.delete('k'), store.set('k', 'v'), store.delete('k')];
      assert.deepEqual(await Promise.all(calls), [true, false, undefined, true]);
      assert.equal(await store.get('k'), undefined);
    });
  }
});

keyv('with one owner left, nothing is read from it and nothing is written', () =>
  simulated(async ({ connect, leaveOneOwner }) => {
    const { client, puts } = connect(await leaveOneOwner('k'));
    const store = new KeyvCoterie(client);
    const calls = [store.get('k'), store.getMany(['k']), store.set('k', 'v'), store.delete('k')];
    const results = await Promise.allSettled(calls);
    assert.deepEqual(
      results.map(({ status }) => status),
      Array(4).fill('rejected'),
    );
    assert.deepEqual(puts, []);
  }, 5),
);

keyv.run();
