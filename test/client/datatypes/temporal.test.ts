/** Temporal values as sort keys and TTLs, through real clients of a simulated cluster. */
import * as assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { promisify } from 'node:util';
import { runInNewContext } from 'node:vm';
import { coterieStore } from '../../../src/client/express-session.ts';
import { json, signToken, sortKey, sortKeyParts } from '../../../src/client/index.ts';
import { suite } from '../../suite.ts';
import { simulatedStrong } from '../simulated.ts';

const temporal = suite('Temporal');
const story = (name, tell) => temporal(name, () => simulatedStrong(tell));

const duration = (text) => Temporal.Duration.from(text);
const HOUR_MS = 3_600_000;

temporal('an instant is the sort key of its date, rounded down', () => {
  for (const [ns, ms] of [
    [5_999_999n, 5],
    [-1n, -1],
    [0n, 0],
  ]) {
    const instant = new Temporal.Instant(ns);
    const foreign = runInNewContext(`new Temporal.Instant(${ns}n)`);
    for (const time of [instant, instant.toZonedDateTimeISO('Asia/Kathmandu'), foreign]) {
      assert.deepEqual(sortKey('a', time), sortKey('a', new Date(ms)));
      assert.deepEqual(sortKeyParts(sortKey(time), [Date]), [new Date(ms)]);
    }
  }
});

temporal('a sort key rejects what names no exact time', () => {
  const day = Temporal.PlainDate.from('2027-01-08');
  for (const part of [day, day.toPlainDateTime(), duration('PT1S'), { epochMilliseconds: 5 }]) {
    assert.throws(() => sortKey(part), { code: 'BAD_ARGUMENT' });
  }
});

const afterSet = (call) => async (db, key, ttlMs) => {
  await db.set(key, '1');
  await call(db, key, ttlMs);
};

/** Each call gives `key` a TTL. */
const CALLS = {
  put: (db, key, ttlMs) => db.put(key, '1', { ttlMs }),
  putJson: (db, key, ttlMs) => db.putJson(key, 1, { ttlMs }),
  putMany: async (db, key, ttlMs) => {
    for await (const { error } of db.putMany([{ key, value: '1' }], { ttlMs })) {
      if (error) throw error;
    }
  },
  update: (db, key, ttlMs) => db.update(key, () => '1', { ttlMs }),
  set: (db, key, ttlMs) => db.set(key, '1', { ttlMs }),
  setMany: (db, key, ttlMs) => db.setMany([[key, '1']], { ttlMs }),
  setIfAbsent: (db, key, ttlMs) => db.setIfAbsent(key, '1', { ttlMs }),
  modify: (db, key, ttlMs) => db.modify(key, () => '1', { ttlMs }),
  increment: (db, key, ttlMs) => db.increment(key, 1, { ttlMs }),
  'a change of a handle': (db, key, ttlMs) => db.counterOf(key, { ttlMs }).increment(1),
  'expire of a handle': afterSet((db, key, ttlMs) => db.counterOf(key).expire(ttlMs)),
  'expire of a typed key': afterSet((db, key, ttlMs) => db.expire(key, ttlMs)),
  'expire with a codec': afterSet((db, key, ttlMs) => db.as(json()).expire(key, ttlMs)),
  'expire of a plain key': async (db, key, ttlMs) => {
    await db.put(key, '1');
    await db.expire(key, ttlMs);
  },
  'the session store': (db, key, ttlMs) => {
    const store = new (coterieStore({ Store: EventTarget }))(db, { prefix: '', ttlMs });
    return promisify(store.set.bind(store))(key, { cookie: {} });
  },
};

for (const [name, call] of Object.entries(CALLS)) {
  story(`${name} takes a duration, but no weeks, months or years`, async ({ connect }) => {
    const { client } = connect(0);
    for (const key of ['k', 's:k']) {
      for (const text of ['P1W', 'P1M', 'P1Y2D']) {
        await assert.rejects(async () => call(client, `${key}:refused`, duration(text)), {
          code: 'BAD_ARGUMENT',
          message: new RegExp(`without weeks, months or years, found ${text}`),
        });
      }
      await call(client, key, duration('P1DT2H'));
      const leftMs = (await client.get(key)).expiresAtMs - client.nowMs();
      assert.ok(Math.abs(leftMs - 26 * HOUR_MS) < 1000, `${key} has ${leftMs} ms left`);
    }
  });
}

story('a duration is rounded up, and must be positive', async ({ connect }) => {
  const { client, puts } = connect(0);
  for (const [text, ms] of [
    ['PT0.000000001S', 1],
    ['PT1S', 1000],
    ['P1000DT0.000000001S', 24_000 * HOUR_MS + 1],
  ]) {
    await client.put('k', 'v', { ttlMs: duration(text) });
    assert.equal(puts.at(-1).ttlMs, ms);
  }
  for (const text of ['PT0S', '-PT1S', '-PT0.0001S']) {
    await assert.rejects(client.set('k', 'v', { ttlMs: duration(text) }), { code: 'BAD_ARGUMENT' });
  }
});

story('a Temporal value in place of the options is rejected', async ({ connect }) => {
  const { client } = connect(0);
  const instant = new Temporal.Instant(0n);
  await client.set(['g', sortKey(instant)], 'v');
  for (const call of [
    () => client.deleteRange('g', instant),
    () => client.deleteRange('g', instant.toZonedDateTimeISO('UTC')),
    () => client.set('k', 'v', duration('PT1H')),
    () => client.setOf('k', duration('PT1H')),
    () => client.mapOf('k').set('field', 'v', duration('PT1H')),
  ]) {
    await assert.rejects(async () => call(), { code: 'BAD_ARGUMENT', message: /^expected/ });
  }
  assert.equal((await Array.fromAsync(client.range('g'))).length, 1);
});

story('a lease takes a duration within its limits', async ({ connect }) => {
  const { client } = connect(0);
  await assert.rejects(client.lease('s:lock', { ttlMs: duration('P2D') }), /from 100 to 86400000/);
  await using lease = await client.lease('s:lock', { ttlMs: duration('PT1H') });
  const leftMs = (await client.get('s:lock')).expiresAtMs - client.nowMs();
  assert.ok(!lease.signal.aborted && Math.abs(leftMs - HOUR_MS) < 1000, `${leftMs} ms left`);
});

temporal('a signed token takes a duration', () => {
  const key = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' });
  const claims = { privateKey: key, issuer: 'shop', subject: 'ada', roles: ['read:ada:'] };
  const token = signToken({ ...claims, ttlMs: duration('PT1H') });
  const { iat, exp } = JSON.parse(Buffer.from(token.split('.')[1], 'base64url'));
  assert.ok([3600, 3601].includes(exp - iat), `${exp - iat} s`);
});

temporal.run();
