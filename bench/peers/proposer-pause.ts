/** How long a strong key pauses when its proposer is killed. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import { Nodes } from '../cluster/nodes.ts';
import { STRONG_PREFIX, declareStrong } from './strong-cases.ts';

export type ProposerPause = {
  readonly kills: number;
  /** The longest time between two acknowledged puts. */
  readonly longestMs: number;
  readonly failed: number;
};

const KEY = `${STRONG_PREFIX}key`;
const AROUND_MS = 1000;

/** One client puts one key in a loop. Each of three nodes is killed in turn, so its proposer is too. */
export const proposerPause = async (): Promise<ProposerPause> => {
  const nodes = await Nodes.start({ nodes: 3 });
  const db = connect(nodes.addresses);
  let [longestMs, failed] = [0, 0];
  const putFor = async (ms: number): Promise<void> => {
    const endMs = performance.now() + ms;
    for (let lastMs = performance.now(); lastMs < endMs; lastMs = performance.now()) {
      await db.put(KEY, 'value').catch(() => (failed += 1));
      longestMs = Math.max(longestMs, performance.now() - lastMs);
    }
  };
  try {
    await declareStrong(db);
    await db.put(KEY, 'value');
    for (const at of nodes.addresses.keys()) {
      await Promise.all([putFor(2 * AROUND_MS), sleep(AROUND_MS).then(() => nodes.kill(at))]);
      nodes.restart(at);
      await nodes.healthy();
    }
    return { kills: nodes.addresses.length, longestMs, failed };
  } finally {
    await db.close();
    await nodes.stop();
  }
};
