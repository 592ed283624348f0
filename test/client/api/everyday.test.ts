/** Many keys, misplaced arguments, scans and the stacks of errors. */
import * as assert from 'node:assert/strict';
import { json } from '../../../src/client/datatypes/codecs.ts';
import { Rate } from '../../../src/core/load/rate.ts';
import { suite } from '../../suite.ts';
import { simulated } from '../simulated.ts';
import { failed, inProcess } from '../world.ts';

const calls = suite('everyday calls');
const story = (name, tell, options?) =>
  calls(name, () => simulated((cluster) => tell(cluster.connect(0, 0, options), cluster)));
const entries = (length) => Array.from({ length }, (_, at) => [`k${at}`, at]);
const all = async (items) => {
  const list = [];
  for await (const item of items) list.push(item);
  return list;
};

/** Counts the open requests of `link`. `refusalOf` may answer one in the node's place. */
const watched = (link, refusalOf = (_request, _open) => undefined) => {
  const { send } = link;
  const counts = { open: 0, most: 0, sent: 0 };
  link.send = (request, reply) => {
    counts.sent += 1;
    const refusal = refusalOf(request, counts.open);
    if (refusal) return reply(refusal);
    counts.most = Math.max(counts.most, ++counts.open);
    send(request, (answer) => {
      counts.open -= 1;
      reply(answer);
    });
  };
  return counts;
};

story('setMany stores all, 64 at a time, and the last value of a key', async ({ client, link }) => {
  const counts = watched(link);
  const numbers = client.as(json());
  await numbers.setMany([...entries(200), { key: 'k199', value: -1 }], { ttlMs: 60_000 });
  assert.equal(counts.most, 64);
  await client.set('k0', 'no JSON');
  const read = [];
  for await (const { index, values, error } of numbers.getMany(entries(200).map(([key]) => key))) {
    read[index] = error?.code ?? values.values[0];
  }
  assert.deepEqual(read, ['BAD_ARGUMENT', ...[...read.keys()].slice(1, -1), -1]);
});

for (const [perSecond, count] of [
  [100, 800],
  [5, 120],
]) {
  story(
    `a rate of ${perSecond} only slows setMany`,
    async ({ client, clock, link }, { connect }) => {
      const rate = new Rate(perSecond, clock.monotonicMs());
      watched(link, () => {
        const retryAfterMs = rate.take(perSecond, clock.monotonicMs());
        return retryAfterMs > 0 && failed('OVERLOADED', { retryAfterMs });
      });
      await client.as(json()).setMany(entries(count));
      assert.equal((await all(connect(1).client.scan())).length, count);
    },
  );
}

story(
  'setMany does not repeat an entry over a later one of its key',
  async ({ client, clock, link }) => {
    const untilMs = clock.monotonicMs() + 6000;
    const isRefused = ({ commands }) =>
      commands?.[0].args[0].length === 5 && clock.monotonicMs() < untilMs;
    watched(link, (request) => isRefused(request) && failed('OVERLOADED', { retryAfterMs: 100 }));
    await client.setMany([
      ['k', 'first'],
      ['k', 'last'],
    ]);
    assert.equal((await client.get('k')).text(), 'last');
  },
);

story(
  'a set is not sent to an overloaded node just before its deadline',
  async ({ client, link }) => {
    const counts = watched(link, () => failed('OVERLOADED', { retryAfterMs: 4900 }));
    await assert.rejects(client.set('k', 'v'), { code: 'OVERLOADED', outcome: 'refused' });
    assert.equal(counts.sent, 1);
  },
);

story('setMany gives up on a node that stays overloaded', async (_, { connect }) => {
  for (const [retriesMax, sentMax] of [
    [0, 3],
    [10, 100],
  ]) {
    const { client, link } = connect(0, 0, { retriesMax });
    const counts = watched(link, () => failed('OVERLOADED', { retryAfterMs: 500 }));
    await assert.rejects(client.as(json()).setMany(entries(3)), {
      code: 'OVERLOADED',
      outcome: 'refused',
    });
    assert.ok(counts.sent <= sentMax);
  }
});

story('setMany tells refused and unknown keys apart', async ({ client, link }) => {
  const CODES = { k1: 'FORBIDDEN', k2: 'RETRY_TOO_OLD' };
  watched(link, ({ key }) => CODES[key] && failed(CODES[key]));
  const error = await client
    .as(json())
    .setMany([...entries(4), ['none']])
    .catch((thrown) => thrown);
  assert.deepEqual([error.refused.toSorted(), error.unknown], [['k1', 'none'], ['k2']]);
  assert.equal((await client.getJson('k3')).values[0], 3);
});

story(
  'setMany stops sending while no set succeeds',
  async ({ client, link }) => {
    const counts = watched(link, () => failed('UNREACHABLE'));
    const error = await client
      .as(json())
      .setMany(entries(1000))
      .catch((thrown) => thrown);
    assert.deepEqual([error.outcome, error.refused.length], ['refused', 1000]);
    assert.ok(counts.sent < 200);
  },
  { retriesMax: 0 },
);

story(
  'setMany ignores no lifetime, and leaves a generator when it is aborted',
  async ({ client }) => {
    const timed = [['a', 'v', 1000], { key: 'b', value: 'v', ttl: 1000 }];
    await assert.rejects(client.setMany(timed), { message: /ttlMs/, refused: ['a', 'b'] });
    let read = 0;
    const many = (function* () {
      while (++read < 10_000) yield ['k', 'v'];
    })();
    await assert.rejects(client.setMany(many, { signal: AbortSignal.abort() }), {
      code: 'CANCELLED',
    });
    assert.ok(read < 100);
  },
);

story('putMany warns once if puts fail and nobody looks', async ({ client }, { after }) => {
  const [{ emitWarning }, warnings] = [process, []];
  process.emitWarning = (text) => warnings.push(text);
  const put = (w) => client.putMany([{ key: 'k', value: 'v' }], { w });
  try {
    put(2);
    await all(put(9));
    await after(100);
    assert.deepEqual(warnings, []);
    [9, 9].forEach(put);
    await after(100);
  } finally {
    process.emitWarning = emitWarning;
  }
  assert.match(warnings.join('\n'), /^coterie: 1 of 1 puts .*Await putMany.*$/);
});

calls('a lifetime or a bound in the place of options is refused', async () => {
  const { store: db, heard } = inProcess([]);
  const typed = db.as(json());
  const before = {
    set: ['k', 'v'],
    put: ['k', 'v'],
    modify: ['k', String],
    update: ['k', String],
    setMany: [[]],
    range: ['g'],
    deleteRange: ['g'],
    watchGroup: ['g'],
  };
  for (const bare of [60_000, 5n, new Date(), '1h', new Uint8Array(1)]) {
    const tries = [
      ...[db, typed].flatMap((to) =>
        Object.entries(before).map(
          ([name, args]) =>
            () =>
              to[name](...args, bare),
        ),
      ),
      ...['counterOf', 'setOf', 'mapOf', 'sortedSetOf', 'listOf', 'lease'].map(
        (name) => () => db[name]('k', bare),
      ),
      () => db.deleteRange('g', undefined, bare),
      () => db.increment('k', 1, bare),
      () => db.putMany([], bare),
      () => db.scan(bare).next(),
      () => db.mapOf('k').set('field', 'v', bare),
      () => db.counterOf('k').increment(1, { ttlMs: bare }),
    ];
    for (const call of tries) {
      await assert.rejects(
        async () => call(),
        { code: 'BAD_ARGUMENT', message: /\{ (ttlMs|from|prefix)/ },
        `${call}`,
      );
    }
  }
  const missingBounds = [db, typed].map((to) => assert.rejects(to.deleteRange('g', null)));
  assert.deepEqual(heard, []);
  await Promise.all(missingBounds);
});

story(
  'what `value && { value }` leaves means no options, but not to deleteRange',
  async ({ client: db }) => {
    await db.set(['g', 'row'], '1');
    for (const none of [0, '', 0n, NaN]) {
      for (const to of [db, db.as(json())]) {
        await to.set('k', '1', none);
        await to.modify('k', () => '2', none);
        await to.setMany([['k', '3']], none);
        await to.put('p', '1', none);
        await to.update('p', () => '2', none);
        await assert.rejects(to.deleteRange('g', none), { code: 'BAD_ARGUMENT' });
        assert.throws(() => to.range('g', none, 'z'), { code: 'BAD_ARGUMENT' });
        assert.equal((await all(to.range('g', none))).length, 1);
        const changes = to.watchGroup('g', none);
        assert.equal((await changes.next()).value.sortText(), 'row');
        await changes.return();
      }
      await db.increment('n', 1, none);
      await db.counterOf('n', none).increment(1, none);
      await db.mapOf('m', none).set('field', 'v', none);
      assert.ok((await all(db.putMany([{ key: 'p', value: '1' }], none)))[0].applied);
      assert.equal((await all(db.scan(none))).length, 4);
    }
  },
);

story('methods serve as callbacks of arrays', async ({ client: db }) => {
  const [keys, typed, counter] = [['a', 'b'], db.as(json()), db.counterOf('a')];
  await Promise.all([1, 2].map(counter.increment, counter));
  assert.equal(await keys.map(db.counterOf, db)[0].read(), 3);
  await db.set(['b', 'row'], '1');
  assert.deepEqual(await Promise.all(keys.map(typed.deleteRange, typed)), [
    { deleted: 0 },
    { deleted: 1 },
  ]);
  await Promise.all(keys.map(db.delete, db));
  assert.equal(await counter.read(), 0);
});

story(
  'a scan asks eight pages ahead, and fewer of a busy node',
  async ({ client, link }) => {
    await client.as(json()).setMany(entries(40));
    let room = Infinity;
    const counts = watched(link, (_, open) => (open >= room ? failed('OVERLOADED') : undefined));
    assert.equal((await all(client.scan({ pageSize: 2 }))).length, 40);
    const { most, sent } = counts;
    assert.equal(most, 8);
    room = 1;
    assert.equal((await all(client.scan({ pageSize: 2 }))).length, 40);
    assert.ok(counts.sent < 3 * sent);
  },
  { retriesMax: 0 },
);

story("a node's error has the line that awaited it", async ({ client: db }) => {
  const tries = [
    () => db.get('k', { r: 9 }),
    () => db.as(json()).set('k', 1, { w: 9 }),
    () => db.modify('k', () => 'v', { w: 9 }),
    () => db.increment('k', 1, { w: 9 }),
    () => db.range('g', { r: 9 }).next(),
    () => db.watch('k', { r: 9 }).next(),
    () => db.scan({ partition: 60_000 }).next(),
  ];
  for (const call of tries) {
    const checkout = async () => void (await call());
    await assert.rejects(checkout, { stack: /^CoterieError: .*at async checkout /s });
  }
});

calls.run();
