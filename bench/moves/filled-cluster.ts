/** A cluster that was filled while it was stopped, and the rates of single moves in it. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { verifyDataDirectory } from '../../src/server/offline.ts';
import { Nodes } from '../cluster/nodes.ts';
import type { NodeOptions } from '../cluster/nodes.ts';
import { temporaryFolder } from '../support/folder.ts';
import { sum } from '../support/numbers.ts';
import { Worker } from '../support/worker.ts';
import type { Filling } from './fill-process.ts';
import { Operator, idOf } from './operator.ts';
import type { Patience } from './operator.ts';
import { arrivalsOf, keysByPartition, replicasOf } from './ownership.ts';
import type { Owners, Replica } from './ownership.ts';
import { keysMissingIn, meanRowBytes } from './stored-rows.ts';

export type Setup = Patience & {
  readonly keys: number;
  readonly valueBytes: number;
  /** Another checkout to run instead of this one. */
  readonly checkout?: string | undefined;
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

/** The files of a checkout that a cluster needs. Throws Error if it has not been built. */
const buildIn = (checkout: string): { readonly program: string; readonly fill: string } => {
  const program = resolve(checkout, 'dist/src/cli/main.js');
  const fill = resolve(checkout, 'dist/bench/scale/fill.js');
  if (existsSync(program) && existsSync(fill)) return { program, fill };
  throw new Error(`${checkout} is no checkout of coterie in which \`npm test\` has built dist/`);
};

export class FilledCluster {
  readonly #setup: Setup;
  readonly #folder = temporaryFolder('moves');
  #operator: Operator | undefined;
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

  get operator(): Operator {
    return this.#operator!;
  }

  dirOf(index: number): string {
    return join(this.#folder.path, idOf(index));
  }

  megabytesOf(rows: number): number {
    return (rows * this.#rowBytes) / 1e6;
  }

  /** From the command until the spare owns its last partition. */
  join(spare: number): Promise<Move> {
    return this.#timed(this.#owners, spare, () => this.operator.join(spare));
  }

  /** From the moment that the node listens on an empty directory, until it is complete. */
  async refill(index: number): Promise<Move> {
    await this.operator.restartEmpty(index);
    const others = this.#owners.map((owners) => owners.filter((node) => node !== idOf(index)));
    return this.#timed(others, index, () => this.operator.ownsAll(index));
  }

  /** From the command until the first node has heard that the leaver has left. */
  leave(index: number): Promise<Move> {
    return this.#timed(this.#owners, 0, () => this.operator.leave(index));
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
    await this.#operator?.close();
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
    this.#operator = new Operator(this.nodes, this.#setup);
    await this.operator.featuresEnabled();
    this.#owners = await this.operator.owners();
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

  async #timed(before: Owners, witness: number, move: () => Promise<void>): Promise<Move> {
    const beganMs = performance.now();
    await move();
    const seconds = (performance.now() - beganMs) / 1000;
    this.#owners = await this.operator.owners(witness);
    const arrivals = arrivalsOf(before, this.#owners);
    const rows = sum(arrivals.map(({ partition }) => this.#keysIn[partition]!.length));
    const megabytes = this.megabytesOf(rows);
    return { seconds, megabytes, megabytesPerSecond: megabytes / seconds, arrivals };
  }
}
