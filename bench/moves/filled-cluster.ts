/**
 * A cluster that was filled while it was stopped, and single moves in it. A move is judged by the
 * status and the ring alone, which every release reports.
 */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import type { Status } from '../../src/node/telemetry/status.ts';
import type { TransferStatus } from '../../src/node/transfer/transfer-reports.ts';
import { verifyDataDirectory } from '../../src/server/offline.ts';
import { Nodes } from '../cluster/nodes.ts';
import type { NodeOptions } from '../cluster/nodes.ts';
import { temporaryFolder } from '../support/folder.ts';
import { sum } from '../support/numbers.ts';
import { Worker } from '../support/worker.ts';
import type { Filling } from './fill-process.ts';
import { arrivalsOf, keysByPartition, ownersIn, replicasOf } from './ownership.ts';
import type { Owners, Replica } from './ownership.ts';
import { keysMissingIn, meanRowBytes } from './stored-rows.ts';

export type Setup = {
  readonly keys: number;
  readonly valueBytes: number;
  /** When to give up, by `performance.now()`. */
  readonly deadlineMs: number;
  /** Another checkout to run instead of this one. */
  readonly checkout?: string | undefined;
  /** The shortest pause between two questions about a move. */
  readonly pollMs?: number;
  readonly nodeOptions?: Pick<NodeOptions, 'redisPorts' | 'settings'>;
};

export type Move = {
  readonly seconds: number;
  /** Of the rows that had to move, with their storage keys. */
  readonly megabytes: number;
  readonly megabytesPerSecond: number;
  readonly arrivals: readonly Replica[];
};

const THIS_CHECKOUT = fileURLToPath(new URL('../../..', import.meta.url));
/** Questions cost the nodes time, so the pause between them grows with the length of a move. */
const PAUSE = { msMin: 50, msMax: 1000, share: 0.02 };

const idOf = (index: number): string => `n${index + 1}`;

/** The files of a checkout that a cluster needs. Throws Error if it has not been built. */
export const buildIn = (checkout: string): { readonly program: string; readonly fill: string } => {
  const program = resolve(checkout, 'dist/src/cli/main.js');
  const fill = resolve(checkout, 'dist/bench/scale/fill.js');
  if (existsSync(program) && existsSync(fill)) return { program, fill };
  throw new Error(`${checkout} is no checkout of coterie in which \`npm test\` has built dist/`);
};

export class FilledCluster {
  readonly #setup: Setup;
  readonly #folder = temporaryFolder('moves');
  readonly #operators = new Map<number, Client>();
  #nodes: Nodes | undefined;
  #keysIn: readonly (readonly string[])[] = [];
  #rowBytes = 0;
  #owners: Owners = [];

  private constructor(setup: Setup) {
    this.#setup = setup;
  }

  /** Runs `task` on a new cluster of `count` nodes, which is removed afterwards. */
  static async with<T>(
    count: number,
    setup: Setup,
    task: (cluster: FilledCluster) => Promise<T>,
  ): Promise<T> {
    const cluster = new FilledCluster(setup);
    try {
      await cluster.#start(count);
      await cluster.#fill(count);
      await cluster.#start(count);
      return await task(cluster);
    } finally {
      await cluster.stop();
      cluster.#folder.remove();
    }
  }

  get nodes(): Nodes {
    return this.#nodes!;
  }

  /** The owners after the last move. */
  get owners(): Owners {
    return this.#owners;
  }

  dirOf(index: number): string {
    return join(this.#folder.path, idOf(index));
  }

  megabytesOf(rows: number): number {
    return (rows * this.#rowBytes) / 1e6;
  }

  async status(index: number): Promise<Status> {
    return this.#operator(index).status();
  }

  /** Starts a node that is no member yet, and returns its index once it has heard of the cluster. */
  async addSpare(): Promise<number> {
    const node = await this.nodes.spare();
    const index = this.nodes.pids.length - 1;
    await this.nodes.listening(index);
    await this.#until(`${node} to find the cluster`, async () => {
      const { cluster } = await this.status(index);
      return cluster === (await this.status(0)).cluster;
    });
    return index;
  }

  /** From the command until the spare owns its last partition. Rejects once `signal` aborts. */
  async join(spare: number, signal?: AbortSignal): Promise<Move> {
    const node = idOf(spare);
    const beganMs = await this.#change({ type: 'join', node, zone: 'default', weight: 1 });
    await sleep(this.#setup.pollMs ?? 0);
    await this.#until(`${node} to join`, () => this.#ownsAll(spare), signal);
    return this.#moved(beganMs, this.#owners, spare);
  }

  /** From the moment that the node listens on an empty directory, until it is complete. */
  async refill(index: number): Promise<Move> {
    await this.nodes.end(index);
    this.nodes.wipe(index);
    this.nodes.launch(index);
    await this.nodes.listening(index);
    const beganMs = performance.now();
    await this.#until(`${idOf(index)} to refill`, () => this.#ownsAll(index));
    const others = this.#owners.map((owners) => owners.filter((node) => node !== idOf(index)));
    return this.#moved(beganMs, others, index);
  }

  /** From the command until the first node has heard that the leaver has left. */
  async leave(index: number): Promise<Move> {
    const beganMs = await this.#change({ type: 'leave', node: idOf(index) });
    let wasLeaving = false;
    await this.#until(`${idOf(index)} to leave`, async () => {
      const answer = await this.#operator(0).admin('transfers.status');
      const { leavers, moving } = answer as unknown as TransferStatus;
      wasLeaving ||= leavers.length > 0;
      return wasLeaving && leavers.length + moving.length === 0;
    });
    return this.#moved(beganMs, this.#owners, 0);
  }

  /** Waits until nothing moves, and former owners have given up their rows. */
  async settled(): Promise<void> {
    for (const index of this.nodes.pids.keys()) {
      await this.#until(`${idOf(index)} to settle`, async () => {
        const { transfers, incomplete } = await this.status(index);
        return transfers.moving + transfers.departing + incomplete === 0;
      });
    }
  }

  /**
   * Stops the nodes, and looks for the filled keys of `replicas` in their files, except the keys
   * in `changed`. Returns what is wrong, in sentences.
   */
  async missingOnDisk(
    replicas: readonly Replica[] = replicasOf(this.#owners),
    changed: ReadonlySet<string> = new Set(),
  ): Promise<readonly string[]> {
    await this.stop();
    const value = Buffer.from(new Uint8Array(this.#setup.valueBytes).map((_, i) => i * 31));
    const problems: string[] = [];
    for (const node of new Set(replicas.map((each) => each.node))) {
      const keys = new Map<number, readonly string[]>();
      for (const { partition } of replicas.filter((each) => each.node === node)) {
        keys.set(
          partition,
          this.#keysIn[partition]!.filter((key) => !changed.has(key)),
        );
      }
      const missing = await keysMissingIn(join(this.#folder.path, node), keys, value);
      if (missing.length > 0)
        problems.push(`${node} lacks ${missing.length} keys, such as ${missing[0]}`);
    }
    return problems;
  }

  /** Stops the nodes, and returns what `coterie verify` finds in the directory of one. */
  async damageIn(index: number): Promise<readonly string[]> {
    await this.stop();
    const { findings } = await verifyDataDirectory(this.dirOf(index));
    return findings.map((finding) => `${idOf(index)}: ${finding}`);
  }

  /** Stops the nodes, and keeps their directories. */
  async stop(): Promise<void> {
    await Promise.all([...this.#operators.values()].map((client) => client.close('now')));
    this.#operators.clear();
    await this.#nodes?.stop();
  }

  async #start(count: number): Promise<void> {
    const { program } = buildIn(this.#setup.checkout ?? THIS_CHECKOUT);
    const { nodeOptions } = this.#setup;
    this.#nodes = await Nodes.start({
      ...nodeOptions,
      nodes: count,
      dir: this.#folder.path,
      program,
    });
    for (const index of this.nodes.pids.keys()) {
      await this.#until('the cluster features', async () => {
        // The first release has no features.
        const { features }: Partial<Status> = await this.status(index);
        return (features?.pending.length ?? 0) === 0;
      });
    }
    this.#owners = ownersIn(await this.#operator(0).ring());
  }

  async #fill(count: number): Promise<void> {
    await this.stop();
    const { keys, valueBytes, checkout = THIS_CHECKOUT } = this.#setup;
    const ids = Array.from({ length: count }, (_, index) => idOf(index));
    const dirs = ids.map((_, index) => this.dirOf(index));
    const owners = this.#owners.map((nodes) => nodes.map((node) => ids.indexOf(node)));
    const worker = new Worker<Filling, void>(new URL('./fill-process.js', import.meta.url));
    const module = pathToFileURL(buildIn(checkout).fill).href;
    await worker
      .ask({ module, args: [dirs, keys, valueBytes, owners] })
      .finally(() => worker.stop());
    this.#keysIn = keysByPartition(keys, owners.length);
    this.#rowBytes = await meanRowBytes(dirs[0]!);
  }

  #operator(index: number): Client {
    let client = this.#operators.get(index);
    if (client === undefined) {
      const options = { addresses: 'given', node: idOf(index), timeoutMs: 2000 } as const;
      this.#operators.set(index, (client = connect(this.nodes.addresses[index]!, options)));
    }
    return client;
  }

  /** Returns when the command was given. */
  async #change(change: Readonly<Record<string, string | number>>): Promise<number> {
    const beganMs = performance.now();
    await this.#operator(0).admin('membership.change', { ...change, yes: true });
    return beganMs;
  }

  async #ownsAll(index: number): Promise<boolean> {
    const { node, nodes, transfers, incomplete } = await this.status(index);
    const owned = nodes.find(({ id }) => id === node)?.partitions ?? 0;
    return owned > 0 && transfers.moving + transfers.arriving + incomplete === 0;
  }

  async #moved(beganMs: number, before: Owners, witness: number): Promise<Move> {
    const seconds = (performance.now() - beganMs) / 1000;
    this.#owners = ownersIn(await this.#operator(witness).ring());
    const arrivals = arrivalsOf(before, this.#owners);
    const rows = sum(arrivals.map(({ partition }) => this.#keysIn[partition]!.length));
    const megabytes = this.megabytesOf(rows);
    return { seconds, megabytes, megabytesPerSecond: megabytes / seconds, arrivals };
  }

  /** A line for each node, for the report of a move that does not end. */
  async #states(): Promise<string> {
    const lineOf = ({ node, transfers, incomplete, admission, notes }: Status): string =>
      `${node}: ${JSON.stringify({ ...transfers, incomplete, slices: admission.slices, pressure: admission.pressure, notes })}`;
    const lines = this.nodes.pids.map((_, index) =>
      this.status(index).then(lineOf, (error: unknown) => `${idOf(index)}: ${error}`),
    );
    return (await Promise.all(lines)).join('\n');
  }

  async #until(what: string, isMet: () => Promise<boolean>, signal?: AbortSignal): Promise<void> {
    const beganMs = performance.now();
    const { pollMs = PAUSE.msMin } = this.#setup;
    while (!(await isMet().catch(() => false))) {
      const nowMs = performance.now();
      if (nowMs > this.#setup.deadlineMs) {
        const seconds = Math.round((nowMs - beganMs) / 1000);
        throw new Error(
          `time is up after ${seconds} s of waiting for ${what}\n${await this.#states()}`,
        );
      }
      const pauseMs = Math.min(PAUSE.msMax, Math.max(pollMs, (nowMs - beganMs) * PAUSE.share));
      await sleep(pauseMs, undefined, { signal });
    }
  }
}
