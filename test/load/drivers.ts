/** Real clients behind one interface: `calls` sends each kind of call, without waiting for others. */
import { once } from 'node:events';
import { Redis } from 'ioredis';
import { connect } from '../../src/client/index.ts';

const SCRIPT = "return redis.call('incr', KEYS[1])";
const last = async (replies) => (await Promise.all(await replies)).at(-1);

const redisCalls = (send, transact) => ({
  get: (key) => send('GET', key),
  set: (key, value) => send('SET', key, value),
  mget: (keys) => send('MGET', ...keys),
  mset: (keys, value) => send('MSET', ...keys.flatMap((key) => [key, value])),
  incr: (key) => send('INCR', key),
  script: (key) => send('EVAL', SCRIPT, '1', key),
  multi: (key) => transact(key),
  pop: (key) => last([send('RPUSH', key, 'a', 'b'), send('LPOP', key, '2')]),
});

export const ioredis = async ({ redis }, lost) => {
  const db = new Redis(redis).on('reconnecting', lost);
  await once(db, 'ready');
  const transact = async (key) => {
    const [error, count] = await last(db.multi().get(key).get(key).incr(key).exec());
    if (error) throw error;
    return count;
  };
  return { calls: redisCalls(db.callBuffer.bind(db), transact), close: () => db.disconnect() };
};

export const nodeRedisOf =
  ({ createClient }) =>
  async ({ redis }, lost) => {
    // redis.md names this option for bulk loads.
    const db = createClient({ url: redis, commandOptions: { timeout: 0 } });
    await db.on('error', lost).connect();
    const transact = (key) => last(db.multi().get(key).get(key).incr(key).exec());
    const send = (...words) => db.sendCommand(words);
    return { calls: redisCalls(send, transact), close: () => db.destroy() };
  };

export const native = async ({ url }) => {
  const db = connect(url, { addresses: 'given' });
  const operate = async (key, ...commands) => (await db.operate(key, commands)).results.at(-1);
  const get = async (key) => (await db.get(key)).values[0];
  const calls = {
    get,
    set: (key, value) => db.set(key, value),
    mget: (keys) => Promise.all(keys.map(get)),
    mset: (keys, value) => Promise.all(keys.map((key) => db.set(key, value))),
    incr: (key) => db.increment(key, 1),
    script: (key) => operate(key, ['eval', SCRIPT]),
    multi: (key) => operate(key, ['get'], ['get'], ['incr']),
    pop: async (key) => (await operate(key, ['rpush', 'a', 'b'], ['lpop', 2])).items,
  };
  return { calls, close: () => db.close('now') };
};
