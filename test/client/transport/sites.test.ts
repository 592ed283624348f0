/** A client in a cluster of several sites: which one it talks to, and when it takes another. */
import * as assert from 'node:assert/strict';
import { RingTransport } from '../../../src/client/transport/ring-transport.ts';
import { suite } from '../../suite.ts';
import { APPLIED, answer, errorOf, failed, inProcess, value, world } from '../world.ts';

const sites = suite('clients and sites');

const NODES = { eu: ['eu1', 'eu2', 'eu3'], us: ['us1', 'us2', 'us3'] };
const urlOf = (id) => `ws://${id}:1`;
const idOf = ({ address }) => new URL(address).hostname;

/** Nodes whose ids begin with their site. The client dials the seed `startAt` first. */
const twoSites = (seeds, { startAt = 0, gets = undefined, nodes = NODES, ...options } = {}) => {
  const refusing = new Set();
  const made = world(
    seeds.map(urlOf),
    options,
    gets &&
      ((given, parts) =>
        new RingTransport(given, { ...parts, md5: () => new Uint8Array(16), gets })),
    {
      startAt,
      welcomeOf: (id) => {
        const site = id.slice(0, 2);
        return { site, addresses: nodes[site].map(urlOf), refusing: refusing.has(id) };
      },
    },
  );
  const { client, clock, dialled, behaviour } = made;
  const moves = [];
  client.on((event) => event.type === 'site-changed' && moves.push(`${event.from}>${event.site}`));
  const answered = new Set();
  const replyTo = (id, { type }) => {
    if (refusing.has(id)) return failed('NOT_READY');
    if (type !== 'ring') return value(id);
    const site = id.slice(0, 2);
    const members = nodes[site].map((each) => ({ id: each, address: urlOf(each), health: '' }));
    const ring = { partitions: 1, n: 1, nodes: members, owners: [[2]], prefixes: [] };
    return { type: 'ring-is', ringVersion: site === 'eu' ? 9 : 1, ...ring };
  };
  const pass = async (ms) => {
    await clock.advance(ms);
    for (const side of dialled.filter(({ state }) => state === 'open')) {
      for (const each of side.heard.filter((one) => !answered.has(one))) {
        answered.add(each);
        side.say(each.id, replyTo(idOf(side), each.request));
      }
    }
  };
  /** The node that answers a get, or the code of its failure. */
  const reader = async () => {
    const results = [];
    void client.get('k').then(
      (read) => results.push(read.text()),
      (error) => results.push(error.code),
    );
    while (results.length === 0) await pass(25);
    return results[0];
  };
  const set = (ids, manner) => {
    for (const id of ids) behaviour.set(urlOf(id), manner);
    for (const side of dialled) {
      if (manner === 'welcome' || side.state !== 'open' || !ids.includes(idOf(side))) continue;
      side.state = 'closed';
      side.events.closed(1006, 'gone');
    }
  };
  return { ...made, refusing, moves, reader, set };
};

sites('it keeps to the site of its first address, whichever it dials first', async () => {
  for (const startAt of [0, 1, 2]) {
    const { reader, moves, set, clock, dialled } = twoSites(['eu1', 'us1', 'us2'], { startAt });
    assert.match(await reader(), /^eu/);
    set(['eu1', 'eu2'], 'refuse');
    assert.equal(await reader(), 'eu3');
    const dials = dialled.length;
    await clock.advance(120_000);
    assert.deepEqual([moves, dialled.length], [[], dials]);
  }
});

sites('it moves when nobody in its site answers, and goes back when somebody does', async () => {
  for (const manner of ['refuse', 'silent']) {
    const { reader, moves, set, clock, client } = twoSites(['eu1', 'us1']);
    assert.equal(await reader(), 'eu1');
    set(NODES.eu, manner);
    assert.match(await reader(), /^us/);
    await clock.advance(100_000);
    assert.match(await reader(), /^us/);
    set(['eu2'], 'welcome');
    await clock.advance(35_000);
    assert.equal(await reader(), 'eu2');
    assert.deepEqual(moves, ['eu>us', 'us>eu']);
    await client.close();
    assert.equal(clock.pending, 0);
  }
});

sites('it does not move without an address elsewhere', async () => {
  const { reader, set, dialled } = twoSites(['eu1', 'eu2']);
  await reader();
  set(NODES.eu, 'refuse');
  assert.equal(await reader(), 'UNREACHABLE');
  assert.ok(dialled.every((side) => idOf(side).startsWith('eu')));
});

sites('it begins elsewhere if its first address is dead, and keeps trying that', async () => {
  const { reader, moves, set, clock } = twoSites(['eu1', 'us1']);
  set(['eu1'], 'refuse');
  assert.match(await reader(), /^us/);
  set(['eu1'], 'welcome');
  await clock.advance(31_000);
  assert.match(await reader(), /^eu/);
  assert.deepEqual(moves, ['us>eu']);
});

sites('it stays out of a site while all its nodes refuse clients', async () => {
  const { reader, moves, refusing, clock } = twoSites(['us1', 'eu1'], { retriesMax: 0 });
  for (const id of NODES.us) refusing.add(id);
  assert.match(await reader(), /^eu/);
  await clock.advance(100_000);
  assert.deepEqual(moves, ['us>eu']);
  refusing.clear();
  await clock.advance(31_000);
  assert.match(await reader(), /^us/);
});

sites('one node that refuses is no reason to move', async () => {
  const { reader, moves, refusing } = twoSites(['us1', 'eu1']);
  refusing.add('us1');
  assert.match(await reader(), /^us[23]/);
  assert.deepEqual(moves, []);
});

sites('it leaves a dead site of hundreds of nodes within one deadline', async () => {
  const eu = Array.from({ length: 300 }, (_, i) => `eu${i}`);
  const { reader, set, dialled } = twoSites(['eu1', 'us1'], { nodes: { ...NODES, eu } });
  await reader();
  set(eu, 'silent');
  assert.match(await reader(), /^us/);
  assert.ok(dialled.length < 50, `${dialled.length} dials`);
});

sites('it asks only the owners of the site that it talks to, whatever their version', async () => {
  const { reader, set, clock } = twoSites(['eu1', 'us1'], { gets: 'owner' });
  const owner = async () => {
    for (let i = 0; i < 3; i++) await reader();
    return reader();
  };
  assert.equal(await owner(), 'eu3');
  set(NODES.eu, 'refuse');
  assert.equal(await owner(), 'us3');
  set(NODES.eu, 'welcome');
  await clock.advance(31_000);
  assert.equal(await owner(), 'eu3');
});

sites('a client that coordinates its reads leaves those for all sites to a node', async () => {
  const { client, reader, dialled } = twoSites(['eu1'], { gets: 'client' });
  await reader();
  await reader();
  const owner = dialled.find((side) => idOf(side) === 'eu3');
  void client.get('k').catch(() => undefined);
  void client.get('k', { scope: 'all' }).catch(() => undefined);
  const [own, all] = owner.heard.slice(-2).map(({ request }) => request);
  assert.deepEqual([own.type, all.type, all.scope], ['replica-get', 'get', 'all']);
  await client.close('now');
});

sites('a node is not left because another site is cut off', async () => {
  const { client, reader, dialled } = twoSites(['eu1'], { retriesMax: 0 });
  await reader();
  for (let i = 0; i < 20; i++) {
    const failure = errorOf(client.put('k', 'v', { scope: 'all' }));
    answer(dialled[0], failed('QUORUM_NOT_MET', { outcome: 'refused', sites: ['us'] }));
    assert.deepEqual((await failure).details.sites, ['us']);
  }
  assert.equal(dialled.length, 1);
});

sites("a client's scope goes with its gets and writes, unless a call names another", async () => {
  const { client, clock, dialled } = twoSites(['eu1'], { scope: 'all' });
  const scopesOf = async (call, ...replies) => {
    const done = call();
    const scopes = [];
    for (const reply of replies) {
      await clock.advance(0);
      const { request } = dialled[0].heard.at(-1);
      scopes.push((request.requests?.[0] ?? request).scope);
      if (request.requests) answer(dialled[0], { type: 'part', index: 0, answer: reply });
      answer(dialled[0], request.requests ? { type: 'done' } : reply);
    }
    await done;
    return scopes.join();
  };
  assert.equal(await scopesOf(() => client.get('k'), value()), 'all');
  assert.equal(await scopesOf(() => client.get('k', { scope: undefined }), value()), 'all');
  assert.equal(await scopesOf(() => client.put('k', 'v', { scope: 'site' }), APPLIED), 'site');
  assert.equal(await scopesOf(() => client.delete('k'), value('v'), APPLIED), 'all,all');
  assert.equal(await scopesOf(() => client.update('k', () => 'w'), value(), APPLIED), 'all,all');
  assert.equal(await scopesOf(() => client.getMany(['k']).next(), value()), 'all');
  const entries = [{ key: 'k', value: 'v' }];
  assert.equal(await scopesOf(() => client.putMany(entries).next(), APPLIED), 'all');
  assert.equal(await scopesOf(() => client.range('g').next(), { type: 'rows', rows: [] }), '');
});

sites('what cannot ask all sites says so', async () => {
  const { store } = inProcess([]);
  const all = { scope: 'all' };
  for (const call of [
    () => store.range('g', all).next(),
    () => store.deleteRange('g', all),
    () => store.scan(all).next(),
    () => store.watch('k', all).next(),
    () => store.watchGroup('g', all).next(),
    () => store.putMany([{ key: 'k', value: 'v', ...all }]).next(),
    () => store.get('k', { scope: 'everywhere' }),
  ]) {
    await assert.rejects(async () => call(), { code: 'BAD_ARGUMENT', message: /scope/ });
  }
});

sites.run();
