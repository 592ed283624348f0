/** Counts the work of a simulated node's turns (RULES A19). */
import * as assert from 'node:assert/strict';

const STEPS_MAX = 60_000;
export const SHORT_TURNS = { config: { turnStepsMax: STEPS_MAX } };

/**
 * Returns a check that the node works for `steps` at least, and little beyond a turn's budget at
 * once.
 */
export const metered = ({ node: { turns } }) => {
  const [spend, before] = [turns.spend.bind(turns), turns.counts.steps];
  let [beyond, most] = [0, 0];
  turns.spend = (steps) => {
    beyond = (turns.isSpent ? beyond : 0) + steps;
    most = Math.max(most, beyond);
    spend(steps);
  };
  return (steps) => {
    assert.ok(turns.counts.steps - before >= steps, `${turns.counts.steps - before} steps in all`);
    assert.ok(most < 2 * STEPS_MAX, `${most} steps at once`);
  };
};
