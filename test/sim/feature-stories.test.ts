/** Cluster features under upgrades, rollbacks, cuts and crashes (RULES B6). */
import * as assert from 'node:assert/strict';
import { nodeDigest } from '../../src/adapters/node-digest.ts';
import { BASELINE, enabledIn } from '../../src/core/ring/features.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { DEFAULT_SITE } from '../../src/core/ring/sites.ts';
import { decodeCbor } from '../../src/wire/cbor.ts';
import { decodePeerFrame } from '../../src/wire/peer-codec.ts';
import { World } from '../../src/sim/world/world.ts';
import { suite } from '../suite.ts';
import { clusterOf, until } from './cluster.ts';
import { requestOf } from './typed-cluster.ts';

const stories = suite('cluster features');

const OLD = { features: BASELINE, holdsFeatures: false };
const NEW = { features: [...BASELINE, 'probe'], holdsFeatures: false };
const HELD = { ...NEW, holdsFeatures: true };

/** A world whose nodes run these releases. It checks every commit: format and history agree. */
const worldOf = (releases, options = {}) => {
  const world = new World({ seed: 1, nodes: releases.length, digest: nodeDigest, ...options });
  const stored = new Map();
  world.observe((event) => {
    if (event.type !== 'committing') return;
    const rows = stored.get(event.host) ?? {};
    stored.set(event.host, rows);
    for (const { type, table, key, value } of event.ops) {
      const name = `${table}/${Buffer.from(key ?? [])}`;
      if (type === 'put' && name === 'meta/self') rows.format = decodeCbor(value).format;
      if (type === 'put' && name === 'members/book') rows.history = decodeCbor(value).history;
    }
    if (rows.history === undefined) return;
    assert.equal(rows.format, enabledIn(rows.history).length > 0 ? 3 : 2, event.host.id);
  });
  world.hosts.forEach((host, at) => (host.featureSupport = releases[at]));
  const restart = (host, release) => {
    world.crash(host);
    host.featureSupport = release;
    world.start(host);
  };
  const admin = (host, command, args = {}, timeoutMs = 5000) => {
    const call = { reply: undefined, tookMs: 0 };
    const askedAtMs = world.clock.nowMs;
    world.ask(host, { type: 'admin', command, args, timeoutMs }, (reply) =>
      Object.assign(call, { reply, tookMs: world.clock.nowMs - askedAtMs }),
    );
    return call;
  };
  const answerOf = (call) => {
    until(world, 'the answer', () => call.reply !== undefined);
    return call.reply;
  };
  return {
    world,
    restart,
    admin,
    answerOf,
    storedAt: (host) => stored.get(host),
    storesProbe: (host) => enabledIn(stored.get(host).history ?? []).includes('probe'),
    use: (host) => admin(host, 'features.require', { features: ['probe'] }),
    startAll: () => {
      for (const host of world.hosts) world.start(host);
      world.clock.advance(6000);
    },
  };
};

const isEnabled = (host) => host.node?.status().features.enabled.includes('probe') === true;

stories('a new cluster has them once all founders have met, and a request waits for that', () => {
  const c = worldOf([NEW, NEW, NEW]);
  const [a, b, late] = c.world.hosts;
  c.world.start(a);
  c.world.start(b);
  c.world.clock.advance(2000);
  const impatient = c.use(b);
  assert.match(c.answerOf(impatient).message, /^the cluster is still forming: start node n3\./);
  assert.ok(impatient.tookMs > 4000 && impatient.tookMs < 5000, `${impatient.tookMs} ms`);
  const patient = c.use(b);
  c.world.clock.advance(500);
  c.world.start(late);
  assert.deepEqual(c.answerOf(patient).result.enabled, NEW.features.toSorted());
  c.world.clock.advance(6000);
  for (const host of c.world.hosts) {
    const { format, history } = c.storedAt(host);
    assert.deepEqual([format, ...history.map(({ type }) => type)], [3, 'create', 'enable']);
  }
  const without = worldOf([OLD, OLD, OLD]);
  without.startAll();
  assert.equal(a.node.status().cluster, without.world.hosts[0].node.status().cluster);
});

stories('a node that is alone has them at once', () => {
  const c = worldOf([NEW]);
  c.world.start(c.world.hosts[0]);
  c.world.clock.advance(100);
  assert.ok(isEnabled(c.world.hosts[0]));
});

stories('during an upgrade a request is refused at once, and told who is behind', () => {
  const c = worldOf([NEW, OLD, OLD]);
  const [a, b, last] = c.world.hosts;
  c.startAll();
  const refused = c.use(a);
  const { code, message, details } = c.answerOf(refused);
  assert.deepEqual([code, details.behind, details.retryable], ['NOT_READY', ['n2', 'n3'], false]);
  assert.match(message, /upgrade n2 and n3$/);
  assert.ok(refused.tookMs < 100);
  c.restart(b, NEW);
  c.world.clock.advance(6000);
  assert.ok(a.node.status().notes.some((note) => note.endsWith('yet: upgrade n3')));
  assert.ok(!c.storesProbe(a));
  c.restart(last, NEW);
  until(c.world, 'all have it', () => c.world.hosts.every(isEnabled), 5000);
});

stories('what a member announced before it went down does not count: it may be rolled back', () => {
  const c = worldOf([NEW, NEW, OLD]);
  const [a, b, last] = c.world.hosts;
  c.startAll();
  c.world.crash(b);
  c.restart(last, NEW);
  c.world.clock.advance(10_000);
  assert.ok(!isEnabled(a) && !isEnabled(last));
});

stories('a leaver counts until it has left', () => {
  const c = worldOf([NEW, NEW, NEW, OLD]);
  const [a, , , leaver] = c.world.hosts;
  c.startAll();
  c.world.crash(leaver);
  a.node.changeMembership({ type: 'leave', node: leaver.id });
  c.world.clock.advance(20_000);
  assert.deepEqual(a.node.status().features.pending[0].behind, [
    { node: 'n4', why: 'unreachable' },
  ]);
  c.world.start(leaver);
  until(c.world, 'it is enabled', () => isEnabled(a));
  assert.ok(a.node.ringView.hasLeft(leaver.id));
});

stories('a removed node counts while it may return, with what it last announced', () => {
  const config = { removedReturnMs: 30_000 };
  for (const release of [OLD, NEW]) {
    const c = worldOf([OLD, NEW, NEW, release], { config });
    const [a, b, other, dead] = c.world.hosts;
    c.startAll();
    c.world.killForGood(dead);
    a.node.changeMembership({ type: 'remove', node: dead.id });
    c.world.clock.advance(1000);
    // None of them has met the removed node since its start.
    for (const host of [b, other, a]) c.restart(host, NEW);
    c.world.clock.advance(10_000);
    assert.equal(isEnabled(a), release === NEW);
    until(c.world, 'it is gone, if it was behind', () => isEnabled(a));
  }
});

stories(
  'one node that holds them back keeps rollback possible, until an operator enables them',
  () => {
    const c = worldOf([NEW, HELD, OLD]);
    const [a, , last] = c.world.hosts;
    c.startAll();
    assert.match(c.answerOf(c.admin(a, 'features.enable')).message, /upgrade n3/);
    c.restart(last, NEW);
    c.world.clock.advance(20_000);
    assert.ok(!c.world.hosts.some(c.storesProbe));
    assert.match(
      c.answerOf(c.use(a)).message,
      /n2 started with --hold-features, so run `coterie features enable`/,
    );
    assert.ok(c.answerOf(c.admin(last, 'features.enable')).result.enabled.includes('probe'));
    until(c.world, 'all have it', () => c.world.hosts.every(isEnabled), 3000);
  },
);

stories('afterwards a node without the feature cannot join, and both sides say why', () => {
  const c = worldOf([NEW, NEW, OLD, OLD], { founders: 3 });
  const [a, b, last, joiner] = c.world.hosts;
  c.startAll();
  // A running node might hear of the feature before it is refused, and would then stop.
  c.world.crash(joiner);
  c.restart(last, NEW);
  until(c.world, 'it is enabled', () => [a, b, last].every(isEnabled));
  c.world.start(joiner);
  c.world.clock.advance(3000);
  const join = () => c.admin(a, 'membership.change', { type: 'join', node: 'n4', yes: true });
  const reason = 'this cluster has enabled the feature probe, which needs a newer release';
  assert.equal(c.answerOf(join()).message, `n4 cannot join: ${reason}`);
  const told = (line) => line.includes('n4 error node.outdated') && line.includes(reason);
  assert.ok(c.world.transcript.some(told));
  c.restart(joiner, NEW);
  c.world.clock.advance(3000);
  assert.equal(c.answerOf(join()).type, 'admin-is');
  until(c.world, 'it serves', () => joiner.node.state === 'serving' && isEnabled(joiner));
});

stories('a node that learns of a feature which it lacks stops', () => {
  const c = worldOf([OLD, OLD]);
  const [a, b] = c.world.hosts;
  c.startAll();
  const head = { lamport: 9, issuer: a.id, sequence: 9, issuedAtMs: 0 };
  a.node.sendTo(b.id, {
    type: 'gossip.events',
    events: [{ ...head, type: 'enable', features: ['probe'] }],
  });
  until(c.world, 'it stops', () => b.node === undefined, 1000);
  assert.match(c.world.transcript.join('\n'), /n2 fails: the cluster has enabled probe/);
});

stories('under crashes and loss it is enabled only after the last upgrade, and then by all', () => {
  for (let seed = 1; seed <= 8; seed++) {
    const c = worldOf([OLD, OLD, OLD, OLD], { seed });
    const { hosts } = c.world;
    const random = c.world.random('upgrade');
    c.startAll();
    c.world.network.faults.loss = 0.1;
    while (hosts.some((host) => host.featureSupport === OLD)) {
      assert.ok(!hosts.some(c.storesProbe), `seed ${seed}`);
      const host = hosts[random.integer(hosts.length)];
      c.world.crash(host, random.integer(2) === 0 ? 'kill' : 'power-loss');
      c.restart(host, random.integer(5) === 0 ? OLD : NEW);
      c.world.clock.advance(random.integer(3000));
    }
    c.world.crash(hosts[0], 'power-loss');
    c.world.start(hosts[0]);
    until(c.world, `seed ${seed}: all have it`, () => hosts.every(isEnabled), 60_000, 100);
  }
});

stories('the baseline cannot be held back', () => {
  const c = worldOf([HELD, HELD, HELD]);
  c.startAll();
  for (const { node } of c.world.hosts)
    assert.deepEqual(node.status().features.enabled, BASELINE.toSorted());
});

stories('founders compare their empty partitions at once, and do not stream each', () => {
  const { world } = worldOf([NEW, NEW, NEW]);
  const sent = new Set();
  world.observe(({ type, frame }) => {
    if (type === 'frame') for (const message of decodePeerFrame(frame)) sent.add(message.type);
  });
  const [late, ...early] = world.hosts;
  for (const host of early) world.start(host);
  world.clock.advance(3000);
  assert.deepEqual([sent.has('roots.ask'), sent.has('compare')], [true, false]);
  world.start(late);
  until(world, 'all are complete', () =>
    world.hosts.every(({ node }) => !node.status().incomplete),
  );
});

stories('in a forming cluster, requests wait and name the missing founder', () => {
  const key = keyOfText('k');
  const rows = { group: key, range: { from: '', reverse: false }, limit: 9 };
  const others = [
    { type: 'range', ...rows },
    { type: 'watch', key },
    { type: 'subscribe', kind: 'channel', names: [key] },
  ];
  // A strong prefix implies `datatypes`, but not that the cluster has formed.
  for (const [strong, requests] of [
    [[], [requestOf('incr'), requestOf('lrange 0 -1'), ...others]],
    [[{ prefix: 'lock:', home: DEFAULT_SITE }], others],
  ]) {
    const { ask } = clusterOf({ seed: 1, nodes: 3, strong, isForming: true });
    for (const request of requests) {
      const { code, message } = ask(0, { ...request, timeoutMs: 1000 }, 1000);
      assert.equal(code, 'NOT_READY', request.type);
      assert.match(message, /still forming: start node n3/);
    }
  }
});

for (const [what, release] of [
  ['names no release', { ...OLD, release: undefined }],
  ['names a release before the oldest', { ...OLD, release: '0.8.9' }],
]) {
  stories(`a peer that ${what} is refused, with the upgrade step`, () => {
    const c = worldOf([NEW, NEW, release]);
    const [a, , old] = c.world.hosts;
    c.startAll();
    c.world.clock.advance(54_000);
    const step = 'it is older than 0.9.0. Upgrade all nodes to 0.9.0 first, or stop all and';
    const [note, ...more] = a.node.status().notesByCode['peer-too-old'];
    assert.deepEqual([note.startsWith(`n1 refuses n3: ${step}`), more], [true, []]);
    const lines = c.world.transcript.filter((line) => line.includes('n1 warn peer.outdated'));
    assert.ok(lines.length > 0 && lines.length <= 12, `${lines.length} lines in a minute`);
    assert.equal(c.storedAt(a).format, 2);

    c.restart(old, NEW);
    until(c.world, 'all have the features', () => c.world.hosts.every(isEnabled));
    c.world.clock.advance(6000);
    assert.equal(a.node.status().notesByCode['peer-too-old'], undefined);
  });
}

stories.run();
