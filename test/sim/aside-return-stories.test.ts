/** A node that is aside comes back once it is well, and sooner if another is slow (RULES D5). */
import * as assert from 'node:assert/strict';
import { suite } from '../suite.ts';
import {
  admin,
  asideIn,
  assertEachOnce,
  count,
  lateMessages,
  pauses,
  slowDisk,
  timesAside,
} from './slow-nodes.ts';
import { typed } from './typed-cluster.ts';

const stories = suite('coming back');

const away = ({ network }, { name }) => {
  network.fartherMs = (from) => (from === name ? 12 : 0);
};
/** Has `host` suffer a fault for `ms`, while clients count. */
const suffer = (world, host, begin, ms) => {
  const end = begin(world, host);
  const sent = count(world, ms, 250);
  end();
  return sent;
};
const notesOf = ({ node }) => node.status().notes.join('\n');

for (const [name, lasting, passing, withinMs] of [
  ['is 12 ms away, after a slow disk', away, slowDisk(80), 10_000],
  ['commits in 11 to 16 ms, after late messages', slowDisk(11), lateMessages, 10_000],
  ['commits in 11 to 16 ms, after a slow disk', slowDisk(11), slowDisk(80), 40_000],
  ['pauses every four seconds, after a slow disk', pauses(300, () => 4000), slowDisk(80), 40_000],
]) {
  stories(`a node comes back that ${name}`, () => {
    const { world } = typed();
    suffer(world, world.hosts[2], passing, 8000);
    assert.deepEqual(asideIn(world), ['n3']);
    lasting(world, world.hosts[2]);
    count(world, withinMs, 250);
    assert.deepEqual([asideIn(world), notesOf(world.hosts[0])], [[], '']);
    count(world, 10_000, 250);
    assert.equal(timesAside(world), 1);
  });
}

stories('a node stays aside while it is slow, and the status follows the cause', () => {
  const { world } = typed();
  suffer(world, world.hosts[2], slowDisk(80), 60_000);
  suffer(world, world.hosts[2], lateMessages, 10_000);
  assert.match(notesOf(world.hosts[0]), /^n3 has stepped aside, .*: its round trips/);
  assert.doesNotMatch(world.transcript.join(), /node.aside.ended/);
});

/** Leaves `host` well, at the start of a stay of over two minutes. */
const lengthenStay = (world, host) => {
  for (const restMs of [15_000, 25_000, 55_000, 0]) {
    suffer(
      world,
      host,
      pauses(400, () => 500),
      8000,
    );
    world.clock.advance(restMs);
  }
  assert.deepEqual(asideIn(world), [host.id]);
};

for (const [name, begin] of [
  ['late messages', lateMessages],
  ['a quota of 50 %', pauses(50, () => 100)],
]) {
  stories(`a node that is well again makes way for one with ${name}`, () => {
    const { world, first, second } = typed();
    lengthenStay(world, world.hosts[second]);
    begin(world, world.hosts[first]);
    const swap = count(world, 15_000, 50);
    assert.deepEqual(asideIn(world), [world.hosts[first].id]);
    const after = count(world, 2000);
    assertEachOnce(world, [...swap, ...after]);
    assert.ok(after.every(({ at, sentMs, atMs }) => at === first || atMs - sentMs < 20));
  });
}

stories('it makes way for a node that is not its neighbour', () => {
  const { world } = typed({ nodes: 5, config: { neighbours: 2 } });
  lengthenStay(world, world.hosts[2]);
  pauses(400, () => 1000)(world, world.hosts[0]);
  world.clock.advance(15_000);
  assert.deepEqual(asideIn(world), ['n1']);
});

stories('jobs that slow two nodes in turn, minutes apart, always have the slow one aside', () => {
  const { world } = typed();
  for (let job = 0; job < 18; job++) {
    const host = world.hosts[1 + (job % 2)];
    suffer(world, host, job % 2 === 0 ? lateMessages : slowDisk(80), 12_000);
    assert.deepEqual(asideIn(world), [host.id], `job ${job}`);
    world.clock.advance(80_000);
  }
});

stories('swaps die out if each makes the other node slow', () => {
  const { world } = typed();
  let slow = 1;
  const changes = [0, 1, 2].map(() => {
    const before = timesAside(world);
    for (let second = 0; second < 600; second++) {
      if (world.hosts[slow].node.isAside) slow = 3 - slow;
      world.hosts[slow].clock.pause(300);
      world.clock.advance(1000);
    }
    return timesAside(world) - before;
  });
  assert.ok(changes[0] > 4 && changes[2] <= 1, `${changes}`);
});

stories('it does not make way for a node that is far away on purpose', () => {
  const made = typed();
  const { world } = made;
  lengthenStay(world, world.hosts[2]);
  admin(made, 1, 'config.set', { name: 'asideFactor', value: '0' });
  suffer(world, world.hosts[1], lateMessages, 20_000);
  assert.deepEqual(asideIn(world), ['n3']);
});

for (const [name, begin] of Object.entries({
  'by an order': (made) => admin(made, 2, 'node.aside'),
  'and still slow': ({ world }) => slowDisk(80)(world, world.hosts[2]),
})) {
  stories(`a node that is aside ${name} stays, and the status names the other slow one`, () => {
    const made = typed();
    const { world } = made;
    begin(made);
    count(world, 8000);
    suffer(world, world.hosts[1], lateMessages, 20_000);
    assert.deepEqual([asideIn(world), timesAside(world)], [['n3'], 1]);
    const [notes, ...others] = new Set(world.hosts.map(notesOf));
    assert.match(notes, /n2 is slow: its round trips.*n3 is already aside/);
    assert.deepEqual(others, []);
    count(world, 6000);
    assert.doesNotMatch(world.hosts.map(notesOf).join(), /n2/);
  });
}

stories.run();
