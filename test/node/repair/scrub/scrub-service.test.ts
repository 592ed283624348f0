/** Where and when the scrub checks the next rows, and what it makes of damaged hints. */
import * as assert from 'node:assert/strict';
import { scrubMachine } from '../../../../actors/scrub.ts';
import { keyOfText, nodeId } from '../../../../src/core/base/ids.ts';
import { LEAVES } from '../../../../src/core/merkle/merkle.ts';
import { EMPTY_RECORD } from '../../../../src/core/record/record.ts';
import { DEFAULT_CONFIG } from '../../../../src/node/runtime/config/config.ts';
import { ScrubService } from '../../../../src/node/repair/scrub/scrub-service.ts';
import { ReadSteps } from '../../../../src/node/storage/rows/read-steps.ts';
import { hintKey } from '../../../../src/node/storage/rows/stored.ts';
import { suite } from '../../../suite.ts';
import { running } from '../../requests/background/running.ts';

const scrub = suite('the scrub');
const PACE_MS = 10;
const AGREED_MS = 1_767_225_600_000;

/** A node with four partitions, each of which takes one slice. Scrub rounds begin at partition 1. */
const node = (damagedHints = []) => {
  const checked = [];
  const hintDates = [];
  const unreadable = new Set();
  const look = (partition) => {
    checked.push(partition);
    if (unreadable.has(partition)) throw new Error('MDB_PAGE_NOTFOUND');
    return {
      rows: 1,
      work: 256,
      next: LEAVES,
      isWithinLeaf: false,
      damaged: [],
      misplaced: [],
      miscounted: [],
    };
  };
  const actor = running(
    scrubMachine,
    {},
    (tell) =>
      new ScrubService({
        random: { fraction: () => 0.5, integer: () => 1 },
        clock: { wallMs: () => 0, monotonicMs: () => 0 },
        clocks: { nowMs: () => AGREED_MS },
        trace: { log: () => undefined },
        config: { ...DEFAULT_CONFIG, scrubPaceMs: PACE_MS },
        admission: { begin: () => undefined, grant: () => PACE_MS },
        ring: { inForce: { partitions: 4, table: [[]] }, nodes: () => [nodeId('b')] },
        storage: { get: () => undefined, pages: () => [] },
        replica: { read: () => EMPTY_RECORD },
        store: {
          steps: new ReadSteps({ diskReads: () => 0 }, { monotonicMs: () => 0 }),
          audit: { checkLog: () => ({ rows: 0, damaged: 0, done: true }), look, beyond: () => [] },
          change: (make) => make(),
          hints: {
            look: () => ({ rows: 1, damaged: damagedHints }),
            keep: (_target, _key, nowMs) => hintDates.push(nowMs),
            recount: () => undefined,
          },
        },
        tell,
      }),
  );
  const until = (isDone) => {
    for (let ms = 0; !isDone(); ms++) {
      assert.ok(ms < 60_000, 'not within a minute');
      actor.world.advance(1);
    }
  };
  return { ...actor, checked, hintDates, unreadable, until };
};

scrub('shows its cursor, and checks every partition once more when asked in mid-round', () => {
  const { service, checked, until, shown, context } = node();
  until(() => checked.length === 2);
  assert.deepEqual(shown(), {
    cursor: { phase: 'records', partition: 3, leaf: 0, isWithinLeaf: false },
    partitionsLeft: 2,
  });
  assert.equal(service.report().left, 2);
  service.hurry();
  until(() => service.report().rounds === 1);
  assert.deepEqual(checked, [1, 2, 3, 0, 1, 2]);
  assert.deepEqual([service.report().state, context().cursor], ['resting', undefined]);
});

scrub('abandons its cursor in a crash, and begins a complete round at once', () => {
  const { service, checked, until, crash, context, world } = node();
  until(() => checked.length === 2);
  crash('scrub.wanted');
  assert.equal(context().cursor, undefined);
  assert.equal(service.report().rounds, 0);
  world.advance(10 * PACE_MS);
  assert.deepEqual(checked, [1, 2, 1, 2, 3, 0]);
  assert.equal(service.report().rounds, 1);
});

scrub('tries the rows that crashed it first, so that lasting damage ends the node', () => {
  const { service, checked, unreadable, until, errors, restart, world } = node();
  unreadable.add(3);
  until(() => errors.length === 1);
  restart();
  world.advance(1);
  assert.deepEqual([checked, errors.length], [[1, 2, 3, 3], 2]);
  unreadable.clear();
  restart();
  world.advance(10 * PACE_MS);
  assert.equal(service.report().rounds, 1);
});

scrub('dates the hints that it repairs as the replica dates others', () => {
  const { service, hintDates, until } = node([hintKey(nodeId('b'), keyOfText('k'))]);
  until(() => service.report().rounds === 1);
  assert.deepEqual(hintDates, [AGREED_MS]);
});

const DAY_MS = DEFAULT_CONFIG.scrubIntervalMs;

/** Follows two scrub rounds over so many rows, `rowsPerSlice` at a time. Returns their times. */
const roundsOver = (rows, rowsPerSlice, config = {}) => {
  const state = { nowMs: 0, left: 0, event: undefined };
  const look = () => {
    state.left -= rowsPerSlice;
    const next = state.left > 0 ? 0 : LEAVES;
    return { rows: rowsPerSlice, work: 256, next, damaged: [], misplaced: [], miscounted: [] };
  };
  const service = new ScrubService({
    random: { fraction: () => 0.5, integer: () => 0 },
    clock: { monotonicMs: () => state.nowMs },
    trace: { log: () => undefined },
    config: { ...DEFAULT_CONFIG, ...config },
    admission: { begin: () => undefined, grant: () => 0 },
    ring: { inForce: { partitions: 1, table: [[]] } },
    storage: { get: () => undefined, pages: () => [{ table: 'records', entries: rows }] },
    store: {
      refusalOf: () => undefined,
      whenAllDurable: () => undefined,
      change: () => undefined,
      steps: new ReadSteps({ diskReads: () => 0 }, { monotonicMs: () => 0 }),
      audit: { checkLog: () => ({ rows: 0, damaged: 0, done: true }), look, beyond: () => [] },
      hints: { look: () => ({ rows: 0, damaged: [] }) },
    },
    tell: (event) => (state.event = event),
  });
  return [0, 1].map(() => {
    const beganMs = (state.nowMs += service.restMs());
    state.left = rows;
    service.startRound();
    for (let left = 1; ; left -= state.event.finished) {
      service.checkSlice(state.event.cursor, left);
      if (state.event.type === 'round.done') return { beganMs, tookMs: state.nowMs - beganMs };
      state.nowMs += service.paceMs();
    }
  });
};

scrub('keeps its interval with very many rows, and with large ones', () => {
  for (const [first, second] of [roundsOver(50_000_000, 256), roundsOver(400_000, 4)]) {
    assert.ok(first.tookMs > 0.75 * DAY_MS && first.tookMs < 0.85 * DAY_MS, `${first.tookMs} ms`);
    assert.equal(Math.round(second.beganMs - first.beganMs), 0.95 * DAY_MS);
  }
});

scrub('pauses no longer than the default with few rows', () => {
  assert.equal(roundsOver(25_600, 256)[0].tookMs, 102_000);
});

scrub('keeps a pause that the operator has set, and does not rest after a late round', () => {
  const [first, second] = roundsOver(25_600, 256, { scrubPaceMs: 900, scrubIntervalMs: 10_000 });
  assert.equal(first.tookMs, 102 * 900);
  assert.equal(second.beganMs, first.beganMs + first.tookMs);
});

scrub.run();
