/** Changes the members of a cluster under load, and follows each change until nothing moves. */
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import type { ChangeResult } from '../../src/node/cluster/membership/membership-commands.ts';
import type { TransferStatus } from '../../src/node/repair/transfer/transfer-reports.ts';
import type { RepairStatus } from '../../src/node/repair/anti-entropy/repair-commands.ts';
import type { Status } from '../../src/node/runtime/telemetry/status.ts';
import { keyOf } from '../cluster/jobs.ts';
import type { Nodes } from '../cluster/nodes.ts';
import { socketBytes } from '../support/processes.ts';
import { arrivalsOf, keysByPartition, ownersIn } from './ownership.ts';
import { NOTHING, Tally, minus, plus } from './tally.ts';
import type { Load } from './tally.ts';

export type Moved = {
  readonly carried: Load;
  /** Keys in the partitions that got a new owner, counted once for each. */
  readonly minimum: number;
  /** The bytes that the plan predicted. */
  readonly planned: number | undefined;
};

export type Killed = Moved & {
  /** For each kill: how many partitions were still filling, and what had been carried. */
  readonly kills: readonly {
    readonly node: string;
    readonly victim: 'source' | 'newcomer';
    readonly filling: number;
    readonly carried: Load;
  }[];
};

const PAUSE_MS = 250;
const DOWN_MS = 1000;
/** The longest search for missing keys, however the changes ended. */
const LOOKING_MS = 5 * 60_000;

const idOf = (index: number): string => `n${index + 1}`;
const indexOf = (id: string): number => Number(id.slice(1)) - 1;

const statusOf = async (client: Client): Promise<Status> => client.status({ timeoutMs: 2000 });

const transfersOf = async (client: Client): Promise<TransferStatus> =>
  (await client.admin('transfers.status')) as unknown as TransferStatus;

const repairOf = async (client: Client): Promise<RepairStatus> =>
  (await client.admin('repair.status')) as unknown as RepairStatus;

export class Moves {
  readonly #nodes: Nodes;
  readonly #keys: number;
  readonly #deadlineMs: number;
  readonly #tell: (line: string) => void;
  /** Indexes of the processes that run and belong to the cluster, or are about to. */
  readonly #up: Set<number>;
  /** By the index of a process, for as long as it lives. */
  readonly #tallies = new Map<number, Tally>();
  /** By partition, how many keys it has; empty until needed. */
  #keysIn: readonly number[] = [];

  /** Gives up at `deadlineMs` of `performance.now()`. */
  constructor(nodes: Nodes, keys: number, deadlineMs: number, tell: (line: string) => void) {
    this.#tell = tell;
    this.#nodes = nodes;
    this.#keys = keys;
    this.#deadlineMs = deadlineMs;
    this.#up = new Set(nodes.addresses.keys());
  }

  async join(): Promise<Moved> {
    const before = await this.#carried();
    const { minimum, planned } = await this.#joining();
    await this.#settled();
    return { carried: minus(await this.#carried(), before), minimum, planned };
  }

  async leave(id: string): Promise<Moved> {
    const before = await this.#carried();
    const due = await this.#change({ type: 'leave', node: id });
    const leaver = indexOf(id);
    const others = [...this.#up].filter((index) => index !== leaver);
    let looks = 0;
    await this.#until(leaver, async ({ node, notes }) => {
      await this.#carriedBy(leaver);
      // They report what they took from it only while it owns something. One at a time, though that
      // may miss the last second: nodes that are asked much slow their moves down.
      await this.#hearExchanges(others[looks++ % others.length]!);
      // A node that has left sends clients elsewhere: then another one answers.
      return node !== id || /has left/.test(notes.join());
    });
    await this.#settled(leaver);
    const carried = minus(await this.#carried(), before);
    this.#up.delete(leaver);
    return { carried, ...due };
  }

  /** A join during which first the main source, then the newcomer is killed and started again. */
  async crashingJoin(): Promise<Killed> {
    let base = await this.#carried();
    const sentBefore = this.#sentBytes();
    const { index, minimum, planned } = await this.#joining();
    const kills: Killed['kills'][number][] = [];
    let carried = NOTHING;
    for (const [victim, share] of [
      ['source', 0.2],
      ['newcomer', 0.45],
    ] as const) {
      // Partitions become complete late, and many at once: records show the progress.
      await this.#until(index, async ({ transfers }) => {
        const now = plus(carried, minus(await this.#carried(), base)).records;
        return now >= share * minimum || (now > 0 && transfers.arriving === 0);
      });
      const killed = victim === 'newcomer' ? index : this.#mainSource(sentBefore);
      const { arriving: filling } = (await this.#ask(index, statusOf)).transfers;
      const [total, own] = [await this.#carried(), await this.#carriedBy(killed)];
      this.#nodes.kill(killed);
      this.#tallies.delete(killed);
      carried = plus(carried, minus(total, base));
      // The counts of a process die with it.
      base = minus(total, own);
      kills.push({ node: idOf(killed), victim, filling, carried });
      this.#tell(`killed: ${JSON.stringify(kills.at(-1))}`);
      await pause(DOWN_MS);
      this.#nodes.launch(killed);
      await this.#until(killed, () => true);
    }
    await this.#settled();
    const all = plus(carried, minus(await this.#carried(), base));
    return { carried: all, minimum, planned, kills };
  }

  /** Counts keys that a read of all replicas does not find, and keys that could not be read. */
  async missing(): Promise<{ readonly missing: number; readonly unread: number }> {
    const deadlineMs = performance.now() + LOOKING_MS;
    const client = connect(this.#nodes.addresses.slice(0, 3), { timeoutMs: 20_000 });
    let [next, missing, unread] = [0, 0, 0];
    const read = async (): Promise<void> => {
      while (next < this.#keys && performance.now() < deadlineMs) {
        try {
          const { state } = await client.get(keyOf(next++), { r: 3 });
          if (state !== 'found') missing += 1;
        } catch {
          unread += 1;
        }
      }
    };
    await Promise.all(Array.from({ length: 32 }, read));
    await client.close();
    return { missing, unread: unread + this.#keys - next };
  }

  /** What still moves, a part for each node that answers. */
  async underWay(): Promise<string> {
    const parts = await Promise.all(
      [...this.#up].map(async (index) => {
        const status = await this.#ask(index, statusOf).catch(() => undefined);
        if (status === undefined) return `${idOf(index)} is silent`;
        const { transfers, incomplete, admission } = status;
        const { arriving, departing } = transfers;
        const { slices, pressure } = admission;
        const work = arriving + departing + incomplete;
        if (work === 0) return '';
        return `${idOf(index)} fills ${arriving + incomplete}, gives ${departing} (${pressure}, ${slices} slices)`;
      }),
    );
    return parts.filter((part) => part !== '').join('; ');
  }

  /** Starts and joins one more process, and waits until it has begun to fill itself. */
  async #joining(): Promise<Omit<Moved, 'carried'> & { readonly index: number }> {
    const node = await this.#nodes.spare();
    const index = indexOf(node);
    await this.#until(index, () => true);
    this.#up.add(index);
    const due = await this.#change({ type: 'join', node, zone: 'default', weight: 1 });
    await this.#until(index, ({ nodes }) => nodes.some(({ id }) => id === node));
    return { index, ...due };
  }

  /** Makes a change; returns what has to move for it. */
  async #change(change: Parameters<Nodes['change']>[0]): Promise<Omit<Moved, 'carried'>> {
    const before = ownersIn(await this.#ask(0, (client) => client.ring()));
    const { plan } = (await this.#nodes.change(change)) as ChangeResult;
    if (plan === undefined) throw new Error(`nothing to change: ${JSON.stringify(change)}`);
    const keysIn = this.#keysPer(plan.partitions);
    // The change takes effect a moment later. The first partitions may have moved by then.
    const nowMs = performance.now();
    for (;;) {
      const { moving } = await this.#ask(0, transfersOf);
      const targets = ownersIn(await this.#ask(0, (client) => client.ring()));
      for (const { partition, owners, arriving } of moving)
        targets[partition] = [...owners, ...arriving];
      const places = arrivalsOf(before, targets).map(({ partition }) => partition);
      if (places.length === plan.replicas) {
        const minimum = places.reduce((sum, partition) => sum + keysIn[partition]!, 0);
        return { minimum, planned: plan.bytes };
      }
      if (performance.now() - nowMs > 5000) {
        throw new Error(`${places.length} replicas move where the plan says ${plan.replicas}`);
      }
    }
  }

  #keysPer(partitions: number): readonly number[] {
    if (this.#keysIn.length === partitions) return this.#keysIn;
    return (this.#keysIn = keysByPartition(this.#keys, partitions).map(({ length }) => length));
  }

  /** What each member has sent on its sockets, by its index. */
  #sentBytes(): ReadonlyMap<number, number> {
    return new Map(
      [...this.#up].map((index) => [index, socketBytes(this.#nodes.pids[index]!).sent]),
    );
  }

  /** The member that has sent most since `before`. Clients ask all members alike. */
  #mainSource(before: ReadonlyMap<number, number>): number {
    const now = this.#sentBytes();
    const since = (index: number): number => now.get(index)! - before.get(index)!;
    return [...before.keys()].sort((a, b) => since(b) - since(a))[0]!;
  }

  /** What all nodes together have pulled and pushed since they started. */
  async #carried(): Promise<Load> {
    const each = await Promise.all([...this.#up].map((index) => this.#carriedBy(index)));
    return each.reduce(plus, NOTHING);
  }

  async #carriedBy(index: number): Promise<Load> {
    const tally = await this.#hearExchanges(index);
    const { node, sent } = await this.#ask(index, transfersOf);
    if (node === idOf(index)) tally.sent = sent;
    // A node without streams does not report them.
    const status: Pick<Status, 'node'> & { readonly streams?: Load } = await this.#ask(
      index,
      statusOf,
    );
    if (status.node === idOf(index)) tally.streamed = status.streams ?? NOTHING;
    return tally.total;
  }

  async #hearExchanges(index: number): Promise<Tally> {
    const tally = this.#tallies.get(index) ?? new Tally();
    this.#tallies.set(index, tally);
    const { node, peers } = await this.#ask(index, repairOf);
    // Others answer for a node that has left.
    if (node === idOf(index)) tally.hear(peers);
    return tally;
  }

  async #settled(but?: number): Promise<void> {
    for (const index of this.#up) {
      if (index === but) continue;
      await this.#until(
        index,
        ({ transfers: { moving, arriving, departing }, incomplete }) =>
          moving + arriving + departing + incomplete === 0,
      );
    }
  }

  async #until(index: number, met: (status: Status) => boolean | Promise<boolean>): Promise<void> {
    for (;;) {
      const status = await this.#ask(index, statusOf).catch(() => undefined);
      if (status !== undefined && (await met(status))) return;
      if (performance.now() > this.#deadlineMs) {
        throw new Error(`time is up; still under way: ${(await this.underWay()) || idOf(index)}`);
      }
      await pause(PAUSE_MS);
    }
  }

  async #ask<T>(index: number, question: (client: Client) => Promise<T>): Promise<T> {
    const client = connect(this.#nodes.addresses[index]!);
    try {
      return await question(client);
    } finally {
      await client.close();
    }
  }
}
