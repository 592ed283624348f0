/** Every machine is well-formed: targets exist, entry states start; XState checks them when run. */
import * as assert from 'node:assert/strict';
import { createActor } from 'xstate';
import { writeBufferMachine } from '../../actors/write-buffer.ts';
import type { Waiting } from '../../actors/write-buffer.ts';
import { membershipMachine } from '../../actors/membership.ts';
import { failureDetectorMachine } from '../../actors/failure-detector.ts';
import { GossipTown, joinOf } from '../core/ring/gossip-town.ts';
import { withBook } from '../../src/core/ring/gossip.ts';
import type { Book } from '../../src/core/ring/gossip.ts';
import { nodeId } from '../../src/core/base/ids.ts';
import { knownOf } from '../../src/core/ring/members.ts';
import type { PeerSigns } from '../../src/core/ring/suspicion.ts';
import { DEFAULT_CONFIG } from '../../src/node/runtime/config/config.ts';
import { xstateClock } from '../../src/host/xstate-clock.ts';
import { unlinked } from '../../src/node/cluster/peers/peer-link.ts';
import { LifeClock, WorldClock } from '../../src/sim/runtime/clock.ts';
import { suite } from '../suite.ts';

const machines = suite('long-lived actors');

const buffer = (waiting: Waiting = 'nothing') => {
  const store = { waiting, flushAfterMs: 100, restMs: 3, isWorthGrouping: false };
  const world = new WorldClock();
  const log: string[] = [];
  const actor = createActor(writeBufferMachine, {
    clock: xstateClock(new LifeClock(world)),
    input: {
      ports: {
        waiting: () => store.waiting,
        isWorthGrouping: () => store.isWorthGrouping,
        awaitEndOfTurn: () => log.push('awaitEndOfTurn'),
        commit: () => {
          log.push('commit');
          store.waiting = 'nothing';
        },
        committed: () => log.push('committed'),
        flushAfterMs: () => store.flushAfterMs,
        restMs: () => store.restMs,
      },
      groupCommitMs: 1,
    },
  });
  actor.start();
  return { world, log, actor, store };
};

/** One at rest: what it says when it begins is told elsewhere. */
const begun = () => {
  const made = buffer();
  made.log.length = 0;
  return made;
};

machines('the write buffer commits after the flush interval, and waits for the disk', () => {
  const { world, log, actor } = begun();
  actor.send({ type: 'buffer.filled' });
  world.advance(99);
  assert.deepEqual(log, []);
  world.advance(2);
  assert.deepEqual(log, ['commit']);
  world.advance(1000);
  assert.deepEqual(log, ['commit'], 'nobody is told before the disk has said so');
  actor.send({ type: 'commit.done' });
  assert.deepEqual(log, ['commit', 'committed']);
});

machines('each batch waits as long as is drawn for it', () => {
  const { world, log, actor, store } = begun();
  for (const flushAfterMs of [100, 60, 80]) {
    store.flushAfterMs = flushAfterMs;
    actor.send({ type: 'buffer.filled' });
    world.advance(flushAfterMs - 1);
    assert.deepEqual(log, [], `before ${flushAfterMs} ms`);
    world.advance(2);
    assert.deepEqual(log.splice(0), ['commit']);
    actor.send({ type: 'commit.done' });
    log.length = 0;
  }
});

machines(
  'a durable write is committed at the end of the turn, while the clock stands still',
  () => {
    const { log, actor, store } = begun();
    actor.send({ type: 'buffer.filled' });
    actor.send({ type: 'sync.wanted' });
    assert.deepEqual(log.splice(0), ['awaitEndOfTurn']);
    actor.send({ type: 'turn.ended' });
    assert.deepEqual(log.splice(0), ['commit']);
    store.waiting = 'hurry';
    actor.send({ type: 'commit.done' });
    actor.send({ type: 'turn.ended' });
    assert.deepEqual(
      log,
      ['committed', 'awaitEndOfTurn', 'commit'],
      'also one that came meanwhile',
    );
  },
);

machines('the end of a turn begins no second commit beside that of a full buffer', () => {
  const { log, actor } = begun();
  actor.send({ type: 'sync.wanted' });
  actor.send({ type: 'buffer.full' });
  actor.send({ type: 'turn.ended' });
  assert.deepEqual(log, ['awaitEndOfTurn', 'commit']);
});

machines('a commit that is worth grouping waits for the window, or for the rest', () => {
  const { world, log, actor, store } = begun();
  store.isWorthGrouping = true;
  actor.send({ type: 'buffer.filled' });
  actor.send({ type: 'sync.wanted' });
  actor.send({ type: 'turn.ended' });
  world.advance(0.5);
  assert.deepEqual(log.splice(0), ['awaitEndOfTurn']);
  world.advance(1);
  assert.deepEqual(log, ['commit']);
  store.waiting = 'hurry';
  actor.send({ type: 'commit.done' });
  assert.deepEqual(log, ['commit', 'committed']);
  world.advance(2.5);
  assert.deepEqual(log, ['commit', 'committed'], 'it rests');
  world.advance(1);
  assert.deepEqual(log, ['commit', 'committed', 'commit']);
});

machines('a full buffer does not let it rest', () => {
  const { log, actor, store } = begun();
  store.isWorthGrouping = true;
  actor.send({ type: 'buffer.full' });
  store.waiting = 'full';
  actor.send({ type: 'commit.done' });
  assert.deepEqual(log, ['commit', 'committed', 'commit']);
  store.waiting = 'hurry';
  actor.send({ type: 'commit.done' });
  actor.send({ type: 'buffer.full' });
  assert.deepEqual(log.slice(3), ['committed', 'commit'], 'nor one that fills meanwhile');
});

machines('what nobody waits for and came meanwhile waits for the next interval', () => {
  const { world, log, actor, store } = begun();
  actor.send({ type: 'buffer.full' });
  store.waiting = 'writes';
  actor.send({ type: 'commit.done' });
  world.advance(99);
  assert.deepEqual(log, ['commit', 'committed']);
  world.advance(2);
  assert.deepEqual(log, ['commit', 'committed', 'commit']);
});

machines('what was under way when the buffer crashed is told as well', () => {
  const { log, actor } = buffer('writes');
  const first = ['committed', 'commit'];
  assert.deepEqual(log, first, 'what is buffered, beside a commit of the life before');
  actor.send({ type: 'commit.done' });
  actor.send({ type: 'commit.done' });
  assert.deepEqual(log, [...first, 'committed', 'committed']);
});

machines(
  'what became durable while nobody listened is told after a crash, though nothing waits',
  () => {
    assert.deepEqual(buffer().log, ['committed']);
  },
);

machines('what came in under a commit of its former life is committed after that', () => {
  const { log, actor, store } = begun();
  store.waiting = 'hurry';
  actor.send({ type: 'commit.done' });
  actor.send({ type: 'turn.ended' });
  assert.deepEqual(log, ['committed', 'awaitEndOfTurn', 'commit']);
});

machines('after a failed commit nobody is told anything any more', () => {
  const { world, log, actor } = begun();
  actor.send({ type: 'buffer.full' });
  actor.send({ type: 'commit.failed' });
  actor.send({ type: 'sync.wanted' });
  actor.send({ type: 'commit.done' });
  world.advance(1000);
  assert.deepEqual(log, ['commit']);
});

machines('restarted after a crash it commits what was left in memory', () => {
  assert.deepEqual(buffer('writes').log, ['committed', 'commit']);
});

machines('a peer that was down has recovered once it is healthy, suspect before or not', () => {
  const log: string[] = [];
  const peer = unlinked(nodeId('n2'));
  let sign: PeerSigns = peer;
  const actor = createActor(failureDetectorMachine, {
    clock: xstateClock(new LifeClock(new WorldClock())),
    input: {
      ports: {
        signs: () => [sign],
        monotonicMs: () => 0,
        ping: () => undefined,
        publish: (table) => log.push([...table.values()].join()),
        recovered: (node) => log.push(`${node} recovered`),
        fell: (node) => log.push(`${node} fell`),
      },
      tickMs: 100,
      idlePingIntervalMs: 100,
      limits: DEFAULT_CONFIG.suspicion,
    },
  });
  actor.start();
  const { suspectAfterMs } = DEFAULT_CONFIG.suspicion;
  const seen = (linked: boolean, silentMs = 0): void => {
    sign = { ...sign, link: linked ? 'open' : 'none', silentMs };
    actor.send({ type: 'links.changed' });
  };
  seen(true);
  seen(true, suspectAfterMs);
  seen(true);
  assert.deepEqual(log.splice(0), ['down', 'healthy', 'n2 recovered', 'suspect', 'healthy']);
  seen(false);
  seen(false);
  seen(true, suspectAfterMs);
  seen(true);
  const back = ['suspect', 'healthy', 'n2 recovered'];
  assert.deepEqual(log, ['down', 'n2 fell', 'down', ...back]);
});

machines('a peer in use that says nothing is pinged at every tick, any other once a second', () => {
  const world = new WorldClock();
  const log: string[] = [];
  const of = {
    ...unlinked(nodeId('n2')),
    link: 'open',
    interest: 'in-use',
    silentMs: 0,
    heardMs: 0,
  } as const;
  const signs: readonly PeerSigns[] = [
    { ...of, node: nodeId('silent'), heardMs: 100 },
    { ...of, node: nodeId('talking') },
    { ...of, node: nodeId('unmeasured'), pingedMs: 1000 },
    unlinked(nodeId('gone')),
  ];
  const actor = createActor(failureDetectorMachine, {
    clock: xstateClock(new LifeClock(world)),
    input: {
      ports: {
        ...{ signs: () => signs, monotonicMs: () => 0, ping: (node) => log.push(node) },
        ...{ publish: () => undefined, recovered: () => undefined, fell: () => undefined },
      },
      ...{ tickMs: 100, idlePingIntervalMs: 100, limits: DEFAULT_CONFIG.suspicion },
    },
  });
  actor.start();
  for (let tick = 0; tick < 3; tick++) {
    assert.deepEqual(log.splice(0), ['silent', 'unmeasured']);
    world.advance(100);
  }
});

const gossiper = () => {
  const world = new WorldClock();
  const log: string[] = [];
  const persisting: Book[] = [];
  const founded = new GossipTown(3, 1).books[0]!;
  const actor = createActor(membershipMachine, {
    clock: xstateClock(new LifeClock(world)),
    input: {
      ports: {
        randomPeer: () => nodeId('peer'),
        monotonicMs: () => world.nowMs,
        send: (to, { type }) => log.push(`${type} to ${to}`),
        persist: (book) => persisting.push(book),
        publish: (book) => log.push(`publish ${book.history.length}`),
      },
      ...{ load: () => founded, gossipIntervalMs: 1000 },
    },
  });
  actor.start();
  /** The disk has what it was given first. */
  const persisted = (): void =>
    actor.send({ type: 'book.persisted', book: persisting.shift() ?? assert.fail('nothing') });
  return { world, log, actor, founded, persisting, persisted };
};

machines('what it heard of the members is on disk before it is published', () => {
  const { world, log, actor, founded, persisting, persisted } = gossiper();
  const events = [joinOf(founded, nodeId('late'))];
  const news = { type: 'gossip.heard', from: nodeId('peer') } as const;
  actor.send({ ...news, message: { type: 'gossip.events', events } });
  assert.deepEqual(log, []);
  persisted();
  assert.deepEqual(log.splice(0), ['publish 2']);
  actor.send({ ...news, message: { type: 'gossip.events', events } });
  assert.equal(persisting.length, 0, 'that was nothing new');
  actor.send({ ...news, message: { type: 'gossip.digest', digest: 'another' } });
  assert.deepEqual(log.splice(0), ['gossip.known to peer'], 'who knows something else is told');
  world.advance(2000);
  assert.deepEqual(log, ['gossip.digest to peer', 'gossip.digest to peer']);
});

machines(
  'changes that come while others are written to disk are written and published next',
  () => {
    const { log, actor, founded, persisting, persisted } = gossiper();
    const first = joinOf(founded, nodeId('first'));
    actor.send({ type: 'change.issued', event: first });
    const second = joinOf(withBook(founded, [first], []), nodeId('second'));
    actor.send({ type: 'change.issued', event: second });
    const third = joinOf(withBook(founded, [first, second], []), nodeId('third'));
    const message = { type: 'gossip.events', events: [third] } as const;
    actor.send({ type: 'gossip.heard', from: nodeId('peer'), message });
    assert.equal(persisting.length, 1, 'one at a time');
    persisted();
    persisted();
    assert.deepEqual(log, ['publish 2', 'publish 4']);
    assert.equal(persisting.length, 0);
  },
);

machines('whoever asks what is known here is told, also if he had news', () => {
  const { log, actor, founded, persisting } = gossiper();
  for (const id of ['first', 'second']) {
    const announcement = { node: nodeId(id), incarnation: 1, address: `ws://${id}:1` };
    const message = {
      ...{ type: 'gossip.known' as const, known: knownOf(founded.history), answer: true },
      announcements: [announcement],
    };
    actor.send({ type: 'gossip.heard', from: nodeId('peer'), message });
    assert.deepEqual(log.splice(0), ['gossip.known to peer'], id);
  }
  assert.equal(persisting.length, 1, 'the second came while the first was written');
});

machines.run();
