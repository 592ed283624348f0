/** What the benchmark needs of each system that it compares, and how it runs others' servers. */
import { execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryFolder } from '../support/folder.ts';
import { whenInterrupted } from '../support/processes.ts';

export const HOST = '127.0.0.1';
const READY_MS_MAX = 30_000;
const OUTPUT_CHARS_KEPT = 1000;

/** Three running servers. */
export type Servers = {
  /** The product and its release, such as `etcd 3.4.16`. */
  readonly version: string;
  /** The leader or primary comes first, where there is one. */
  readonly addresses: readonly string[];
  readonly pids: readonly number[];
  readonly stop: () => Promise<void>;
};

export type System<Client> = {
  readonly name: string;
  /** Says how to get the server, if it is not on PATH. */
  readonly missing: () => string | undefined;
  readonly start: () => Promise<Servers>;
  /** Called once, in the process that generates this system's load. */
  readonly connect: (addresses: readonly string[]) => Client;
  /** Writes a key before anything is measured. */
  readonly preload: (client: Client, key: string, value: Buffer) => Promise<unknown>;
};

/** The path of the first of `names` that is a program on PATH. */
export const findProgram = (...names: readonly string[]): string | undefined => {
  const folders = (process.env['PATH'] ?? '').split(delimiter).filter((each) => each !== '');
  return names.flatMap((name) => folders.map((folder) => resolve(folder, name))).find(isProgram);
};

const isProgram = (path: string): boolean => {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
};

export const howToGet = (program: string, debian: string, condaForge: string): string =>
  `${program} is not on PATH. On Debian, run \`apt-get install ${debian}\`. Or run ` +
  `\`micromamba create -p ~/peers -c conda-forge ${condaForge}\`, and add ~/peers/bin to PATH.`;

/** Processes of one server program with a temporary folder. Both go on `stop`, or on Ctrl-C. */
export class ServerProcesses {
  readonly #program: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #folder = temporaryFolder('peers');
  readonly #children: ChildProcess[] = [];
  readonly #uninterrupted = whenInterrupted(() => this.stop());
  #failure: string | undefined;

  /** The servers get no environment but `env`, so no setting of the user's points them elsewhere. */
  constructor(program: string, env: NodeJS.ProcessEnv = {}) {
    this.#program = program;
    this.#env = env;
  }

  get dir(): string {
    return this.#folder.path;
  }

  get pids(): readonly number[] {
    return this.#children.map(({ pid }) => pid!);
  }

  /** The first release number in what `--version` prints. */
  get release(): string {
    const text = execFileSync(this.#program, ['--version'], { encoding: 'utf8', env: this.#env });
    return /\d+\.\d+\.\d+/.exec(text)?.[0] ?? 'of an unknown release';
  }

  spawn(args: readonly string[], index: number = this.#children.length): void {
    const child = spawn(this.#program, args, {
      cwd: this.dir,
      env: this.#env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (bytes: Buffer) => (output = (output + bytes).slice(-OUTPUT_CHARS_KEPT)));
    }
    child.on('error', (error) => (this.#failure ??= error.message));
    child.on('close', (code, signal) => {
      if (child.killed) return;
      this.#failure ??= `it ended with ${signal ?? code}\n${output.trimEnd()}`;
    });
    this.#children[index] = child;
  }

  /** Starts a server that has ended again, on its data. */
  launch(index: number): void {
    this.spawn(this.#children[index]!.spawnargs.slice(1), index);
  }

  signal(index: number, signal: 'SIGSTOP' | 'SIGCONT'): void {
    process.kill(this.pids[index]!, signal);
  }

  async end(index: number, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const child = this.#children[index]!;
    if (child.kill(signal)) await once(child, 'exit');
  }

  /** Repeats `probe` until it returns something. Stops the servers and throws if it never does. */
  async ready<T>(probe: () => Promise<T | undefined>): Promise<T> {
    const deadlineMs = performance.now() + READY_MS_MAX;
    while (this.#failure === undefined && performance.now() < deadlineMs) {
      const found = await probe().catch(() => undefined);
      if (found !== undefined) return found;
      await sleep(100);
    }
    const reason = this.#failure ?? `it did not serve within ${READY_MS_MAX / 1000} s`;
    await this.stop();
    throw new Error(`${this.#program} did not start: ${reason}`);
  }

  /** Kills them: their data is of no use, and an orderly end takes seconds. */
  async stop(): Promise<void> {
    this.#uninterrupted();
    const running = this.#children.filter(
      ({ exitCode, signalCode }) => exitCode === null && signalCode === null,
    );
    for (const child of running) child.kill('SIGKILL');
    await Promise.all(running.map((child) => once(child, 'exit')));
    this.#folder.remove();
  }
}
