/** `modify`, through real clients of a simulated cluster. */
import * as assert from 'node:assert/strict';
import { json } from '../../../src/client/datatypes/codecs.ts';
import { suite } from '../../suite.ts';
import { loseAnswer, simulated, simulatedStrong } from '../simulated.ts';

const modify = suite('modify');
const story = (name, tell) =>
  modify(name, () => simulatedStrong((cluster) => tell(cluster.connect(0).client, cluster)));
const plusOne = (n = 0) => n + 1;
const plusOneLater = async (n) => plusOne(n);

story('fifty calls from five clients count to fifty', async (_, { connect }) => {
  const clients = [0, 1, 2, 0, 1].map((at) => connect(at).client.as(json()));
  const fifty = Array.from({ length: 50 }, (__, at) => at + 1);
  for (const [key, change] of Object.entries({ n: plusOne, 's:n': plusOne, m: plusOneLater })) {
    const left = await Promise.all(fifty.map((at) => clients[at % 5].modify(key, change)));
    assert.deepEqual(new Set(left), new Set(fifty));
    assert.deepEqual((await clients[0].get(key)).values, [50]);
  }
});

story('keeps the expiry unless it is given one, and may write nothing', async (db) => {
  const numbers = db.as(json());
  assert.equal(await numbers.modify('k', (old) => old), undefined);
  assert.equal((await db.get('k')).state, 'never-seen');
  await numbers.modify('k', () => 0, { ttlMs: 60_000 });
  const { expiresAtMs } = await db.get('k');
  assert.equal(await numbers.modify('k', () => undefined, { ttlMs: 1 }), 0);
  await db.modify('k', (bytes) => bytes.fill(0x37));
  assert.equal((await db.get('k')).expiresAtMs, expiresAtMs);
  assert.equal(await numbers.modify('k', plusOne, { ttlMs: 1000 }), 8);
  assert.ok((await db.get('k')).expiresAtMs < expiresAtMs);
  await numbers.modify('k', plusOne, { ttlMs: Infinity });
  assert.equal((await db.get('k')).expiresAtMs, undefined);
});

story('applies a change once if its answer is lost', async (db, { connect }) => {
  const { client, link } = connect(1);
  loseAnswer(link, 'operate');
  await assert.rejects(client.as(json()).modify('k', plusOne), { outcome: 'unknown' });
  loseAnswer(link, 'operate');
  assert.equal(await client.as(json()).modify('s:k', plusOne), 1);
  for (const key of ['k', 's:k']) assert.equal((await db.get(key)).text(), '1');
});

story('refuses siblings, a collection and a degraded read', async (db, cluster) => {
  for (const text of 'ab') await db.put('two', text);
  await assert.rejects(db.modify('two', assert.fail), { code: 'TOO_MANY_SIBLINGS' });
  await db.setOf('members').add('a');
  await assert.rejects(db.modify('members', assert.fail), { code: 'WRONG_TYPE' });
  const { client } = cluster.connect(await cluster.leaveOneOwner('k'));
  await assert.rejects(client.modify('k', assert.fail, { w: 1 }), { code: 'QUORUM_NOT_MET' });
});

story('gives up at its deadline, also on a strong key', async (db) => {
  for (const key of ['k', 's:k']) {
    const fromMs = db.nowMs();
    const overtaken = () => db.increment(key).then(() => 'mine');
    await assert.rejects(db.modify(key, overtaken), { code: /CONDITION_NOT_MET|TIMEOUT/ });
    assert.ok(db.nowMs() - fromMs <= 5001);
    assert.ok(Number((await db.get(key)).text()) > 10);
  }
});

story('a delete goes on without the node that orders its key', async (db, { world, connect }) => {
  const { node } = await db.operate('k', [['set', 'v']], { w: 3 });
  const { client, link } = connect(
    world.hosts.findIndex(({ id }) => id !== node),
    0,
    { retriesMax: 0 },
  );
  const { send } = link;
  link.send = (request, reply) => {
    if (request.type === 'put') world.crash(world.hosts.find(({ id }) => id === node));
    send(request, reply);
  };
  assert.equal((await client.delete('k')).acks.length, 2);
  assert.equal((await client.get('k')).state, 'deleted');
});

modify("does not count a fallback's copy of a lone owner's value", () =>
  simulated(async ({ connect, leaveOneOwner }) => {
    const { client } = connect(await leaveOneOwner('k'));
    await client.operate('k', [['pexpire', 60_000]]);
    await assert.rejects(client.modify('k', assert.fail), { code: 'QUORUM_NOT_MET' });
  }, 5),
);

modify.run();
