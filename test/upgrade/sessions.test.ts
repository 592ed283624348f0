/** The manual's program converts the sessions that a client of 0.3.0 has left. */
import * as assert from 'node:assert/strict';
import { PROGRAMS, linkCoterie, runProgram } from '../doc-programs.ts';
import { suite } from '../suite.ts';
import { today, withCluster } from './clusters.ts';

const sessions = suite('sessions of 0.3.0');

const program = PROGRAMS.find(({ file }) => file === 'convert-sessions.mjs');
const KEYS = Array.from({ length: 120 }, (_, at) => `session:${at}`);
const HOUR_MS = 3_600_000;
// On a busy machine no other node may take a key over, since a save could then undo a logout.
const settings = [
  '--partitions=8',
  '--request-timeout-ms=30000',
  '--suspicion-down-after-ms=30000',
];
const options = { addresses: 'given', timeoutMs: 30_000 };

const isPlain = async (db, key) =>
  (await db.operate(key, [['noplain']])).results[0].type === 'error';

/** A client of 0.3.0 renewed a session by putting it again. */
const leaveSessions = async (old) => {
  for (const [at, key] of KEYS.entries()) {
    await old.set(key, key, { ttlMs: HOUR_MS });
    const { context } = await old.get(key);
    await old.put(key, key, { context, ttlMs: (at + 1) * HOUR_MS });
  }
  for (const value of ['older', 'newer']) await old.put('session:endless', value);
  const { context } = await old.put('session:ended', 'first');
  await old.put('session:ended', 'saved', { context });
  await old.delete('session:ended', { context });
};

const convert = async ({ dir, urls }) => {
  const { connect } = await today.load('./client');
  const old = connect(urls[0], options);
  await leaveSessions(old).finally(() => old.close());
  const clients = urls.map((url) => connect(url, { ...options, coordination: 'server' }));
  const [db] = clients;
  try {
    const before = await Promise.all(KEYS.map((key) => db.get(key)));
    assert.ok(await isPlain(db, KEYS[0]));
    linkCoterie(dir);
    await runProgram(program, dir, { urls });
    for (const [at, key] of KEYS.entries()) {
      const read = await db.get(key);
      assert.deepEqual([read.text(), await isPlain(db, key)], [key, false]);
      assert.ok(Math.abs(read.expiresAtMs - before[at].expiresAtMs) < 60_000);
      const other = clients[1 + (at % 2)];
      await Promise.all([
        db.delete(key),
        at % 4 < 2 ? other.expire(key, HOUR_MS) : other.modify(key, (value) => value && 'saved'),
      ]);
      assert.deepEqual((await db.get(key)).values, [], `the logout of ${key} was undone`);
    }
    const endless = await db.get('session:endless');
    assert.deepEqual([endless.text(), endless.expiresAtMs], ['newer', undefined]);
    assert.deepEqual((await db.get('session:ended')).values, []);
  } finally {
    await Promise.all(clients.map((each) => each.close('now')));
  }
};

sessions('they keep their values and lifetimes, and their logouts hold', () =>
  withCluster(today, convert, { settings }),
);

sessions.run();
