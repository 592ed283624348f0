/** The ports of the write-buffer actor: how long it gathers and rests, and whom a commit is told. */
import * as assert from 'node:assert/strict';
import { Committer } from '../../../../src/node/storage/store/committer.ts';
import { Stages } from '../../../../src/node/runtime/turns/stages.ts';
import { LifeClock, WorldClock } from '../../../../src/sim/runtime/clock.ts';
import { randomStream } from '../../../../src/sim/runtime/random.ts';
import { suite } from '../../../suite.ts';

const committers = suite('the committer');

const committer = ({ groupCommitMs = 1, hurried = 0 } = {}) => {
  const world = new WorldClock();
  const log: string[] = [];
  const disk = {
    begin: (): void => undefined,
    end: (_failure?: string): void => assert.fail('no commit is under way'),
  };
  const ports = new Committer({
    store: {
      waiting: 'writes',
      hurried,
      commit: (done) => {
        disk.begin();
        disk.end = done;
      },
      releaseDurable: () => log.push('released'),
    },
    clock: new LifeClock(world),
    stages: new Stages(new LifeClock(world), { log: assert.fail }),
    random: randomStream(1, 'committer'),
    config: { flushIntervalMs: 100, groupCommitMs },
    tell: (actor, { type }) => log.push(`${actor} ${type}`),
    failed: (reason) => log.push(reason),
  });
  return { world, log, disk, ports };
};

committers('grouping needs a window, and somebody to group with', () => {
  assert.equal(committer({ groupCommitMs: 1, hurried: 2 }).ports.isWorthGrouping(), true);
  assert.equal(committer({ groupCommitMs: 1, hurried: 1 }).ports.isWorthGrouping(), false);
  assert.equal(committer({ groupCommitMs: 0, hurried: 500 }).ports.isWorthGrouping(), false);
});

committers('it rests as long as the last commit took, five windows at most', () => {
  const { world, disk, ports, log } = committer();
  assert.equal(ports.restMs(), 0, 'there was none');
  for (const [tookMs, restMs] of [
    [2, 2],
    [60, 5],
    [1, 1],
  ] as const) {
    ports.commit();
    world.advance(tookMs);
    disk.end();
    assert.equal(ports.restMs(), restMs);
  }
  assert.deepEqual(log, Array(3).fill('writeBuffer commit.done'));
});

committers('an unhurried write stays in memory for half of the interval to all of it', () => {
  const { ports } = committer();
  const drawn = Array.from({ length: 200 }, () => ports.flushAfterMs());
  assert.ok(drawn.every((ms) => ms > 50 && ms <= 100));
  assert.ok(Math.max(...drawn) - Math.min(...drawn) > 40, 'spread over it');
});

committers('one that cannot even begin has failed, and no other may be begun in its place', () => {
  const { log, disk, ports } = committer();
  disk.begin = () => {
    throw new Error('MDB_CORRUPTED');
  };
  ports.commit();
  const failure = 'commit failed: Error: MDB_CORRUPTED';
  assert.deepEqual(log, ['writeBuffer commit.failed', failure]);
});

committers('a commit that failed is told to the actor, then to the node', () => {
  const { disk, ports, log } = committer();
  ports.commit();
  disk.end('no space left');
  assert.deepEqual(log, ['writeBuffer commit.failed', 'commit failed: no space left']);
});

committers.run();
