/** Real node processes on loopback for the live tests: started, killed, restarted, and gone after. */
import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import type { Status } from '../../src/index.ts';
import { eventually } from '../eventually.ts';
import { MAIN, launch } from '../launch.ts';
import { connect } from '../nodes.ts';
import { nextMinorIn } from './next-minor.ts';

export class LiveCluster {
  readonly dir = mkdtempSync(join(tmpdir(), 'coterie-live-'));
  readonly ids: string[];
  readonly urls: string[];
  readonly #founders: readonly string[];
  readonly #running = new Map<string, ReturnType<typeof launch>>();

  readonly #flags: readonly string[];
  #token: string | undefined;

  private constructor(ids: readonly string[], urls: readonly string[], flags: readonly string[]) {
    this.ids = [...ids];
    this.urls = [...urls];
    this.#founders = ids;
    this.#flags = flags;
  }

  static async start(
    count: number,
    flags: readonly string[] = [],
    token?: string,
  ): Promise<LiveCluster> {
    const ids = Array.from({ length: count }, (_, i) => `n${i + 1}`);
    const ports = await freePorts(count);
    const cluster = new LiveCluster(
      ids,
      ports.map((port) => `ws://127.0.0.1:${port}`),
      flags,
    );
    cluster.#token = token;
    try {
      await Promise.all(ids.map((id) => cluster.startNode(id)));
      await cluster.until(
        ({ nodes, incomplete }) =>
          incomplete === 0 &&
          nodes.every(({ health, address }) => health === 'healthy' && address !== ''),
      );
    } catch (error) {
      // Nodes that are left behind would keep the tests from ending.
      await cluster.end();
      throw error;
    }
    return cluster;
  }

  dataDir(id: string): string {
    return join(this.dir, id);
  }

  /** Resolves when the node listens. `next-minor`: as a later release of both protocols would speak. */
  async startNode(id: string, speaks: 'this-version' | 'next-minor' = 'this-version', flags = []) {
    const url = this.urlOf(id);
    const args = ['start', '--id', id, '--data', this.dataDir(id), '--listen', url.slice(5)];
    args.push('--log-level', 'error', ...this.#flags, ...flags);
    const isFounder = this.#founders.includes(id) && !args.includes('--bootstrap');
    if (isFounder) args.push('--bootstrap', this.#founders.join(','));
    for (const seed of this.urls) if (seed !== url) args.push('--seed', seed);
    const main = speaks === 'next-minor' ? nextMinorIn(this.dir) : MAIN;
    const node = launch(args, { main, stderr: 'inherit' });
    this.#running.set(id, node);
    await node.listening();
  }

  /** A node that is no member: a newcomer for an operator to let in. */
  async startStranger(id: string): Promise<void> {
    const [port] = await freePorts(1);
    this.ids.push(id);
    this.urls.push(`ws://127.0.0.1:${port}`);
    await this.startNode(id);
  }

  /** On another port than before. */
  async startElsewhere(id: string): Promise<void> {
    const [port] = await freePorts(1);
    this.urls[this.ids.indexOf(id)] = `ws://127.0.0.1:${port}`;
    await this.startNode(id);
  }

  /** SIGKILL: no goodbye, nothing flushed. */
  async kill(...ids: readonly string[]): Promise<void> {
    await Promise.all(ids.map((id) => this.#running.get(id)!.end('SIGKILL')));
    for (const id of ids) this.#running.delete(id);
  }

  /** SIGTERM: drains; the exit code. */
  async stop(id: string): Promise<number | null> {
    const code = await this.#running.get(id)!.end();
    this.#running.delete(id);
    return code;
  }

  /** Sends a signal and waits for nothing. */
  signal(id: string, signal: NodeJS.Signals): void {
    this.#running.get(id)!.child.kill(signal);
  }

  /** Waits until what every running node says of the cluster satisfies `met`, a minute for each. */
  async until(met: (status: Status) => boolean): Promise<void> {
    for (const id of this.#running.keys()) {
      const client = connect(this.urlOf(id), { token: this.#token });
      try {
        await untilStatus(client, met);
      } finally {
        await client.close();
      }
    }
  }

  async end(): Promise<void> {
    await this.kill(...this.#running.keys());
    rmSync(this.dir, { recursive: true, force: true });
  }

  urlOf(id: string): string {
    return this.urls[this.ids.indexOf(id)]!;
  }
}

/** Waits until the status that `client` gets satisfies `met`. `options` are those of `eventually`. */
export const untilStatus = async (client, met: (status: Status) => boolean, options = {}) => {
  let status;
  await eventually(
    () => `the status is still ${JSON.stringify(status)}`,
    async () => met((status = await client.status())),
    options,
  );
};

/** Begins one command of the CLI; whoever calls it ends it. */
export const startCli = (args: readonly string[], url?: string): ChildProcess => {
  const env = { ...process.env, ...(url === undefined ? {} : { COTERIE_URL: url }) };
  return launch(args, { stdout: 'pipe', env }).child;
};

/** Runs one command of the CLI as a user would: its exit code and output. */
export const cli = (
  args: readonly string[],
  url?: string,
): Promise<{ readonly code: number | null; readonly stdout: string; readonly stderr: string }> =>
  new Promise((resolve) => {
    const child = startCli(args, url);
    let stdout = '';
    let stderr = '';
    child.stdout!.on('data', (text: Buffer) => (stdout += text.toString()));
    child.stderr!.on('data', (text: Buffer) => (stderr += text.toString()));
    child.once('close', (code) => resolve({ code, stdout, stderr }));
  });
