/** A departure from a cluster that no client asks: its rate, and what polling costs it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import { FilledCluster } from './filled-cluster.ts';
import type { Move, Setup } from './filled-cluster.ts';

export type IdleMove = Omit<Move, 'arrivals'> & { readonly problems: readonly string[] };

const checked = async (cluster: FilledCluster, { arrivals, ...move }: Move): Promise<IdleMove> => ({
  ...move,
  problems: await cluster.missingOnDisk(arrivals),
});

export const idleLeave = (setup: Setup): Promise<IdleMove> =>
  FilledCluster.with(4, setup, async (cluster) => checked(cluster, await cluster.leave(3)));

/** Asks a node for its status and its transfers until `signal` aborts. Returns how often it answered. */
const poll = async (address: string, pauseMs: number, signal: AbortSignal): Promise<number> => {
  const client = connect(address, { addresses: 'given' });
  let answers = 0;
  while (!signal.aborted) {
    const questions = [client.status({ signal }), client.admin('transfers.status', {}, { signal })];
    const results = await Promise.allSettled(questions);
    answers += results.filter(({ status }) => status === 'fulfilled').length;
    await sleep(pauseMs);
  }
  await client.close('now');
  return answers;
};

export const polledLeave = (
  setup: Setup,
  pauseMs: number,
): Promise<IdleMove & { readonly answersPerSecond: number }> =>
  FilledCluster.with(4, setup, async (cluster) => {
    const ended = new AbortController();
    const [move, ...answers] = await Promise.all([
      cluster.leave(3).finally(() => ended.abort()),
      ...cluster.nodes.addresses.map((address) => poll(address, pauseMs, ended.signal)),
    ]);
    const answersPerSecond = answers.reduce((a, b) => a + b) / move.seconds;
    return { answersPerSecond, ...(await checked(cluster, move)) };
  });
