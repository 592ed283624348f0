/**
 * Makes single moves in a running cluster. A move is judged by the status and the ring alone, which
 * every release reports.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import type { Status } from '../../src/node/runtime/telemetry/status.ts';
import type { TransferStatus } from '../../src/node/repair/transfer/transfer-reports.ts';
import type { Nodes } from '../cluster/nodes.ts';
import { sum } from '../support/numbers.ts';
import { ownersIn } from './ownership.ts';
import type { Owners } from './ownership.ts';

export type Patience = {
  /** When to give up, by `performance.now()`. */
  readonly deadlineMs: number;
  /** The shortest pause between two questions about a move. */
  readonly pollMs?: number;
};

/** Questions cost the nodes time, so the pause between them grows with the length of a move. */
const PAUSE = { msMin: 50, msMax: 1000, share: 0.02 };

export const idOf = (index: number): string => `n${index + 1}`;

export class Operator {
  readonly #nodes: Nodes;
  readonly #patience: Patience;
  readonly #clients = new Map<number, Client>();

  constructor(nodes: Nodes, patience: Patience) {
    this.#nodes = nodes;
    this.#patience = patience;
  }

  async status(index: number): Promise<Status> {
    return this.#client(index).status();
  }

  async owners(witness: number = 0): Promise<Owners> {
    return ownersIn(await this.#client(witness).ring());
  }

  /** How many hints these nodes keep. */
  async hintsAt(indexes: readonly number[]): Promise<number> {
    const statuses = await Promise.all(indexes.map((index) => this.status(index)));
    return sum(statuses.map(({ node, nodes }) => nodes.find(({ id }) => id === node)!.hints));
  }

  async featuresEnabled(): Promise<void> {
    for (const index of this.#nodes.pids.keys()) {
      await this.until('the cluster features', async () => {
        // The first release has no features.
        const { features }: Partial<Status> = await this.status(index);
        return (features?.pending.length ?? 0) === 0;
      });
    }
  }

  /** Starts a node that is no member yet, and returns its index once it has heard of the cluster. */
  async addSpare(): Promise<number> {
    const node = await this.#nodes.spare();
    const index = this.#nodes.pids.length - 1;
    await this.#nodes.listening(index);
    await this.until(`${node} to find the cluster`, async () => {
      const { cluster } = await this.status(index);
      return cluster === (await this.status(0)).cluster;
    });
    return index;
  }

  /** Ends when the spare owns its last partition. */
  async join(spare: number): Promise<void> {
    await this.#change({ type: 'join', node: idOf(spare), zone: 'default', weight: 1 });
    await sleep(this.#patience.pollMs ?? 0);
    await this.ownsAll(spare);
  }

  async replace(dead: number, spare: number): Promise<void> {
    await this.#change({ type: 'replace', node: idOf(dead), by: idOf(spare) });
    await this.ownsAll(spare);
  }

  /** Ends when the first node has heard that the leaver has left. */
  async leave(index: number): Promise<void> {
    await this.#change({ type: 'leave', node: idOf(index) });
    let wasLeaving = false;
    await this.until(`${idOf(index)} to leave`, async () => {
      const answer = await this.#client(0).admin('transfers.status');
      const { leavers, moving } = answer as unknown as TransferStatus;
      wasLeaving ||= leavers.length > 0;
      return wasLeaving && leavers.length + moving.length === 0;
    });
  }

  /** Ends when the node listens again, on an empty directory. */
  async restartEmpty(index: number): Promise<void> {
    await this.#nodes.end(index);
    this.#nodes.wipe(index);
    this.#nodes.launch(index);
    await this.#nodes.listening(index);
  }

  ownsAll(index: number): Promise<void> {
    return this.until(`${idOf(index)} to get its partitions`, async () => {
      const { node, nodes, transfers, incomplete } = await this.status(index);
      const owned = nodes.find(({ id }) => id === node)?.partitions ?? 0;
      return owned > 0 && transfers.moving + transfers.arriving + incomplete === 0;
    });
  }

  /** Waits until nothing moves, all owners vote, and former owners have given up their rows. */
  async settled(): Promise<void> {
    for (const index of this.#nodes.pids.keys()) {
      await this.until(`${idOf(index)} to settle`, async () => {
        const { transfers, incomplete, votes } = await this.status(index);
        const { missing = 0, moving = 0 } = votes ?? {};
        return transfers.moving + transfers.departing + incomplete + missing + moving === 0;
      });
    }
  }

  /** Throws Error at the deadline. A question that fails counts as "not yet". */
  async until(what: string, isMet: () => Promise<boolean>): Promise<void> {
    const beganMs = performance.now();
    const { pollMs = PAUSE.msMin, deadlineMs } = this.#patience;
    while (!(await isMet().catch(() => false))) {
      const nowMs = performance.now();
      if (nowMs > deadlineMs) {
        const seconds = Math.round((nowMs - beganMs) / 1000);
        throw new Error(
          `time is up after ${seconds} s of waiting for ${what}\n${await this.#states()}`,
        );
      }
      await sleep(Math.min(PAUSE.msMax, Math.max(pollMs, (nowMs - beganMs) * PAUSE.share)));
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#clients.values()].map((client) => client.close('now')));
    this.#clients.clear();
  }

  #client(index: number): Client {
    let client = this.#clients.get(index);
    if (client === undefined) {
      const options = { addresses: 'given', node: idOf(index), timeoutMs: 2000 } as const;
      this.#clients.set(index, (client = connect(this.#nodes.addresses[index]!, options)));
    }
    return client;
  }

  async #change(change: Readonly<Record<string, string | number>>): Promise<void> {
    await this.#client(0).admin('membership.change', { ...change, yes: true });
  }

  /** A line for each node, for the report of a move that does not end. */
  async #states(): Promise<string> {
    const lineOf = ({ node, transfers, incomplete, admission, notes }: Status): string =>
      `${node}: ${JSON.stringify({ ...transfers, incomplete, slices: admission.slices, pressure: admission.pressure, notes })}`;
    const lines = this.#nodes.pids.map((_, index) =>
      this.status(index).then(lineOf, (error: unknown) => `${idOf(index)}: ${error}`),
    );
    return (await Promise.all(lines)).join('\n');
  }
}
