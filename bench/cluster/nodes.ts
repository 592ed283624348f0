/** Starts, breaks and removes a cluster of real node processes on this machine, for benchmarks. */
import { fork } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { NODE_FLAGS } from '../../src/cli/run/node-flags.ts';
import { cpuSoFar, cpuSum, ended, whenInterrupted } from '../support/processes.ts';
import type { Cpu } from '../support/processes.ts';

const CLI = fileURLToPath(new URL('../../src/cli/main.js', import.meta.url));
const HOST = '127.0.0.1';
const READY_MS = 60_000;

export type NodeOptions = {
  readonly nodes: number;
  /** The command of another build; default: of this one. */
  readonly program?: string;
  /** Where each process leaves a CPU profile. */
  readonly profileDir?: string | undefined;
  /** Further settings of every node, by their names in the environment. */
  readonly settings?: Readonly<Record<string, string>>;
  /** The folder with each node's data, which stays; default: one that is removed with the nodes. */
  readonly dir?: string;
  /** The zone of each founder, in their order; default: one for all. */
  readonly zones?: readonly string[];
  /** The site of each founder, in their order; default: they name none. */
  readonly sites?: readonly string[];
  /** Added to every connection, of clients and between nodes, each way. */
  readonly delayMs?: number;
  /** `off`: no node has an inspector. */
  readonly inspector?: 'off';
  /** The port on which each founder speaks the Redis protocol; default: none does. */
  readonly redisPorts?: readonly number[];
  /** Each node is given the first so many as seeds; default: all. */
  readonly seeds?: number;
  /** So many nodes are starting at any time; default: all. */
  readonly atOnce?: number;
};

/** It listens on `port`, and others reach it through `door`. */
type Running = {
  readonly id: string;
  readonly port: number;
  readonly door: number;
  child: ChildProcess;
};

export class Nodes {
  readonly #dir: string;
  readonly #options: NodeOptions;
  readonly #founders: readonly string[];
  readonly #running: Running[] = [];
  /** They start as the manual says for a lost disk: with seeds, and without the founders. */
  readonly #wiped = new Set<string>();
  #inspector: string | undefined;
  /** Of those that were killed. */
  #spent: Cpu = { seconds: 0, loopSeconds: 0 };
  #delay: ChildProcess | undefined;
  readonly #uninterrupted = whenInterrupted(() => this.stop());

  private constructor(options: NodeOptions) {
    this.#options = options;
    this.#dir = options.dir ?? mkdtempSync(join(tmpdir(), 'coterie-bench-'));
    this.#founders = Array.from({ length: options.nodes }, (_, i) => `n${i + 1}`);
  }

  static async start(options: NodeOptions): Promise<Nodes> {
    const nodes = new Nodes(options);
    const ports = await freePorts(options.nodes);
    const doors = options.delayMs === undefined ? ports : await freePorts(options.nodes);
    if (options.delayMs !== undefined) nodes.#delay = await slowed(options.delayMs, doors, ports);
    try {
      const listening: Promise<void>[] = [];
      for (const [i, id] of nodes.#founders.entries()) {
        if (options.atOnce !== undefined) await listening[i - options.atOnce];
        nodes.#spawn(id, ports[i]!, doors[i]!, doors);
        if (options.atOnce !== undefined) listening.push(nodes.listening(i));
      }
      await nodes.healthy();
    } catch (error) {
      await nodes.stop();
      throw error;
    }
    return nodes;
  }

  get addresses(): readonly string[] {
    return this.#running.map(({ door }) => `ws://${HOST}:${door}`);
  }

  get pids(): readonly number[] {
    return this.#running.map(({ child }) => child.pid!);
  }

  /** Those of them that were not killed. */
  get living(): readonly number[] {
    return this.#running.filter(({ child }) => !child.killed).map(({ child }) => child.pid!);
  }

  /** Address of the inspector's page, served by the first node that was ready. */
  get inspector(): string {
    if (this.#inspector === undefined) throw new Error('no node has told where its inspector is');
    return this.#inspector;
  }

  /** Of all nodes since their start, killed and joined ones included. */
  get cpu(): Cpu {
    const alive = this.#running.filter(({ child }) => !child.killed);
    return cpuSum(this.#spent, cpuSoFar(alive.map(({ child }) => child.pid!)));
  }

  /** kill -9. */
  kill(index: number): void {
    const child = this.#running[index]?.child;
    if (child === undefined || child.killed) return;
    this.#spent = cpuSum(this.#spent, cpuSoFar([child.pid!]));
    child.kill('SIGKILL');
  }

  /** Lets a node drain and end. */
  end(index: number): Promise<void> {
    return ended(this.#running[index]!.child);
  }

  /** Waits until a node just started says that it listens. */
  listening(index: number): Promise<void> {
    const { child } = this.#running[index]!;
    return new Promise((resolve, reject) => {
      child.once('message', () => resolve());
      child.once('exit', (code) => reject(new Error(`the node ended with ${code}`)));
    });
  }

  /** Starts a killed node again on its data. */
  restart(index: number): void {
    const node = this.#running[index];
    if (node === undefined) return;
    node.child = this.#forked(node, this.#doors);
  }

  /** Deletes the data of a node that has ended. */
  wipe(index: number): void {
    const { id } = this.#running[index]!;
    rmSync(join(this.#dir, id), { recursive: true });
    this.#wiped.add(id);
  }

  /** Starts one more process, not yet a member, on a wire without delay. Returns its id. */
  async spare(): Promise<string> {
    const [port] = await freePorts(1);
    const id = `n${this.#running.length + 1}`;
    this.#spawn(id, port!, port!, this.#doors);
    return id;
  }

  /** Starts one more node and has an operator join it. */
  async join(): Promise<void> {
    const node = await this.spare();
    await this.change({ type: 'join', node, zone: 'default', weight: 1 });
  }

  /** Sends an operator's command to the first node; returns the answer. */
  async change(change: Readonly<Record<string, string | number>>): Promise<unknown> {
    const operator = connect(this.addresses[0]!);
    try {
      return await operator.admin('membership.change', { ...change, yes: true });
    } finally {
      await operator.close();
    }
  }

  async stop(): Promise<void> {
    this.#uninterrupted();
    await Promise.all(this.#running.map(({ child }) => ended(child)));
    if (this.#delay !== undefined) await ended(this.#delay);
    if (this.#options.dir === undefined) rmSync(this.#dir, { recursive: true, force: true });
  }

  get #founding(): string {
    const { sites, zones } = this.#options;
    return this.#founders
      .map((id, i) => (sites === undefined ? id : `${sites[i]}/${id}`))
      .map((entry, i) => (zones === undefined ? entry : `${entry}@${zones[i]}`))
      .join(',');
  }

  get #doors(): readonly number[] {
    return this.#running.map(({ door }) => door);
  }

  #spawn(id: string, port: number, door: number, doors: readonly number[]): void {
    const child = this.#forked({ id, port, door }, doors);
    this.#running.push({ id, port, door, child });
  }

  #forked({ id, port, door }: Omit<Running, 'child'>, doors: readonly number[]): ChildProcess {
    const args = ['start', '--id', id, '--data', join(this.#dir, id)];
    args.push('--listen', `${HOST}:${port}`, '--log-level', 'error');
    args.push('--admin', this.#options.inspector ?? `${HOST}:0`);
    if (this.#founders.includes(id) && !this.#wiped.has(id))
      args.push('--bootstrap', this.#founding);
    const redisPort = this.#options.redisPorts?.[this.#founders.indexOf(id)];
    if (redisPort !== undefined) args.push('--redis', `${HOST}:${redisPort}`);
    if (door !== port) args.push('--advertise', `ws://${HOST}:${door}`);
    for (const seed of doors.slice(0, this.#options.seeds))
      if (seed !== door) args.push('--seed', `ws://${HOST}:${seed}`);
    const { profileDir, settings } = this.#options;
    const child = fork(this.#options.program ?? CLI, args, {
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      env: { ...process.env, ...settings },
      execArgv: [
        ...NODE_FLAGS,
        ...(profileDir === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profileDir}`]),
      ],
    });
    child.once('message', ({ inspector }: { readonly inspector?: string }) => {
      this.#inspector ??= inspector;
    });
    return child;
  }

  /** Waits until every node, or those at `addresses`, sees all serving, healthy and complete. */
  async healthy(addresses = this.addresses): Promise<void> {
    const deadlineMs = performance.now() + READY_MS * Math.max(1, this.#running.length / 20);
    for (const address of addresses) {
      const client = connect(address);
      try {
        while (!serves(await statusOf(client), this.#running.length)) {
          if (performance.now() > deadlineMs) throw new Error('not all nodes serve in time');
          await new Promise((resolve) => setTimeout(resolve, 50));
        }
      } finally {
        await client.close();
      }
    }
  }
}

/** Undefined while the node does not answer, perhaps because it does not listen yet. */
const statusOf = (client: Client): Promise<unknown> =>
  client.status({ timeoutMs: 1000 }).catch(() => undefined);

const serves = (status: unknown, count: number): boolean => {
  if (status === undefined) return false;
  const { nodes, incomplete } = status as {
    readonly nodes: readonly { state: string; health: string }[];
    readonly incomplete: number;
  };
  const serving = nodes.filter(({ state, health }) => state === 'serving' && health === 'healthy');
  return serving.length >= count && incomplete === 0;
};

/** A wire between each door and the port behind it. */
const slowed = async (
  delayMs: number,
  doors: readonly number[],
  ports: readonly number[],
): Promise<ChildProcess> => {
  const pairs = doors.map((door, i) => `${door}:${ports[i]}`);
  const script = fileURLToPath(new URL('./delay.js', import.meta.url));
  const child = fork(script, [String(delayMs), ...pairs]);
  await new Promise((resolve) => child.once('message', resolve));
  return child;
};
