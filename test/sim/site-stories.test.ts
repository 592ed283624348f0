import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { rowKey } from '../../src/core/base/row-keys.ts';
import { obstaclesAmong } from '../../src/node/clients/admin/safety.ts';
import { Peers } from '../../src/node/cluster/peers/peers.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { cutOff, hostsOf } from '../../src/sim/world/sites.ts';
import { World } from '../../src/sim/world/world.ts';
import type { WorldOptions } from '../../src/sim/world/world.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { suite } from '../suite.ts';
import { REAPING, clusterOf, codeOf, until } from './cluster.ts';

const stories = suite('sites');

const [EU, US] = [0, 3];
const TWO = ['eu', 'eu', 'eu', 'us', 'us', 'us'];
const GROWING = ['default', 'default', 'default', 'us', 'us', 'us'];
const ALL = { scope: 'all' } as const;

const isSettled = (world: World) =>
  world.hosts.every(({ node }) => {
    if (node?.state !== 'serving') return true;
    const { incomplete, sites, transfers } = node.status();
    return incomplete + transfers.departing === 0 && sites.every(({ moving }) => moving === 0);
  });

const sites = (options: Partial<WorldOptions> = {}) => {
  const { sites: layout = TWO } = options;
  const made = clusterOf({
    seed: 1,
    nodes: layout.length,
    sites: layout,
    siteDelayMs: 40,
    ...options,
  });
  until(made.world, 'the founding', () => isSettled(made.world), 60_000, 100);
  return made;
};

const textsAt = (world: World, site: string, key = 'k') =>
  hostsOf(world, site).map(({ node }) =>
    (node?.recordOf(keyOfText(key))?.siblings ?? [])
      .map(({ value }) => (typeof value === 'string' ? value : new TextDecoder().decode(value)))
      .sort()
      .join(),
  );

/** Counts the messages that cross between sites by type, and the rows in pages. */
const crossings = (world: World) => {
  const counts: Record<string, number> = {};
  world.observe((event) => {
    if (event.type !== 'frame') return;
    if (world.hostOf(event.from).site === world.hostOf(event.to).site) return;
    for (const message of decodePeerFrame(event.frame)) {
      counts[message.type] = (counts[message.type] ?? 0) + 1;
      if (message.type === 'page')
        counts['pageBytes'] = (counts['pageBytes'] ?? 0) + message.rows.length;
    }
  });
  return counts;
};

const fill = ({ put }: ReturnType<typeof sites>, at: number, count: number, text = 'v') => {
  const keys = Array.from({ length: count }, (_, i) => `key${i}`);
  for (const key of keys) assert.equal(put(at, text, { key: keyOfText(key) }, 20).type, 'applied');
  return keys;
};

const addUs = (world: World) => {
  const nodes = hostsOf(world, 'us').map(({ id }) => ({ id, zone: 'default', weight: 1 }));
  return world.hosts[0]!.node!.changeMembership({ type: 'add-site', site: 'us', n: 3, nodes });
};

/** Reads `keys` in turn, one every 10 ms, until `ended`. Returns how often one was not found. */
const missesUntil = (world: World, at: number, keys: readonly string[], ended: () => boolean) => {
  let [asked, misses] = [0, 0];
  const askNext = () => {
    const key = keyOfText(keys[asked++ % keys.length]!);
    world.ask(world.hosts[at]!, { type: 'get', key, strict: false, timeoutMs: 500 }, (reply) => {
      if (reply.type === 'value' && reply.values.length === 0) misses += 1;
    });
    return ended();
  };
  until(world, 'the reads have ended', askNext);
  return misses;
};

const haveLeft = (world: World, site: string) => () =>
  hostsOf(world, site).every(({ node }) => node!.state === 'left');

stories('a put is answered within its site, and crosses to the other once', () => {
  const { world, put, get } = sites();
  const crossed = crossings(world);
  const reply = put(EU, 'a', {}, 20);
  assert.ok(reply.type === 'applied');
  assert.ok(reply.acks.every((id) => world.hostOf(id).site === 'eu'));
  assert.deepEqual(get(EU, 2, 'k', 10).texts, ['a']);
  assert.deepEqual(textsAt(world, 'us'), ['', '', '']);
  world.clock.advance(50);
  assert.deepEqual(textsAt(world, 'us'), ['a', 'a', 'a']);
  world.clock.advance(30_000);
  const { relay, write, read, deliver, pageBytes = 0 } = crossed;
  assert.deepEqual(
    [relay, write, read, deliver, pageBytes],
    [1, undefined, undefined, undefined, 0],
  );
});

stories('clients are told the ring of their own site, which has its own N', () => {
  const { ask, put, world } = sites({ siteN: { us: 2 } });
  const ring = ask(US, { type: 'ring' }, 10);
  assert.ok(ring.type === 'ring-is');
  assert.deepEqual([ring.n, ring.nodes.map(({ id }) => id)], [2, ['n4', 'n5', 'n6']]);
  const reply = put(EU, 'a', { ...ALL, w: 3 }, 200);
  assert.ok(reply.type === 'applied');
  assert.equal(reply.acks.length, 5);
  assert.equal(textsAt(world, 'us').filter((text) => text === 'a').length, 2);
});

stories('both sides of a cut take writes, keep no hints, and end with siblings', () => {
  const cluster = sites();
  const { world, put, get } = cluster;
  const mend = cutOff(world, 'us');
  assert.equal(put(EU, 'a', {}, 20).type, 'applied');
  assert.equal(put(US, 'b', {}, 20).type, 'applied');
  const keys = fill(cluster, EU, 40, 'x'.repeat(500));
  world.clock.advance(60_000);
  assert.deepEqual(
    world.hosts.flatMap(({ node }) => node!.hintGauges()),
    [],
  );
  const behindMs = () => world.hosts[US]!.node!.status().siteLinks[0]!.behindMs!;
  assert.ok(behindMs() > 60_000, `${behindMs()} ms behind`);

  const crossed = crossings(world);
  mend();
  const haveAll = () => keys.every((key) => textsAt(world, 'us', key).every(Boolean));
  until(world, 'the other site has everything', haveAll, 45_000, 100);
  world.clock.advance(5000);
  assert.deepEqual(
    [get(EU, 2, 'k', 20).texts, get(US, 2, 'k', 20).texts],
    [
      ['a', 'b'],
      ['a', 'b'],
    ],
  );
  assert.ok(crossed['pageBytes']! < 1.5 * 40 * 600, `${crossed['pageBytes']} bytes crossed`);
  assert.ok(behindMs() < 20_000, `${behindMs()} ms behind`);
});

stories('a request for all sites sees the other site, and fails while that is cut off', () => {
  const { world, ask, put } = sites();
  const getAll = () =>
    ask(EU, { type: 'get', key: keyOfText('k'), strict: false, timeoutMs: 1000, ...ALL }, 1100);
  let mend = cutOff(world, 'us');
  put(US, 'b', {}, 20);
  mend();
  const seen = getAll();
  assert.ok(seen.type === 'value' && seen.values.length === 1, 'the relay was lost');
  assert.equal(codeOf(put(EU, 'a', { ...ALL, onlyIf: 'absent' }, 300)), 'CONDITION_NOT_MET');

  mend = cutOff(world, 'us');
  const outcomeOf = (reply: ReturnType<typeof put>) =>
    reply.type === 'failed' && [reply.code, reply.details['outcome'], reply.details['sites']];
  assert.deepEqual(outcomeOf(put(EU, 'c', ALL)), ['QUORUM_NOT_MET', 'unknown', ['us']]);
  assert.deepEqual(outcomeOf(put(EU, 'd', ALL, 20)), ['QUORUM_NOT_MET', 'refused', ['us']]);
  assert.deepEqual(outcomeOf(getAll()), ['QUORUM_NOT_MET', 'refused', ['us']]);
  assert.ok(!textsAt(world, 'eu').join().includes('d'));
});

stories('a put for all sites goes to the next owner there if the first is dead', () => {
  const { world, put } = sites();
  const [first] = world.hosts[US]!.node!.ringView.ownersOf(keyOfText('k'));
  world.crash(world.hostOf(first!), 'power-loss');
  const reply = put(EU, 'a', ALL, 1500);
  assert.ok(reply.type === 'applied', JSON.stringify(reply));
  assert.equal(reply.acks.filter((id) => world.hostOf(id).site === 'us').length, 2);
});

stories('a delete is not purged while a site is away, and does not come back from it', () => {
  const { world, put, get } = sites({ config: REAPING });
  put(EU, 'a', {}, 200);
  const mend = cutOff(world, 'us');
  put(EU, '', { value: 'tombstone', contexts: [get(EU, 2, 'k', 20).context] }, 30_000);
  assert.deepEqual(textsAt(world, 'eu'), ['tombstone', 'tombstone', 'tombstone']);
  const blocked = hostsOf(world, 'eu').map(({ node }) => node!.status().reaping.blockedBy);
  assert.ok(blocked.includes('no answer from n4, n5, n6'), blocked.join());
  mend();
  const isPurged = () => world.hosts.every(({ node }) => !node!.recordOf(keyOfText('k')));
  until(world, 'the delete is purged', isPurged, 90_000, 100);
  world.clock.advance(20_000);
  assert.ok(isPurged());
});

stories('a new site refuses clients until it is filled, and its data crosses once', () => {
  const config = { streams: { ...DEFAULT_CONFIG.streams, bytesPerSecondMax: 4000 } };
  const cluster = sites({ sites: GROWING, founders: 3, config });
  const { world, get, put } = cluster;
  const keys = fill(cluster, EU, 40, 'x'.repeat(500));
  const crossed = crossings(world);
  assert.equal(addUs(world), undefined);
  world.clock.advance(500);
  const early = put(US, 'a', {}, 20);
  assert.ok(early.type === 'failed' && /still being filled/.test(early.message));
  assert.equal(put(EU, 'during', ALL, 300).type, 'applied');
  until(world, 'the site is filled', () => isSettled(world), 90_000, 100);
  for (const key of keys) assert.equal(get(US, 3, key, 10).values.length, 1);
  assert.deepEqual(get(US, 3, 'k', 10).texts, ['during']);
  assert.ok(crossed['pageBytes']! < 1.5 * 40 * 600, `${crossed['pageBytes']} bytes crossed`);
});

stories('no site is added to a cluster that is still forming', () => {
  const world = new World({ seed: 1, nodes: 6, founders: 3, sites: GROWING, digest: nodeDigest });
  for (const host of world.hosts.toSpliced(2, 1)) world.start(host);
  world.clock.advance(3000);
  assert.match(addUs(world)!, /the cluster feature sites is not enabled yet/);
});

stories('a site that has lost every disk answers no read until another has refilled it', () => {
  const { world, ask, put, get } = sites();
  put(EU, 'a', {}, 200);
  const mend = cutOff(world, 'us');
  for (const host of hostsOf(world, 'us')) {
    world.crash(host, 'power-loss');
    host.disk.wipe();
    world.start(host);
  }
  world.clock.advance(10_000);
  const read = { type: 'get', key: keyOfText('k'), strict: false, timeoutMs: 1000 } as const;
  assert.equal(codeOf(ask(US, read)), 'QUORUM_NOT_MET');
  mend();
  until(world, 'the site is refilled', () => isSettled(world), 60_000, 100);
  assert.deepEqual(get(US, 3, 'k', 20).texts, ['a']);
});

stories('a site that leaves refuses clients, and hands over what had not crossed', () => {
  const { world, put, get } = sites();
  const mend = cutOff(world, 'us');
  put(US, 'b', {}, 200);
  assert.equal(
    world.hosts[US]!.node!.changeMembership({ type: 'leave-site', site: 'us' }),
    undefined,
  );
  world.clock.advance(5000);
  assert.equal(codeOf(put(US + 1, 'c', {}, 20)), 'GOING_AWAY');
  assert.deepEqual(textsAt(world, 'us'), ['b', 'b', 'b']);
  mend();
  until(world, 'the site has left', haveLeft(world, 'us'), 90_000, 100);
  assert.deepEqual(get(EU, 3, 'k', 20).texts, ['b']);
  assert.match(
    world.hosts[EU]!.node!.changeMembership({ type: 'leave-site', site: 'eu' })!,
    /the last site cannot leave/,
  );
});

stories('a site that has lost every disk is refilled by one that is leaving', () => {
  const cluster = sites();
  const { world, get } = cluster;
  const keys = fill(cluster, EU, 20);
  const mend = cutOff(world, 'us');
  for (const host of hostsOf(world, 'us')) {
    world.crash(host, 'power-loss');
    host.disk.wipe();
    world.start(host);
  }
  const change = { type: 'leave-site', site: 'eu' } as const;
  assert.equal(world.hosts[EU]!.node!.changeMembership(change), undefined);
  world.clock.advance(2000);
  mend();
  assert.equal(missesUntil(world, US, keys, haveLeft(world, 'eu')), 0);
  until(world, 'the site is refilled', () => isSettled(world), 60_000, 100);
  for (const key of keys) assert.equal(get(US, 3, key, 10).values.length, 1);
});

stories('a node that starts after its join does not take a filled site for a new one', () => {
  const cluster = sites({ sites: ['default', 'us', 'us'], founders: 1 });
  const { world, get } = cluster;
  const [founder, first, late] = [world.hosts[0]!, world.hosts[1]!, world.hosts[2]!];
  const keys = fill(cluster, 0, 20);
  world.crash(late);
  late.disk.wipe();
  const place = { zone: 'default', weight: 1 };
  const nodes = [{ id: first.id, ...place }];
  founder.node!.changeMembership({ type: 'add-site', site: 'us', n: 1, nodes });
  world.clock.advance(1000);
  until(world, 'the site is filled', () => isSettled(world), 60_000, 100);
  founder.node!.changeMembership({ type: 'leave-site', site: 'default' });
  until(world, 'the founder has left', haveLeft(world, 'default'), 60_000, 100);
  first.node!.changeMembership({ type: 'join', node: late.id, site: 'us', ...place });
  world.clock.advance(1000);
  world.start(late);
  const { ringView } = late.node!;
  until(world, 'it owns a partition', () => ringView.owned().length > 0, 10_000, 0.1);
  const owned = keys.filter((key) => ringView.isOwner(world.partitionOf(key)));
  assert.ok(owned.length > 0 && owned.every((key) => late.node!.recordOf(keyOfText(key))));
  until(world, 'it has its partitions', () => isSettled(world), 60_000, 100);
  for (const key of keys) assert.equal(get(2, 1, key, 10).values.length, 1);
});

stories('a site that is cut off just as it is filled does not count as caught up', () => {
  const { world, put } = sites({ sites: ['default', 'us'], founders: 1 });
  const [founder, added] = [world.hosts[0]!.node!, world.hosts[1]!.node!];
  addUs(world);
  const isFilled = () => added.state === 'serving' && !added.ringView.isSiteUnfilled;
  until(world, 'the site is filled', isFilled);
  cutOff(world, 'us');
  assert.equal(put(1, 'a').type, 'applied');
  const { behindMs = Infinity } = founder.status().siteLinks[0]!;
  assert.ok(behindMs >= 7000, `${behindMs} ms behind`);
});

stories('a destroyed site is removed, and a new one takes its name', () => {
  const { world, put, get } = sites({ sites: [...TWO, 'us', 'us'], founders: 6 });
  const change = world.hosts[EU]!.node!.changeMembership.bind(world.hosts[EU]!.node);
  assert.equal(put(US, 'a', ALL, 200).type, 'applied');
  for (const host of world.hosts.slice(3, 6)) world.killForGood(host);
  assert.deepEqual(get(EU, 2, 'k', 20).texts, ['a']);
  assert.equal(change({ type: 'remove-site', site: 'us' }), undefined);
  world.clock.advance(1000);
  assert.equal(put(EU, 'b', ALL, 20).type, 'applied');
  const nodes = world.hosts.slice(6).map(({ id }) => ({ id, zone: 'default', weight: 1 }));
  assert.equal(change({ type: 'add-site', site: 'us', n: 2, nodes }), undefined);
  world.clock.advance(1000);
  until(world, 'the new site is filled', () => isSettled(world), 60_000, 100);
  assert.deepEqual(get(6, 2, 'k', 20).texts, ['a', 'b']);
});

stories('a large group that both sites write all the time is not compared all the time', () => {
  const config = { streams: { ...DEFAULT_CONFIG.streams, pageBytes: 1 } };
  const { world, put } = sites({ config, partitions: 1 });
  const putRow = (sort: number) =>
    put(
      sort % 2 === 0 ? EU : US,
      'v',
      { key: rowKey(keyOfText('g'), `${sort}`), mode: 'last-write-wins' },
      25,
    );
  until(world, 'all have caught up', () =>
    world.hosts.every(({ node }) => node!.status().behind!.length === 0),
  );
  for (let sort = 0; sort < 100; sort++) putRow(sort);
  const crossed = crossings(world);
  for (let i = 0; i < 1200; i++) putRow(i % 100);
  // Each site walks the hundred rows once, which takes 8 s. Without rests it would four times.
  assert.ok(crossed['page.ask']! >= 100 && crossed['page.ask']! <= 300, `${crossed['page.ask']}`);
});

stories('a peer 150 ms away is never suspect, and a dead one is down', () => {
  const cluster = sites({ siteDelayMs: 150 });
  const { world, put } = cluster;
  const view = world.hosts[EU]!.node!.ringView;
  const seen = new Set();
  for (let i = 0; i < 200; i++) {
    if (i < 100) put(EU, 'v', { key: keyOfText(`key${i}`) }, 20);
    world.clock.advance(50);
    for (const { id } of world.hosts) seen.add(view.healthOf(id));
  }
  assert.deepEqual([...seen], ['healthy']);
  world.crash(world.hosts[US]!, 'power-loss');
  until(world, 'it is down', () => view.healthOf(world.hosts[US]!.id) === 'down', 10_000);
});

stories('one comparison brings lost relays to all owners, and ends while more are lost', () => {
  const made = sites({ config: { siteExchangeIntervalMs: 3_600_000 } });
  const { world, ask, put } = made;
  const isSafe = () => obstaclesAmong(world.hosts.map(({ node }) => node.status())).length === 0;
  until(world, 'safety', isSafe, 60_000, 100);
  world.clock.advance(3000);
  const { send } = Peers.prototype;
  using _ = { [Symbol.dispose]: () => (Peers.prototype.send = send) };
  Peers.prototype.send = function (to, message) {
    if (message.type !== 'relay') send.call(this, to, message);
  };
  const keys = fill(made, EU, 10);
  world.clock.advance(500);
  assert.deepEqual([isSafe(), textsAt(world, 'us', keys[0])], [true, ['', '', '']]);
  for (const at of world.hosts.keys()) {
    ask(at, { type: 'admin', command: 'sites.compare', args: {}, timeoutMs: 1000 }, 1);
  }
  for (let more = 0; !isSafe(); more++) {
    assert.ok(more < 300, 'it never ends');
    put(EU, 'later', { key: keyOfText(`more${more}`) }, 50);
  }
  for (const key of keys) assert.deepEqual(textsAt(world, 'us', key), ['v', 'v', 'v']);
});

stories.run();
