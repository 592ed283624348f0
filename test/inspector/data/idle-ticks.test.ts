/** Which records the log hides as idle ticks. */
import * as assert from 'node:assert/strict';
import { idleTicksOf, withoutPastIdleTicks } from '../../../src/inspector/data/idle-ticks.ts';
import { suite } from '../../suite.ts';

const ticks = suite('idle ticks');

/** A line that begins with ▸ is a state, any other an event. */
const recordsOf = (lines, more = {}) =>
  lines.map((line) => {
    const state = line.startsWith('▸') ? line.slice(1) : undefined;
    const type = state === undefined ? 'event' : 'state';
    return { node: 'n1', actor: 'handoff', type, what: line, state, ...more };
  });

const shownIn = (records) => {
  const idle = idleTicksOf(records);
  return records.filter((record) => !idle.has(record)).map(({ what }) => what);
};

const shownOf = (lines, more = {}) => shownIn(recordsOf(lines, more));

const IDLE = ['after scanInterval', '▸choosing', 'batch.none', '▸idle'];

ticks('a timer that finds no work is hidden with its states', () => {
  assert.deepEqual(shownOf([...IDLE, ...IDLE]), []);
});

ticks('a timer that finds work is shown, between idle ones', () => {
  const work = ['after scanInterval', '▸choosing', 'batch.sent', '▸delivering'];
  const end = ['after deliveryTimeout', '▸choosing', 'batch.none', '▸idle'];
  assert.deepEqual(shownOf([...IDLE, ...work, ...end, ...IDLE]), [...work, ...end]);
});

ticks('a tick that ends in another state is shown', () => {
  const change = ['after tick', '▸looking', '▸pressed'];
  assert.deepEqual(shownOf(['after tick', '▸looking', '▸easy', ...change]), change);
});

ticks('an exchange is hidden only if it finds both trees equal', () => {
  const start = ['▸comparing', 'roots.heard', '▸walking'];
  const equal = [...start, 'steps.done', '▸finished'];
  const differing = [...start, 'question.sent', '▸awaitingAnswer', 'peer.lost', '▸abandoned'];
  assert.deepEqual(shownOf([...equal, ...differing, ...equal], { actor: 'exchange' }), differing);
});

ticks('gossip is hidden only while it is a digest', () => {
  assert.deepEqual(shownOf(['gossip.heard'], { facts: { message: 'gossip.digest' } }), []);
  assert.equal(shownOf(['gossip.heard'], { facts: { message: 'gossip.news' } }).length, 1);
});

ticks('the timers of requests and the lines of the log are never hidden', () => {
  assert.equal(shownOf(['after patience'], { cause: 'n1.1' }).length, 1);
  assert.equal(shownOf(['after tick'], { type: 'log' }).length, 1);
});

ticks('the end of an exchange is shown if it repaired something', () => {
  const end = ['done.actor.0.anti-entropy.routine.exchanging'];
  assert.deepEqual(shownOf(end, { facts: { differing: 3 } }), []);
  assert.deepEqual(shownOf(end, { facts: { differing: 3, pulled: 1 } }), end);
});

ticks('idle ticks are forgotten and work is kept, wherever a tick is cut', () => {
  const work = ['after scanInterval', '▸choosing', 'batch.sent', '▸delivering', 'done', '▸idle'];
  const quiet = Array.from({ length: 50 }, () => IDLE).flat();
  let kept = recordsOf(['▸idle']);
  for (const record of recordsOf([...work, ...quiet, ...work])) {
    kept = withoutPastIdleTicks([...kept, record], 20);
    assert.ok(kept.length <= 13);
  }
  assert.deepEqual(shownIn(kept), ['▸idle', ...work, ...work]);
});

ticks('a new verdict in the same state is shown, also after all ticks were forgotten', () => {
  const quiet = recordsOf(['after tick', '▸watching', 'after tick', 'after tick']);
  const change = recordsOf(['after tick', '▸watching'], { facts: { down: ['n3'] } });
  const shown = shownIn([...withoutPastIdleTicks(quiet, 20), ...change]);
  assert.deepEqual(shown, ['▸watching', 'after tick', '▸watching']);
});

ticks.run();
