/** One case for one build: a cluster of its own, the measurement, and the check of the result. */
import { join } from 'node:path';
import { Nodes } from '../cluster/nodes.ts';
import type { NodeOptions } from '../cluster/nodes.ts';
import { Operator, idOf } from '../moves/operator.ts';
import { temporaryFolder } from '../support/folder.ts';
import { sum } from '../support/numbers.ts';
import { anonymousMb } from '../support/processes.ts';
import { startClients } from './clients.ts';
import type { Load } from './clients.ts';
import { runCommand } from './command.ts';
import type { Usage } from './command.ts';
import type { Data } from './data.ts';
import { cloneDirectory, dropFromPageCache, fileBytesIn, rootsIn } from './files.ts';

export type Build = { readonly name: string; readonly program: string };

export type Figures = {
  /** How many keys the work was about. */
  readonly keys: number;
  readonly seconds: number;
  /** Of all nodes and the command. */
  readonly cpuSeconds: number;
  /** The most anonymous memory of any node. */
  readonly nodeMb?: number;
  /** The same over all keys of the cluster. */
  readonly memoryBytesPerKey?: number;
  readonly commandMb?: number | undefined;
  /** Of the data files that were checked, or of the backup. */
  readonly diskBytesPerKey?: number;
  readonly p99Ms?: number | undefined;
  readonly longestMs?: number | undefined;
  /** What was lost or failed, in sentences. */
  readonly problems: readonly string[];
};

export type TrialOptions = {
  readonly build: Build;
  readonly deadlineMs: number;
  /** Whether the nodes start with their files out of the page cache. */
  readonly isCold?: boolean;
  readonly profileDir?: string | undefined;
};

export const FOUNDERS: readonly number[] = [0, 1, 2];
const SAMPLE_MS = 100;

export class Trial {
  readonly build: Build;
  readonly #options: TrialOptions;
  readonly #folder = temporaryFolder('bulk');
  #nodes: Nodes | undefined;
  #operator: Operator | undefined;

  constructor(options: TrialOptions) {
    this.build = options.build;
    this.#options = options;
  }

  get nodes(): Nodes {
    return this.#nodes!;
  }

  get operator(): Operator {
    return this.#operator!;
  }

  get url(): string {
    return this.nodes.addresses[0]!;
  }

  dirOf(index: number): string {
    return join(this.#folder.path, idOf(index));
  }

  /** Starts three nodes: on copies of the directories of `original`, or else on empty ones. */
  async start(original?: Trial, more: Pick<NodeOptions, 'settings' | 'flags'> = {}): Promise<void> {
    const { build, isCold, profileDir, deadlineMs } = this.#options;
    if (original !== undefined) {
      for (const index of FOUNDERS) {
        await cloneDirectory(original.dirOf(index), this.dirOf(index));
        if (isCold) await dropFromPageCache(this.dirOf(index));
      }
    }
    const [program, dir] = [build.program, this.#folder.path];
    this.#nodes = await Nodes.start({ ...more, nodes: FOUNDERS.length, program, dir, profileDir });
    this.#operator = new Operator(this.nodes, { deadlineMs });
    await this.operator.featuresEnabled();
  }

  command(...args: readonly string[]): ReturnType<typeof runCommand> {
    return runCommand(this.build.program, args, this.#options.deadlineMs);
  }

  /** Waits until each partition has had the same root on the disks of all founders. */
  async copiesEqual(): Promise<void> {
    let open: readonly number[] | undefined;
    await this.operator.until('the copies to become equal', async () => {
      const all: ReadonlyMap<number, bigint>[] = [];
      for (const index of FOUNDERS) all.push(await rootsIn(this.dirOf(index)));
      open ??= [...new Set(all.flatMap((roots) => [...roots.keys()]))];
      open = open.filter((each) => new Set(all.map((roots) => roots.get(each))).size > 1);
      return open.length === 0;
    });
  }

  /** Measures `work` on so many keys. It may return the usage of a command, which then counts. */
  async measure(
    keys: number,
    load: Load | undefined,
    work: () => Promise<Usage | void>,
  ): Promise<Figures> {
    const { nodes } = this;
    const endClients = load && (await startClients(this.url, load));
    let nodeMb = 0;
    const sample = (): void => {
      if (nodes.surprises.length === 0) nodeMb = Math.max(nodeMb, ...nodes.living.map(anonymousMb));
    };
    const sampling = setInterval(sample, SAMPLE_MS);
    const [beganMs, before] = [performance.now(), nodes.cpu.seconds];
    const [outcome] = await Promise.allSettled([work()]);
    const seconds = (performance.now() - beganMs) / 1000;
    const nodeSeconds = nodes.cpu.seconds - before;
    clearInterval(sampling);
    sample();
    const { p99Ms, longestMs, failures = [] } = (await endClients?.()) ?? {};
    if (outcome.status === 'rejected') throw outcome.reason;
    const { cpuSeconds = 0, peakMb } = outcome.value ?? {};
    const failed =
      failures.length > 0 ? [`${failures.length} requests failed: ${failures[0]}`] : [];
    return {
      keys,
      seconds,
      cpuSeconds: nodeSeconds + cpuSeconds,
      nodeMb,
      commandMb: peakMb,
      p99Ms,
      longestMs,
      problems: [...failed, ...nodes.surprises],
    };
  }

  /** Ends the nodes, and adds to `figures` whether these ones have their whole share on disk. */
  async checked(figures: Figures, data: Data, indexes: readonly number[]): Promise<Figures> {
    const owners = await this.operator.owners();
    await this.end();
    const problems = [...figures.problems];
    let keys = 0;
    for (const index of indexes) {
      const share = data.countIn(owners.map((nodes) => nodes.includes(idOf(index))));
      const held = await data.heldIn(this.dirOf(index));
      if (held !== share) problems.push(`${idOf(index)} holds ${held} of its ${share} keys`);
      keys += share;
    }
    const bytes = sum(indexes.map((index) => fileBytesIn(this.dirOf(index))));
    const memoryBytesPerKey = (figures.nodeMb! * 2 ** 20) / data.keys;
    return { ...figures, diskBytesPerKey: bytes / keys, memoryBytesPerKey, problems };
  }

  /** Kills the nodes, so that only what was durable counts, unless they have profiles to write. */
  async end(): Promise<void> {
    await this.#operator?.close();
    if (this.#options.profileDir === undefined) {
      for (const index of this.#nodes?.pids.keys() ?? []) this.nodes.kill(index);
    }
    await this.#nodes?.stop();
  }

  async remove(): Promise<void> {
    await this.end();
    this.#folder.remove();
  }
}
