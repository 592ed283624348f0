/** Keys of every kind, and a picture of them that two clusters can be compared by. */
import { createHash } from 'node:crypto';

export const HOUR_MS = 3_600_000;
/** The keys under `${prefix}lock:` have to be strong. */
export const strongOf = (prefix) => `${prefix}lock:`;

const numbers = (count) => Array.from({ length: count }, (_, at) => at);

/** Writes the keys, and returns them. Each begins with `prefix`, or its group does. */
export const writeEveryKind = async (db, prefix) => {
  const keys = [];
  const named = (key) => keys[keys.push(key) - 1];
  const key = (name) => named(prefix + name);
  const operate = (name, ...commands) => db.operate(key(name), commands);
  await db.put(key('put'), 'plain');
  await db.put(key('empty'), '');
  await db.put(named(Buffer.from([...Buffer.from(prefix), 0, 255, 10])), Uint8Array.of(255, 0));
  await db.put(key('large'), new Uint8Array(900_000).fill(7));
  await db.put(key('siblings'), 'milk');
  await db.put(`${prefix}siblings`, 'eggs', { ttlMs: HOUR_MS });
  await db.put(key('expiring'), 'soon', { ttlMs: HOUR_MS });
  await db.set(key('string'), 'set');
  await db.set(key('expiring string'), 'set', { ttlMs: 2 * HOUR_MS });
  await db.set(key('string and put'), 'set');
  await db.put(`${prefix}string and put`, 'put');
  await db.increment(key('counter'), 100);
  await operate('hash', ['hset', 'a', '1', 'b', ''], ['hincrby', 'n', 3], ['pexpire', HOUR_MS]);
  await operate('set', ['sadd', 'x', 'y']);
  await operate('zset', ['zadd', '0.1', 'a', '-inf', 'b', '1e300', 'c']);
  await operate('list', ['rpush', 'c', 'a', 'a'], ['lpush', 'z']);
  const large = { sadd: key('large set'), rpush: key('large list'), hset: key('large hash') };
  for (const part of numbers(3)) {
    const items = numbers(4000).map((at) => `${part} ${at} `.padEnd(100, '.'));
    for (const [command, name] of Object.entries(large)) {
      await db.operate(name, [[command, ...items]]);
    }
  }
  await operate('middling set', ['sadd', ...numbers(2000).map((at) => `${at}`.padEnd(50, '.'))]);
  for (const at of numbers(5)) await db.put(named([`${prefix}group`, `row ${at}`]), `${at}`);
  await db.increment(named([`${prefix}group`, 'counted']), 2);
  await db.set(named({ database: 3, name: `${prefix}string` }), 'of 3');
  await db.operate(named({ database: 15, name: `${prefix}list` }), [['rpush', 'of 15']]);
  await db.put(key('lock:put'), 'ann', { ttlMs: HOUR_MS, timeoutMs: 30_000 });
  await db.increment(key('lock:counter'), 5);
  await operate('lock:hash', ['hset', 'f', 'v']);
  await db.set(named({ database: 3, name: `${prefix}lock:put` }), 'bob');
  return keys;
};

const textOf = (item) => {
  if (Array.isArray(item)) return item.map(textOf).join('=');
  return item instanceof Uint8Array ? Buffer.from(item).toString('latin1') : String(item);
};

/** For each key its name, type, a digest of what it shows, and when it expires. */
export const pictureOf = async (db, keys, options = {}) => {
  const picture = [];
  for (let at = 0; at < keys.length; at += 200) {
    const some = keys.slice(at, at + 200).map(async (key) => {
      const { values, content, expiresAtMs } = await db.get(key, { typed: true, ...options });
      const { elements, members, fields, scores } = content ?? {};
      const items =
        elements?.map(textOf) ?? (members ?? fields ?? scores ?? values).map(textOf).sort();
      const digest = createHash('md5').update(JSON.stringify(items)).digest('hex');
      const shown = `${JSON.stringify(key)}: ${content?.type ?? 'value'}, ${items.length}, ${digest}`;
      return { shown, count: items.length, expiresAtMs };
    });
    picture.push(...(await Promise.all(some)));
  }
  return picture;
};
