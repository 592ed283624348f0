/** What a traced service sees of its client, on simulated nodes. */
import * as assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { tracingChannel } from 'node:diagnostics_channel';
import { text } from '../../../src/client/datatypes/codecs.ts';
import { suite } from '../../suite.ts';
import { loseAnswer, simulatedStrong } from '../simulated.ts';

const tracing = suite('tracing');
const story = (name, tell) => tracing(name, () => simulatedStrong(tell));

const first = async (items) => {
  const { value } = await items.next();
  await items.return();
  if (value?.error) throw value.error;
};

/** Each is named by its method and key. */
const callsOf = (db, options) => ({
  'set k': () => db.set('k', 'secret', options),
  'setIfAbsent k': () => db.setIfAbsent('k', 'secret', options),
  'get k': () => db.get('k', options),
  'put ["g", "é"]': () => db.putJson(['g', 'é'], 'secret', options),
  'modify k': () => db.modify('k', () => 'secret', options),
  'update u': () => db.update('u', () => 'secret', options),
  'expire k': () => db.expire('k', 60_000, options),
  'delete u': () => db.delete('u', options),
  'increment n': () => db.increment('n', 1, options),
  'HSET m': () => db.mapOf('m', options).set('a', 'secret'),
  'operate k': () => db.operate('k', [['get']], options),
  'lease s:l': () => db.lease('s:l', { ttlMs: 600_000, ...options }),
  setMany: () => db.as(text).setMany([['k', 'secret']], options),
  getMany: () => first(db.getMany(['k'], options)),
  putMany: () => first(db.putMany([{ key: 'p', value: 'secret' }], options)),
  'range g': () => first(db.range('g', options)),
  'deleteRange g': () => db.deleteRange('g', options),
  scan: () => first(db.scan({ partition: 0, ...options })),
  publish: () => db.publish('c', 'secret', options),
  'repair k': () => db.repair('k', options),
  ring: () => db.ring(options),
  status: () => db.status(options),
});

const watchesOf = (db, options) => ({
  'watch k': () => first(db.watch('k', options)),
  'watchGroup g': () => first(db.watchGroup('g', options)),
  subscribe: async () => (await db.subscribe('c', options)).return(),
});

/** The calls that end during `task`, without their undefined fields. */
const publishedBy = async (task) => {
  const ended = [];
  const subscriber = { asyncEnd: (call) => ended.push(call) };
  const channel = tracingChannel('coterie:call');
  channel.subscribe(subscriber);
  await task().finally(() => channel.unsubscribe(subscriber));
  return JSON.parse(JSON.stringify(ended));
};

story(
  'a call is published with its method and key, and nothing else',
  async ({ connect, after }) => {
    const { client } = connect(0);
    for (const [name, call] of Object.entries({ ...callsOf(client), ...watchesOf(client) })) {
      const calls = await publishedBy(() => call().then(() => after(10)));
      const inner = name === 'deleteRange g' ? ['putMany', 'range g'] : [];
      assert.deepEqual(calls.map((each) => Object.values(each).join(' ')).toSorted(), [
        name,
        ...inner,
      ]);
    }
    await publishedBy(async () => assert.equal((await client.get('k')).text(), 'secret'));
  },
);

story(
  "a cancelled call has the signal's reason, and subscribers get only the code",
  async ({ connect, after }) => {
    const { client, link } = connect(0);
    const cause = new Error('secret');
    for (const name of Object.keys(callsOf(client))) {
      const controller = new AbortController();
      link.send = () => after(1).then(() => controller.abort(cause));
      const call = callsOf(client, { signal: controller.signal })[name];
      const calls = await publishedBy(() =>
        assert.rejects(call(), { code: 'CANCELLED', cause }, name).then(() => after(1)),
      );
      assert.deepEqual(calls.at(-1).error, { code: 'CANCELLED' }, name);
    }
  },
);

story("an error of the caller's function reaches only the caller", async ({ connect }) => {
  const own = Object.assign(new Error('secret'), { code: 'secret' });
  const calls = await publishedBy(() =>
    assert.rejects(
      connect(0).client.modify('k', () => Promise.reject(own)),
      own,
    ),
  );
  assert.deepEqual(calls, [{ method: 'modify', key: 'k', error: {} }]);
});

story('every call takes a traceparent, and those on keys send it', async ({ connect }) => {
  const { client, link } = connect(0);
  const options = { traceparent: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01` };
  const { send } = link;
  const without = new Set();
  link.send = (request, reply) => {
    if ((request.requests?.[0] ?? request).traceparent !== options.traceparent)
      without.add(request.type);
    send(request, reply);
  };
  for (const call of Object.values({ ...callsOf(client, options), ...watchesOf(client, options) }))
    await call();
  assert.equal(
    [...without].join(' '),
    'range scan publish repair ring status watch watch-group subscribe',
  );
});

story('a listener runs once, in the async context in which it was added', async ({ connect }) => {
  const { client, link } = connect(0);
  const storage = new AsyncLocalStorage();
  const seen = [];
  const listener = ({ type }) => seen.push(`${type} ${storage.getStore()}`);
  storage.run('start', () => [client.on(listener), client.on(listener)]);
  loseAnswer(link, 'get');
  await storage.run('request', () => client.get('k').then(() => client.close()));
  storage.disable();
  assert.deepEqual(seen, ['retrying start', 'closed start']);
  assert.throws(() => client.on('error', listener), {
    code: 'BAD_ARGUMENT',
    message: /db\.on\(\(event\) =>/,
  });
});

tracing.run();
