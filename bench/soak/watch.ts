/** One watch for the whole run, of a key whose number only rises. */
import { setTimeout as sleep } from 'node:timers/promises';
import { patiently } from './activity.ts';
import type { Activity } from './activity.ts';
import { pause } from './pace.ts';

const KEY = 'watched';
const CHANGES_PER_SECOND = 2;
const LAST_STATE_MS = 60_000;
const POLL_MS = 100;

export const watch: Activity = async ({ auditor, findings, scale, signal }) => {
  const ended = new AbortController();
  let [written, seen] = [0, 0];
  const follow = async (): Promise<void> => {
    for await (const state of auditor.watch(KEY, { signal: ended.signal })) {
      const number = Number(state.text() ?? 0);
      findings.count('watched state', state.reset ? 'reset' : 'done');
      if (number < seen && !state.reset)
        findings.fail(`the watch went back from ${seen} to ${number} without a reset`);
      seen = number;
    }
  };
  const following = follow().catch((error: Error) => {
    if (!ended.signal.aborted) findings.fail(`the watch ended: ${error.message}`);
  });
  while (!signal.aborted) {
    await findings.outcomeOf('watched write', auditor.set(KEY, String(++written)));
    await pause(1000 / (CHANGES_PER_SECOND * scale), signal);
  }
  return async () => {
    const last = written + 1;
    await patiently(() => auditor.set(KEY, String(last)));
    const hasArrived = (): boolean => seen === last;
    for (let waitedMs = 0; !hasArrived() && waitedMs < LAST_STATE_MS; waitedMs += POLL_MS)
      await sleep(POLL_MS);
    if (!hasArrived()) findings.fail(`the watch shows ${seen}, although ${last} was acknowledged`);
    ended.abort();
    await following;
  };
};
