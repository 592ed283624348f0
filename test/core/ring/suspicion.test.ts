/** What a node believes of its peers, from what it saw of them (paper § 4.8). */
import * as assert from 'node:assert/strict';
import { nodeId } from '../../../src/core/base/ids.ts';
import {
  healthOf,
  lapsesAt,
  nearAmong,
  toPing,
  usualRoundTripMs,
} from '../../../src/core/ring/suspicion.ts';
import type { Health, Lapse, PeerSigns } from '../../../src/core/ring/suspicion.ts';
import { suite } from '../../suite.ts';

const beliefs = suite('what a node believes of its peers');

const LIMITS = {
  unansweredMs: 200,
  suspectAfterMs: 750,
  downAfterMs: 1500,
  slowFactor: 5,
  slowAtLeastMs: 20,
};

const signs = (change: Partial<PeerSigns>): PeerSigns => ({
  ...{ node: nodeId('n2'), link: 'open', interest: 'in-use', heardMs: 5, silentMs: 5, askedMs: 0 },
  ...{ roundTripMs: 1, pingedMs: 100 },
  ...change,
});

const TABLE: readonly (readonly [string, Partial<PeerSigns>, number, Health])[] = [
  ['heard just now', {}, 0, 'healthy'],
  ['no link', { link: 'none' }, 0, 'down'],
  ['an idle link', { link: 'idle', heardMs: Infinity }, 0, 'healthy'],
  ['dialled, and silent for long', { link: 'idle', silentMs: 1600 }, 0, 'down'],
  ['silent for a while', { silentMs: 800 }, 0, 'suspect'],
  ['silent for long', { silentMs: 1600 }, 0, 'down'],
  ['silent while we were late ourselves', { silentMs: 1600 }, 1500, 'healthy'],
  ['asked, and silent since', { silentMs: 300, askedMs: 250 }, 0, 'suspect'],
  ['asked just now', { silentMs: 300, askedMs: 50 }, 0, 'healthy'],
  ['asked before we paused', { silentMs: 900, askedMs: 900 }, 800, 'healthy'],
  ['ten times slower than the others', { roundTripMs: 40 }, 0, 'suspect'],
  ['slower, but quick enough', { roundTripMs: 15 }, 0, 'healthy'],
  ['not measured yet', { roundTripMs: undefined }, 0, 'healthy'],
];

for (const [what, change, ownLagMs, expected] of TABLE) {
  beliefs(`${what}: ${expected}`, () =>
    assert.equal(healthOf(signs(change), [{ ms: ownLagMs, agoMs: 0 }], LIMITS, 2), expected),
  );
}

beliefs('a peer silent for six ticks is down, however late they were, and no sooner', () => {
  for (const lateMs of [0, 1, 300, 5000]) {
    let lapses: readonly Lapse[] = [];
    let silentMs = 5;
    const seen: Health[] = [];
    for (let tick = -20; tick <= 6; tick++) {
      lapses = lapsesAt(lapses, 250 + lateMs, 250, LIMITS);
      if (tick <= 0) continue;
      silentMs += 250 + lateMs;
      seen.push(healthOf(signs({ silentMs }), lapses, LIMITS, 2));
    }
    const expected = ['healthy', 'healthy', 'suspect', 'suspect', 'suspect', 'down'];
    assert.deepEqual(seen, expected, `${lateMs} ms late`);
  }
});

beliefs('lateness from before a peer fell silent excuses nothing', () => {
  const health = (agoMs: number): Health =>
    healthOf(signs({ silentMs: 1600 }), [{ ms: 5000, agoMs }], LIMITS, 2);
  assert.deepEqual([health(1600), health(1000), health(0)], ['down', 'suspect', 'healthy']);
});

beliefs('nobody is slow where all are far away', () =>
  assert.equal(healthOf(signs({ roundTripMs: 80 }), [], LIMITS, 60), 'healthy'),
);

beliefs('what is usual is what most peers show, whatever one of them does', () => {
  const times = (...list: (number | undefined)[]) =>
    usualRoundTripMs(list.map((roundTripMs) => signs({ roundTripMs })));
  assert.equal(times(1, 2, 300), 2);
  assert.equal(times(300, 1), 1);
  assert.equal(times(undefined, 7), 7);
  assert.equal(times(undefined), undefined);
});

beliefs('near is who has a link and answers pings at once', () => {
  const isNear = (change: Partial<PeerSigns>): boolean =>
    nearAmong([signs(change)], LIMITS).size === 1;
  assert.ok(isNear({ roundTripMs: 20 }));
  assert.ok(!isNear({ roundTripMs: 21 }));
  assert.ok(!isNear({ roundTripMs: undefined }));
  assert.ok(!isNear({ link: 'none' }));
});

beliefs('peers in use are always pinged, neighbours within the budget, and others never', () => {
  const quiet = (name: string, interest: PeerSigns['interest'], pingedMs: number) =>
    signs({ node: nodeId(name), interest, pingedMs, heardMs: 5000 });
  const peers = [
    ...[quiet('used1', 'in-use', 10), quiet('used2', 'in-use', 10)],
    ...[quiet('later', 'neighbour', 2000), quiet('first', 'neighbour', 3000)],
    ...[quiet('recent', 'neighbour', 900), quiet('other', 'none', 9000)],
    quiet('slow', 'none', 1000),
  ];
  const pinged = (budget: number) =>
    toPing(peers, new Map([[nodeId('slow'), 'suspect']]), 250, budget).join();
  assert.equal(pinged(1), 'used1,used2,slow,first');
  assert.equal(pinged(9), 'used1,used2,slow,first,later');
});

beliefs('a tick pings one of many suspects, and not a peer that has long owed an answer', () => {
  const slow = [2000, 3000, 1000].map((pingedMs) =>
    signs({ node: `s${pingedMs}`, interest: 'none', pingedMs }),
  );
  const peers = [...slow, signs({ node: 'late', heardMs: 2000, askedMs: 2000, pingedMs: 500 })];
  assert.deepEqual(toPing(peers, new Map(peers.map(({ node }) => [node, 'suspect'])), 250, 0), [
    's3000',
  ]);
});

beliefs.run();
