/** Whom anti-entropy asks next: urgency helps, and starves nobody. */
import * as assert from 'node:assert/strict';
import { keyOfText, nodeId, partitionId } from '../../../../src/core/base/ids.ts';
import type { NodeId } from '../../../../src/core/base/ids.ts';
import type { Health } from '../../../../src/core/ring/suspicion.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { ExchangeLog } from '../../../../src/node/repair/anti-entropy/exchange-log.ts';
import { ExchangeTurns } from '../../../../src/node/repair/anti-entropy/exchange-turns.ts';
import type { RingView } from '../../../../src/node/runtime/ring/ring-view.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { suite } from '../../../suite.ts';

const turns = suite('exchange turns');

const [self, a, b, c] = ['self', 'a', 'b', 'c'].map(nodeId) as [NodeId, NodeId, NodeId, NodeId];

const bench = (health: Readonly<Record<string, Health>> = {}) => {
  const world = new WorldClock();
  const clock = new LifeClock(world);
  const log = new ExchangeLog(clock);
  const refills = new Set<NodeId>();
  const chooser = new ExchangeTurns(
    {
      self,
      clock,
      random: randomStream(1, 'turns'),
      config: DEFAULT_CONFIG,
      ring: {
        coOwners: () => [a, b, c],
        healthOf: (node: NodeId) => health[node] ?? 'healthy',
      } as unknown as RingView,
      rebuild: { wants: (peer: NodeId) => refills.has(peer) },
    },
    log,
  );
  /** One exchange, after the rest that is asked for. */
  const next = (): NodeId => {
    world.advance(chooser.restMs());
    const peer = chooser.next();
    assert.ok(peer !== undefined);
    log.of(peer).begunAtMs = clock.monotonicMs();
    return peer;
  };
  const look = (peer: NodeId): void => {
    log.of(peer).looks.set(keyOfText('k'), {
      partition: partitionId(0),
      ours: 1n,
      theirs: 2n,
      atMs: clock.monotonicMs(),
    });
  };
  return { world, chooser, refills, next, look };
};

turns('everybody is asked once before anybody is asked twice', () => {
  const { next } = bench();
  for (let round = 0; round < 5; round++) {
    assert.deepEqual([next(), next(), next()].sort(), [a, b, c]);
  }
});

turns('who is suspect is asked, too: it may only be far away, and is so for ever', () => {
  const { next } = bench({ a: 'suspect', b: 'down' });
  assert.deepEqual([next(), next()].sort(), [a, c]);
});

turns('a second look comes soon, and under steady writes nobody waits in vain', () => {
  const { chooser, next, look } = bench();
  look(a);
  look(b);
  assert.equal(chooser.restMs(), DEFAULT_CONFIG.lookAgainMs);
  const asked = Array.from({ length: 12 }, next);
  for (const peer of [a, b, c]) {
    assert.ok(asked.slice(0, 6).includes(peer), `${peer} among ${asked.join()}`);
    assert.ok(asked.slice(6).includes(peer), `${peer} among ${asked.join()}`);
  }
});

turns('what an operator wants comes first, and at once', () => {
  const { chooser, next, look } = bench();
  look(a);
  chooser.want([b]);
  assert.equal(chooser.restMs(), 0);
  assert.equal(next(), b);
});

turns('peers that fall and recover all the time do not keep a refill waiting', () => {
  const { world, chooser, refills, next } = bench();
  refills.add(c);
  const asked = Array.from({ length: 12 }, () => {
    world.advance(100);
    chooser.want([a, b]);
    return next();
  });
  for (const peer of [a, b, c]) {
    assert.ok(asked.filter((each) => each === peer).length >= 3, `${peer} in ${asked.join()}`);
  }
});

turns('a peer that falls and recovers all the time leaves the others their turns', () => {
  const { world, chooser, next } = bench();
  const asked = Array.from({ length: 16 }, () => {
    world.advance(100);
    chooser.want([a]);
    return next();
  });
  for (const peer of [b, c]) assert.ok(asked.includes(peer), `${peer} in ${asked.join()}`);
});

turns(
  'a refill that makes no progress is retried at a pace, and leaves the others their turn',
  () => {
    const { world, chooser, refills, next } = bench();
    refills.add(a).add(b);
    const asked: NodeId[] = [];
    for (let i = 0; i < 30; i++) {
      const peer = next();
      asked.push(peer);
      chooser.passOver(peer);
    }
    assert.ok(world.nowMs > 5000, `30 vain exchanges took ${world.nowMs} ms`);
    assert.ok(asked.includes(c), asked.join());
    assert.ok(asked.filter((peer) => peer === a).length > 3);
  },
);

turns.run();
