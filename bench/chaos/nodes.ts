/** Starts, signals, inspects and ends the processes of a cluster in their namespaces. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { createWriteStream, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { handles, residentMb } from '../support/processes.ts';
import type { Network } from './network.ts';

const MAIN = fileURLToPath(new URL('../../src/cli/main.js', import.meta.url));
const PORT = 7400;

export class Nodes {
  readonly #network: Network;
  readonly #dir: string;
  readonly #founders: readonly string[];
  readonly #bootstrap: string;
  readonly #settings: readonly string[];
  readonly #running = new Map<string, ChildProcess>();
  #isOver = false;
  /** Unexpected ends of processes, in words. */
  readonly surprises: string[] = [];

  constructor(
    network: Network,
    dir: string,
    /** Each as `id` or `site/id`. */
    founders: readonly string[],
    settings: readonly string[],
  ) {
    this.#settings = settings;
    this.#network = network;
    this.#dir = dir;
    this.#founders = founders.map((entry) => entry.split('/').at(-1)!);
    this.#bootstrap = founders.join(',');
  }

  /** Of the founders. */
  get urls(): readonly string[] {
    return this.#founders.map((id) => this.urlOf(id));
  }

  urlOf(id: string): string {
    const index = this.#network.hosts.findIndex((host) => host.id === id);
    const shared = this.#network.missing !== undefined;
    return `ws://${this.#network.hosts[index]!.ip}:${shared ? PORT + 400 + index : PORT}`;
  }

  dataDir(id: string): string {
    return join(this.#dir, id);
  }

  start(id: string): void {
    if (this.#isOver) return;
    mkdirSync(this.dataDir(id), { recursive: true });
    const url = this.urlOf(id);
    const args = ['start', '--id', id, '--data', this.dataDir(id), '--listen', url.slice(5)];
    args.push('--insecure', '--admin', '127.0.0.1:0', '--log-level', 'info', '--allow-faults');
    if (this.#founders.includes(id)) args.push('--bootstrap', this.#bootstrap);
    for (const seed of this.urls) if (seed !== url) args.push('--seed', seed);
    // Vectors so long that none is truncated, so that the oracle may demand everything.
    args.push('--replica-record-vector-entries-max', '1024');
    args.push('--replica-record-seen-puts-max', '1024', '--replica-free-bytes-min', '16MiB');
    args.push(...this.#settings);
    const [command, ...rest] = this.#network.within(id, [process.execPath, MAIN, ...args]);
    const child = spawn(command!, rest, { stdio: ['ignore', 'ignore', 'pipe'] });
    child.stderr!.pipe(createWriteStream(join(this.#dir, `${id}.log`), { flags: 'a' }));
    this.#running.set(id, child);
    child.once('exit', (code, signal) => {
      if (this.#running.get(id) !== child) return;
      this.#running.delete(id);
      this.surprises.push(`${id} ended by itself: ${code ?? signal}`);
    });
  }

  signal(id: string, signal: NodeJS.Signals): void {
    this.#running.get(id)?.kill(signal);
  }

  /** Ends it and waits for its exit code. */
  async end(id: string, signal: 'SIGKILL' | 'SIGTERM'): Promise<number | null> {
    const child = this.#running.get(id);
    if (child === undefined) return null;
    this.#running.delete(id);
    const gone = new Promise<number | null>((resolve) =>
      child.once('exit', (code) => resolve(code)),
    );
    child.kill(signal);
    return gone;
  }

  async endAll(): Promise<void> {
    this.#isOver = true;
    for (const id of this.#running.keys()) this.signal(id, 'SIGCONT');
    await Promise.all([...this.#running.keys()].map((id) => this.end(id, 'SIGKILL')));
  }

  /** Resident memory and open handles of a process. */
  footprint(id: string): { readonly residentMiB: number; readonly handles: number } {
    const pid = this.#running.get(id)!.pid!;
    return { residentMiB: residentMb(pid), handles: handles(pid) };
  }
}
