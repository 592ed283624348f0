/** What time it is among clocks that are off. */
import * as assert from 'node:assert/strict';
import { nodeId } from '../../../../src/core/base/ids.ts';
import { PeerClocks } from '../../../../src/node/cluster/peers/peer-clocks.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { suite } from '../../../suite.ts';

const clocks = suite('clocks of the peers');
const HOUR_MS = 3_600_000;
const SELDOM_MS = 20_000;

/** Ours, `skewMs` ahead of the true time, once peers with clocks that far ahead have answered. */
const among = (skewMs: number, ...peersMs: readonly number[]) => {
  const world = new WorldClock();
  const [own, truth] = [new LifeClock(world, skewMs), new LifeClock(world)];
  const seen = new PeerClocks(own, () => peersMs.length === 0);
  const peers = peersMs.map((peerMs) => new LifeClock(world, peerMs));
  const hear = (peer: number): void => {
    const { sentAtMs = 0 } = seen.question() as { readonly sentAtMs?: number };
    seen.heard(nodeId(`n${peer}`), { type: 'pong', sentAtMs, wallMs: peers[peer]!.wallMs() });
  };
  peers.forEach((_, i) => hear(i));
  /** How far these are ahead of the true time. */
  const now = () => seen.nowMs() - truth.wallMs();
  const passed = () => seen.passedMs() - truth.wallMs();
  const agreed = () => {
    const nowMs = seen.agreedMs();
    return nowMs === undefined ? 'unsure' : nowMs - truth.wallMs();
  };
  return { own, peers, world, hear, now, passed, agreed, ahead: () => seen.aheadMs };
};

type Among = ReturnType<typeof among>;

clocks('a clock that is far from most others does not count, and no other', () => {
  for (const off of [HOUR_MS, -HOUR_MS]) {
    assert.equal(among(off, 0, 0).now(), 0);
    assert.equal(among(off, 0, 0).ahead(), off);
    assert.equal(among(0, off, 0).ahead(), 0);
    assert.equal(among(off, 0, 0, 0, 2 * off).now(), 0);
    assert.equal(among(0, off, 0).now(), 0);
    assert.equal(among(0, off, -off).now(), 0);
    assert.equal(among(off).now(), off);
    assert.equal(among(off, 0).now(), off, 'of two neither is believed more');
  }
  assert.equal(among(900, 0, 0).now(), 900);
});

clocks('clients are told what most clocks show, or nothing', () => {
  for (const off of [HOUR_MS, -HOUR_MS]) {
    assert.equal(among(off).agreed(), off, 'of one there is no other time');
    assert.equal(among(off, 0).agreed(), 'unsure');
    assert.equal(among(0, off).agreed(), 'unsure');
    assert.equal(among(0, 100).agreed(), 0);
    assert.equal(among(off, 0, 0).agreed(), 0);
    assert.equal(among(0, off, 0).agreed(), 0);
    assert.equal(among(0, off, -off).agreed(), 'unsure');
  }
  const unheard = new PeerClocks(new LifeClock(new WorldClock()), () => false);
  assert.equal(unheard.agreedMs(), undefined);
});

clocks('no time has passed for certain before others say so, but for who is alone', () => {
  assert.equal(among(HOUR_MS).passed(), HOUR_MS);
  assert.equal(among(HOUR_MS, 0).passed(), 0);
  assert.equal(among(0, HOUR_MS).passed(), 0);
  assert.equal(among(HOUR_MS, 0, 0).passed(), 0);
  assert.equal(among(HOUR_MS, -HOUR_MS, 0).passed(), 0);
  const unheard = new PeerClocks(new LifeClock(new WorldClock()), () => false);
  assert.equal(unheard.passedMs(), -Infinity);
});

clocks('one that is set, or alone for long, is believed, but drops nothing by that', () => {
  const { own, world, hear, now, passed } = among(0, 0, 0);
  own.skewMs = 5 * HOUR_MS;
  assert.deepEqual([now(), passed()], [5 * HOUR_MS, 0]);
  hear(0);
  assert.deepEqual([now(), passed()], [0, 0], 'until the next answer');
  world.advance(SELDOM_MS);
  assert.deepEqual([now(), passed()], [0, 0]);
  world.advance(SELDOM_MS);
  assert.deepEqual([now(), passed()], [5 * HOUR_MS, 0]);
});

clocks('one that is set back is not believed: no machine sleeps backwards', () => {
  const { own, now, agreed, ahead } = among(0, 0, 0);
  own.skewMs = -5 * HOUR_MS;
  assert.deepEqual([now(), agreed(), ahead()], [0, 0, -5 * HOUR_MS]);
  const right = among(5 * HOUR_MS, 0, 0);
  right.own.skewMs = 0;
  assert.equal(right.now(), 0, 'it was ahead');
});

clocks('a machine that slept does not take its own clock for one ahead of the others', () => {
  const { own, peers, hear, now, passed } = among(0, 0, 0, 0, 0);
  // Time has passed for all of them, and the monotonic clock stood still.
  for (const clock of [own, ...peers]) clock.skewMs = 8 * HOUR_MS;
  assert.equal(now(), 8 * HOUR_MS);
  hear(2);
  assert.deepEqual([now(), passed()], [8 * HOUR_MS, 8 * HOUR_MS], 'the first answer tells');
});

clocks('after a sleep, older answers do not outvote one that cannot be compared', () => {
  const firstAnswers = {
    'of a peer not heard before': ({ own, peers, world }: Among) =>
      peers.push(new LifeClock(world, own.skewMs)) - 1,
    'of a peer whose clock was set meanwhile': ({ peers }: Among) => {
      peers[0]!.skewMs += HOUR_MS;
      return 0;
    },
  };
  for (const [name, whoAnswers] of Object.entries(firstAnswers)) {
    const cluster = among(0, 0, 0, 0, 0);
    const { own, peers, hear, now, agreed } = cluster;
    for (const clock of [own, ...peers]) clock.skewMs = 8 * HOUR_MS;
    hear(whoAnswers(cluster));
    assert.equal(now(), 8 * HOUR_MS, name);
    hear(1);
    assert.deepEqual([now(), agreed()], [8 * HOUR_MS, 8 * HOUR_MS], name);
  }
});

clocks('one that is set ahead drops nothing, though a newcomer is as far ahead', () => {
  const { own, peers, world, hear, now, passed } = among(0, 0, 0, 0, 0);
  own.skewMs = 5 * HOUR_MS;
  hear(peers.push(new LifeClock(world, own.skewMs)) - 1);
  assert.equal(passed(), 0);
  [0, 1, 2].forEach(hear);
  assert.deepEqual([now(), passed()], [0, 0]);
});

clocks('once all were ahead and are set right, the first answer tells', () => {
  const { own, peers, hear, now, agreed } = among(HOUR_MS, HOUR_MS, HOUR_MS, HOUR_MS, HOUR_MS);
  for (const clock of [own, ...peers]) clock.skewMs = 0;
  hear(2);
  assert.deepEqual([now(), agreed()], [0, 0]);
});

clocks(
  'half of the way is the way back, and an answer that met another clock tells nothing',
  () => {
    const world = new WorldClock();
    const [own, peer] = [new LifeClock(world), new LifeClock(world, 5000)];
    for (const [setMs, expected] of [
      [0, 5000],
      [HOUR_MS, undefined],
      [-HOUR_MS, undefined],
    ] as const) {
      const clocks = new PeerClocks(own, () => false);
      const { sentAtMs = 0 } = clocks.question() as { readonly sentAtMs?: number };
      world.advance(400);
      const wallMs = peer.wallMs();
      world.advance(400);
      own.skewMs += setMs;
      clocks.heard(nodeId('n2'), { type: 'pong', sentAtMs, wallMs });
      assert.equal(clocks.offsets([nodeId('n2')]).get(nodeId('n2')), expected, `set by ${setMs}`);
    }
  },
);

clocks('peers that left do not count for ever', () => {
  const { world, hear, now } = among(0, HOUR_MS, HOUR_MS, HOUR_MS);
  assert.equal(now(), HOUR_MS);
  world.advance(HOUR_MS);
  hear(0);
  assert.equal(now(), 0, 'of two neither is believed more');
});

clocks('one peer whose clock is set makes nobody forget the others', () => {
  const { peers, hear, now, passed } = among(HOUR_MS, 0, 0, 0, 0);
  peers[3]!.skewMs = 5000;
  hear(3);
  assert.deepEqual([now(), passed()], [0, 0]);
});

clocks.run();
