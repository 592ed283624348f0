/** Nodes that go, by themselves or by an operator's word, and what the others make of them (RULES C8). */
import * as assert from 'node:assert/strict';
import { keyOfText, nodeId } from '../../src/core/base/ids.ts';
import type { MembershipChange } from '../../src/core/ring/members.ts';
import { encodeRecord } from '../../src/core/record/record-bytes.ts';
import type { Host } from '../../src/sim/world/world.ts';
import { suite } from '../suite.ts';
import { NO_LOG, REAPING, cluster, codeOf, until } from './cluster.ts';

const going = suite('nodes that go');

const KEY = keyOfText('k');

going('who has left and is switched off keeps no delete from being forgotten', () => {
  const c = cluster(4, 3, REAPING);
  const owners = c.world.hosts[0]!.node!.ringView.ownersOf(KEY);
  assert.equal(codeOf(c.put(0, 'cart', { w: 3, dw: 3 }, 300)), 'applied');
  const leaver = c.world.hosts.find(({ id }) => id === owners[2])!;
  const at = c.world.hosts.findIndex(({ id }) => id === owners[0]);
  const rest = c.world.hosts.filter((host) => host !== leaver);
  c.world.hosts[at]!.node!.changeMembership({ type: 'leave', node: leaver.id });
  until(c.world, 'it has said so to all', () =>
    rest.every(({ node }) => node!.ringView.hasLeft(leaver.id)),
  );
  assert.equal(leaver.node!.state, 'left');
  assert.equal(leaver.node!.recordOf(KEY), undefined);
  c.world.crash(leaver);
  const { context } = c.get(at, 2, 'k', 300);
  const gone = { value: 'tombstone', contexts: [context] } as const;
  assert.equal(codeOf(c.put(at, '', gone, 300)), 'applied');
  until(c.world, 'the delete is forgotten', () =>
    rest.every(({ node }) => node!.recordOf(KEY) === undefined),
  );
  // It was the last word: nothing it is asked or told makes it take part again.
  c.world.start(leaver);
  c.world.clock.advance(5000);
  assert.equal(leaver.node!.state, 'left');
  const refused = c.put(c.world.hosts.indexOf(leaver), 'v', {}, 300);
  assert.equal(codeOf(refused), 'GOING_AWAY');
});

going('who has left, or was removed, takes nothing that an old ring sends it', () => {
  for (const type of ['leave', 'remove'] as const) {
    const c = cluster(5, 3);
    const owners = c.world.hosts[0]!.node!.ringView.ownersOf(KEY);
    const [owner, other, gone] = [owners[0], owners[1], owners[2]].map((id) =>
      c.world.hosts.find((host) => host.id === id)!,
    ) as [Host, Host, Host];
    assert.equal(codeOf(c.put(c.world.hosts.indexOf(owner), 'v', { w: 3, dw: 3 })), 'applied');
    const record = encodeRecord(owner.node!.recordOf(KEY)!, 'with-values');
    owner.node!.changeMembership({ type, node: gone.id });
    const state = type === 'leave' ? 'left' : 'removed';
    until(c.world, `it has ${state}`, () => gone.node!.state === state);
    const shown = gone.node!.metrics().find(({ name }) => name === 'coterie_state')!;
    const its = shown.values.filter(({ value }) => value === 1);
    assert.deepEqual(its, [{ labels: { state }, value: 1 }], 'its metrics say so');
    until(c.world, 'it has given away what it held', () => !gone.node!.recordOf(KEY));
    const late = keyOfText('late');
    const write = { type: 'write', request: 1, durable: true, round: 0, record } as const;
    for (const to of [gone, other]) owner.node!.sendTo(to.id, { ...write, key: late });
    c.world.clock.advance(1000);
    assert.ok(other.node!.recordOf(late) !== undefined, 'it is a write as any other');
    assert.equal(gone.node!.recordOf(late), undefined, type);
  }
});

going('a leaver that still keeps a hint has not left', () => {
  const c = cluster(5, 3, REAPING);
  const [a, down, , , leaver] = c.world.hosts as [Host, Host, Host, Host, Host];
  c.world.crash(down);
  c.world.clock.advance(3000);
  const keys = Array.from({ length: 40 }, (_, i) => keyOfText(`k${i}`));
  for (const key of keys) assert.equal(codeOf(c.put(4, 'v', { key }, 100)), 'applied');
  assert.ok(leaver.node!.hintGauges().length > 0, 'it stands in for the one that is down');
  a.node!.changeMembership({ type: 'leave', node: leaver.id });
  c.world.clock.advance(60_000);
  assert.notEqual(leaver.node!.state, 'left');
  assert.ok(!a.node!.ringView.hasLeft(leaver.id));
  c.world.start(down);
  until(c.world, 'it has left', () => a.node!.ringView.hasLeft(leaver.id), 120_000);
  assert.equal(leaver.node!.state, 'left');
});

going('that a node has left is known though it is switched off as soon as it says so', () => {
  const c = cluster(4, 3, { gossipIntervalMs: 60_000 });
  const [first, , , leaver] = c.world.hosts as [Host, Host, Host, Host];
  first.node!.changeMembership({ type: 'leave', node: leaver.id });
  until(c.world, 'it has left', () => leaver.node!.ringView.hasLeft(leaver.id), 600_000);
  c.world.clock.advance(50);
  c.world.crash(leaver);
  leaver.disk.wipe();
  c.world.clock.advance(1000);
  assert.ok(first.node!.ringView.hasLeft(leaver.id));
});

going('nobody waits to be found equal with a node that has left', () => {
  const c = cluster(4, 3, { exchangeIntervalMs: 1000 });
  const [first, , , leaver] = c.world.hosts as [Host, Host, Host, Host];
  const compared = (): boolean =>
    first
      .node!.status()
      .repair.some(({ peer, equalSinceMs }) => peer === leaver.id && equalSinceMs !== undefined);
  until(c.world, 'they were found equal', compared);
  first.node!.changeMembership({ type: 'leave', node: leaver.id });
  until(c.world, 'it has left', () => first.node!.ringView.hasLeft(leaver.id));
  assert.deepEqual(
    first.node!.status().repair.filter(({ peer }) => peer === leaver.id),
    [],
  );
});

going('a row that the disk damaged does not hold up who leaves', () => {
  const c = cluster(4, 3, { scrubIntervalMs: 86_400_000 }, 4, 1, NO_LOG);
  const leaver = c.world.hosts[3]!;
  for (let i = 0; i < 20; i++) c.put(0, 'v', { key: keyOfText(`k${i}`), w: 3 }, 100);
  c.world.clock.advance(5000);
  until(c.world, 'no scrub will find it', () => leaver.node!.status().scrub.rounds === 1);
  c.world.hosts[0]!.node!.changeMembership({ type: 'leave', node: leaver.id });
  const { ringView } = c.world.hosts[0]!.node!;
  const isReplaced = () => !ringView.inForce.table.flat().includes(leaver.id);
  const hasRowsLeft = () => leaver.node!.status().transfers.departing > 0;
  until(c.world, 'its places are taken', () => isReplaced() && hasRowsLeft(), 60_000, 1);
  leaver.disk.damage('records', () => true);
  until(c.world, 'it has left', () => leaver.node!.state === 'left', 300_000);
});

going('who is out of the ring hands over what it holds, though `resume` does not reach it', () => {
  for (const type of ['leave', 'remove'] as const) {
    const c = cluster(4, 3);
    for (let i = 0; i < 20; i++) c.put(0, 'v', { key: keyOfText(`k${i}`), w: 3 }, 100);
    const [first, , , gone] = c.world.hosts as [Host, Host, Host, Host];
    // The others were started anew since, say, or told to go on.
    c.ask(3, { type: 'admin', command: 'transfers.pause', args: {}, timeoutMs: 1000 }, 50);
    assert.match(
      gone.node!.status().notes.join(),
      /rebalancing is paused.*coterie transfers resume/,
    );
    first.node!.changeMembership({ type, node: gone.id });
    until(c.world, `it has left after ${type}`, () => gone.node!.state === 'left', 300_000);
  }
});

going('nobody waits for a node that was removed while it lives', () => {
  const c = cluster(4, 3);
  const [first, , , removed] = c.world.hosts as [Host, Host, Host, Host];
  for (const at of [0, 1, 2]) {
    c.ask(at, { type: 'admin', command: 'transfers.pause', args: {}, timeoutMs: 1000 }, 50);
  }
  first.node!.changeMembership({ type: 'remove', node: removed.id });
  c.world.clock.advance(3000);
  const { ringView } = first.node!;
  assert.ok(
    ringView.inForce.table.flat().includes(removed.id),
    'it owns what nobody has taken over',
  );
  assert.equal(ringView.healthOf(removed.id), 'down');
  const told = c.ask(0, { type: 'ring' }, 50);
  assert.ok(told.type === 'ring-is');
  const { address } = told.nodes.find(({ id }) => id === removed.id)!;
  assert.equal(address, '', 'nor do clients ask it');
});

going('status lists who is no member while it owns partitions, and counts those that move', () => {
  const c = cluster(5, 3);
  const [first, , , leaver, dead] = c.world.hosts as [Host, Host, Host, Host, Host];
  const status = () => first.node!.status();
  const shown = ({ id }: Host) => status().nodes.find((each) => each.id === id);
  const tellAll = (command: string): void => {
    for (const at of [0, 1, 2, 3]) {
      c.ask(at, { type: 'admin', command, args: {}, timeoutMs: 1000 }, 50);
    }
  };
  tellAll('transfers.pause');
  first.node!.changeMembership({ type: 'leave', node: leaver.id });
  c.world.crash(dead);
  first.node!.changeMembership({ type: 'remove', node: dead.id });
  c.world.clock.advance(3000);
  const [leaving, removed] = [shown(leaver)!, shown(dead)!];
  assert.deepEqual([leaving.state, leaving.health], ['leaving', 'healthy']);
  assert.deepEqual([removed.state, removed.health], ['removed', 'down']);
  assert.ok(leaving.partitions > 0 && removed.partitions > 0);
  assert.match(status().notes.join(), /is rebalancing \d+ partitions/);
  const up = first.node!.metrics().find(({ name }) => name === 'coterie_peer_up')!;
  const down = up.values.filter(({ value }) => value === 0);
  assert.deepEqual(down, [{ labels: { peer: dead.id }, value: 0 }], 'an alert goes by it');
  tellAll('transfers.resume');
  until(c.world, 'both own nothing', () => status().nodes.length === 3, 300_000);
  until(c.world, 'the leaver has left', () => status().notes.length === 1);
  assert.match(status().notes[0], new RegExp(`node remove ${dead.id} --gone`));
});

going('status names who is down and holds a change up, for as many partitions as wait', () => {
  const [n3, stranger] = [nodeId('n3'), nodeId('n2b')];
  const changes: readonly (readonly [nodes: number, founders: number, MembershipChange])[] = [
    [3, 3, { type: 'leave', node: n3 }],
    [5, 5, { type: 'leave', node: n3 }],
    [4, 4, { type: 'set-n', n: 2 }],
    // One that nobody has ever seen: another node is down, and not waited for.
    [4, 4, { type: 'join', node: stranger, zone: 'default', weight: 1 }],
  ];
  for (const [nodes, founders, change] of changes) {
    const c = cluster(nodes, 3, {}, founders);
    const [first, second] = c.world.hosts as [Host, Host];
    const status = () => first.node!.status();
    c.world.crash(second);
    c.world.clock.advance(3000);
    assert.deepEqual(status().transfers.waitsFor, [], 'nothing moves');
    first.node!.changeMembership(change);
    c.world.clock.advance(1000);
    assert.match(status().notes.join(), /blocks the transfer/);
    assert.doesNotMatch(status().notes.join(), /node remove/, 'it may only be restarting');
    c.world.clock.advance(19_000);
    const awaited = change.type === 'join' ? stranger : second.id;
    const { moving, waitsFor } = status().transfers;
    assert.ok(moving > 0);
    const [found, ...others] = waitsFor;
    assert.deepEqual([found?.node, found?.partitions, others], [awaited, moving, []]);
    assert.ok(found!.downForMs > 15_000 && found!.downForMs < 25_000);
    const advice = new RegExp(`${awaited} has been down for 2\\d s, .*node remove ${awaited}`);
    assert.match(status().notes.join(), advice);
    if (change.type === 'join') continue;
    c.world.start(second);
    until(c.world, 'nothing moves', () => status().transfers.moving === 0);
    assert.deepEqual(status().transfers.waitsFor, []);
  }
});

going(
  'who owns nothing any more says for whom it keeps what it holds, and so do the others',
  () => {
    const c = cluster(4, 3);
    const [first, second, , leaver] = c.world.hosts as [Host, Host, Host, Host];
    for (let i = 0; i < 20; i++) c.put(0, 'v', { key: keyOfText(`k${i}`), w: 3 }, 100);
    const tell = (command: string) =>
      c.ask(3, { type: 'admin', command, args: {}, timeoutMs: 1000 }, 50);
    tell('transfers.pause');
    first.node!.changeMembership({ type: 'leave', node: leaver.id });
    until(
      c.world,
      'its places are taken',
      () => first.node!.ringView.partitionsOf(leaver.id) === 0,
    );
    c.world.crash(second);
    tell('transfers.resume');
    c.world.clock.advance(20_000);
    const [awaited] = leaver.node!.status().transfers.waitsFor;
    assert.equal(awaited?.node, second.id);
    const seen = () => first.node!.status().notes.join();
    assert.match(seen(), new RegExp(`${leaver.id} is leaving, .* until ${second.id} is back`));
    c.world.crash(leaver);
    c.world.clock.advance(3000);
    assert.match(seen(), new RegExp(`${leaver.id} was leaving and cannot be reached`));
    for (const host of [second, leaver]) c.world.start(host);
    until(c.world, 'it has left', () => seen() === '');
  },
);

going.run();
