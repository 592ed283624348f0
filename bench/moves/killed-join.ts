/** A join during which one side is killed with SIGKILL and started again, while clients write. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import { socketBytes } from '../support/processes.ts';
import { CheckedWrites } from './checked-writes.ts';
import { FilledCluster } from './filled-cluster.ts';
import type { Setup } from './filled-cluster.ts';

export type Side = 'sender' | 'receiver';

export type KilledJoin = {
  readonly seconds: number;
  /** What the receiver had read at the kill, and in all, over the bytes that had to move. */
  readonly receivedAtKill: number;
  readonly received: number;
  readonly acknowledgedWrites: number;
  readonly problems: readonly string[];
};

/** A fourth node gets three quarters of the keys. The kill comes after a third of those. */
const KILL_AT_SHARE_OF_KEYS = 0.25;
/** The sender is the node that sent most while the receiver read this last part of that. */
const LAST_PART = 0.1;
const LOOK_MS = 5;
const DOWN_MS = 1000;

/** Follows the move from outside, by the kernel's counts of bytes, so it needs no node's word. */
class Killer {
  readonly #cluster: FilledCluster;
  readonly #receiver: number;
  /** The receiver's count at the start of the move, less what an earlier process of it read. */
  #offset: number;
  victim: number | undefined;
  megabytesAtKill = NaN;

  constructor(cluster: FilledCluster, receiver: number) {
    this.#cluster = cluster;
    this.#receiver = receiver;
    this.#offset = this.#count;
  }

  get megabytesReceived(): number {
    return (this.#count - this.#offset) / 1e6;
  }

  /** Kills nobody if `signal` aborts first. */
  async killAt(megabytes: number, side: Side, signal: AbortSignal): Promise<void> {
    const { nodes } = this.#cluster;
    const sent = (): number[] =>
      nodes.pids.slice(0, this.#receiver).map((pid) => socketBytes(pid).sent);
    let earlier = sent();
    while (this.megabytesReceived < megabytes) {
      if (signal.aborted) return;
      if (this.megabytesReceived < megabytes * (1 - LAST_PART)) earlier = sent();
      await sleep(LOOK_MS);
    }
    const lately = sent().map((bytes, index) => bytes - earlier[index]!);
    this.victim = side === 'sender' ? lately.indexOf(Math.max(...lately)) : this.#receiver;
    this.megabytesAtKill = this.megabytesReceived;
    nodes.kill(this.victim);
    await sleep(DOWN_MS);
    nodes.launch(this.victim);
    await nodes.listening(this.victim);
    if (side === 'receiver') this.#offset = this.#count - this.megabytesAtKill * 1e6;
  }

  get #count(): number {
    return socketBytes(this.#cluster.nodes.pids[this.#receiver]!).received;
  }
}

export const killedJoin = (setup: Setup, side: Side): Promise<KilledJoin> =>
  FilledCluster.with(3, setup, async (cluster) => {
    const client = connect(cluster.nodes.addresses);
    const [joined, settled] = [new AbortController(), new AbortController()];
    try {
      const receiver = await cluster.operator.addSpare();
      const writes = new CheckedWrites(client, setup.keys);
      const writing = writes.writeUntil(settled.signal);
      const killer = new Killer(cluster, receiver);
      const killAt = cluster.megabytesOf(setup.keys * KILL_AT_SHARE_OF_KEYS);
      const [{ seconds, megabytes }] = await Promise.all([
        cluster.join(receiver).finally(() => joined.abort()),
        killer.killAt(killAt, side, joined.signal),
      ]);
      const { victim, megabytesAtKill, megabytesReceived } = killer;
      if (victim === undefined || megabytesAtKill >= megabytes) {
        throw new Error(`the join was over before the ${side} could be killed: use more --keys`);
      }
      await cluster.nodes.healthy();
      await cluster.operator.settled();
      settled.abort();
      await writing;
      const problems = [
        ...(await writes.lost()),
        ...(await cluster.missingOnDisk(undefined, writes.touched)),
      ];
      for (const index of new Set([victim, receiver]))
        problems.push(...(await cluster.damageIn(index)));
      return {
        seconds,
        receivedAtKill: megabytesAtKill / megabytes,
        received: megabytesReceived / megabytes,
        acknowledgedWrites: writes.acknowledged.size,
        problems,
      };
    } finally {
      settled.abort();
      await client.close('now');
    }
  });
