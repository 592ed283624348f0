/** The requests that each project sends, with the modules that its tool has loaded. */
const assert = require('node:assert/strict');
const { runInNewContext } = require('node:vm');
const session = require('express-session');

exports.useClient = async (db, { CoterieError, cbor, json, sortKey }) => {
  const key = `key:${Math.random()}`;
  // `ws` masks short and long frames in different ways.
  for (const value of ['v', 'v'.repeat(200), Buffer.from('bytes')]) {
    await db.set(key, value);
    assert.equal((await db.get(key)).text(), String(value));
  }
  await db.put(key, '1', { context: (await db.get(key)).context });
  assert.equal(await db.as(json()).modify(key, runInNewContext('async (n) => n + 1')), 2);
  await db.mapOf(`s:${key}`).set('é', 'v');
  assert.equal((await db.mapOf(`s:${key}`).read()).get('é'), 'v');

  const foreign = runInNewContext('({ at: new Date(5), all: new Set([Uint8Array.of(7)]) })');
  await db.as(cbor()).set([key, sortKey(foreign.at)], foreign);
  const [{ at, all }] = (await db.as(cbor()).range(key).next()).value.values;
  assert.deepEqual([at.getTime(), [...all][0].byteLength], [5, 1]);
  await assert.rejects(db.get(key, { r: 9 }), (error) => error instanceof CoterieError);
};

exports.usePackage = async (client, { KeyvCoterie }, { coterieStore }) => {
  const db = client.connect(process.env.COTERIE_URL, { timeoutMs: 30_000 });
  try {
    await exports.useClient(db, client);
    const id = String(Math.random());
    const cache = new KeyvCoterie(db);
    await cache.set(id, 'cached');
    assert.equal(await cache.get(id), 'cached');
    const store = new (coterieStore(session))(db);
    assert.ifError(await new Promise((done) => store.set(id, { cookie: {}, name: 'ada' }, done)));
    assert.equal(
      await new Promise((done) => store.get(id, (_, found) => done(found?.name))),
      'ada',
    );
  } finally {
    await db.close();
  }
};

/** Also uses the parts of a node that lie in files of their own: scripts and the inspector. */
exports.useNode = async ({ startNode }, client) => {
  const node = await startNode({ temporary: true, strong: ['s:'], admin: '127.0.0.1:0' });
  const db = client.connect(node.url, { timeoutMs: 30_000 });
  try {
    await exports.useClient(db, client);
    await exports.useClient(node.client(), client);
    assert.equal((await db.operate('k', [['eval', 'return 6 * 7']])).results[0], 42n);
    const page = await (await fetch(node.inspectorUrl)).text();
    for (const path of [/<script[^>]* src="(.*?)"/.exec(page)[1], 'metrics']) {
      const answer = await fetch(new URL(path, node.inspectorUrl));
      assert.equal(answer.status, 200, await answer.text());
    }
  } finally {
    await db.close();
    await node.stop();
  }
};
