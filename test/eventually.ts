/** Polling in real time. Tests in the simulator wait with `until` of sim/cluster.ts. */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';

/**
 * Polls until `met` gives a truthy value. `what` names the condition in the failure; as a function
 * it can report the last state. `everyMs: 0` polls on each event loop turn.
 */
export const eventually = async (what, met, { withinMs = 60_000, everyMs = 20 } = {}) => {
  const deadlineMs = performance.now() + withinMs;
  while (!(await met())) {
    if (performance.now() > deadlineMs) {
      throw new Error(`waited ${withinMs} ms in vain: ${typeof what === 'string' ? what : what()}`);
    }
    await (everyMs === 0 ? nextTurn() : sleep(everyMs));
  }
};

/** For sockets and storage in the test's own process, where the next step must follow at once. */
export const turnsUntil = (met) => eventually(String(met), met, { withinMs: 10_000, everyMs: 0 });
