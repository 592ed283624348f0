/** Moves in a cluster that no client asks: their rate, their memory, and what polling costs them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import { anonymousMb } from '../support/processes.ts';
import { FilledCluster } from './filled-cluster.ts';
import type { Move, Setup } from './filled-cluster.ts';

export type IdleMove = Omit<Move, 'arrivals'> & { readonly problems: readonly string[] };

/** The most anonymous memory during a join: of any old node, and of the new one. */
export type Peaks = { readonly senderMb: number; readonly receiverMb: number };

export type Handover = {
  readonly seconds: number;
  readonly partitions: number;
  /** Of all nodes. */
  readonly cpuSeconds: number;
};

const SAMPLE_MS = 20;

const checked = async (cluster: FilledCluster, { arrivals, ...move }: Move): Promise<IdleMove> => ({
  ...move,
  problems: await cluster.missingOnDisk(arrivals),
});

export const idleJoin = (setup: Setup): Promise<IdleMove> =>
  FilledCluster.with(3, setup, async (cluster) =>
    checked(cluster, await cluster.join(await cluster.addSpare())),
  );

/** What a join costs apart from its bytes: the same move with next to no keys. */
export const emptyJoin = (setup: Setup): Promise<Handover> =>
  FilledCluster.with(3, { ...setup, keys: 100 }, async (cluster) => {
    const spare = await cluster.addSpare();
    const before = cluster.nodes.cpu.seconds;
    const { seconds, arrivals } = await cluster.join(spare);
    await cluster.settled();
    return { seconds, partitions: arrivals.length, cpuSeconds: cluster.nodes.cpu.seconds - before };
  });

export const idleRefill = (setup: Setup): Promise<IdleMove> =>
  FilledCluster.with(3, setup, async (cluster) => checked(cluster, await cluster.refill(2)));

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

/** Samples from the command until the former owners have given up their rows. */
export const peaksOfJoin = (setup: Setup): Promise<Peaks> =>
  FilledCluster.with(3, setup, async (cluster) => {
    const receiver = await cluster.addSpare();
    const { pids } = cluster.nodes;
    let peaks = pids.map(anonymousMb);
    const ended = new AbortController();
    const sample = async (): Promise<void> => {
      while (!ended.signal.aborted) {
        peaks = pids.map((pid, index) => Math.max(peaks[index]!, anonymousMb(pid)));
        await sleep(SAMPLE_MS);
      }
    };
    const moved = cluster.join(receiver).then(() => cluster.settled());
    await Promise.all([moved.finally(() => ended.abort()), sample()]);
    return { senderMb: Math.max(...peaks.slice(0, receiver)), receiverMb: peaks[receiver]! };
  });
