/** One node on a filled directory, which can be restarted with its file out of the page cache. */
import { execFileSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import { keyOfText } from '../../src/core/base/ids.ts';
import { keyOf } from '../cluster/jobs.ts';
import { Nodes } from '../cluster/nodes.ts';
import { fill } from '../scale/fill.ts';
import { temporaryFolder } from '../support/folder.ts';
import type { Folder } from '../support/folder.ts';
import { diskReads } from '../support/processes.ts';

export const VALUE_BYTES = 1024;
const DAY_MS = 86_400_000;
/** These flags all but pause the scrub, and make sweeps more frequent than by default. */
const FLAGS = ['--n', '1', '--scrub-pace-ms', '60000', '--reap-interval-ms', '2000'];

export class ColdNode {
  readonly program: string;
  readonly folder: Folder = temporaryFolder('size');
  #nodes: Nodes | undefined;
  #client: Client | undefined;

  private constructor(program: string) {
    this.program = program;
  }

  /** Returns a filled node that is past its first start. A third of the keys live for a day. */
  static async filled(program: string, keys: number): Promise<ColdNode> {
    const node = new ColdNode(program);
    try {
      await node.#start();
      await node.#stop();
      await fill([join(node.folder.path, 'n1')], keys, VALUE_BYTES, undefined, {
        keyAt: (index) => keyOfText(keyOf(index)),
        lifetimeMsOf: (index) => (index % 3 === 0 ? DAY_MS : undefined),
      });
      await node.#start();
      await node.#untilIdle();
      return node;
    } catch (error) {
      await node.remove();
      throw error;
    }
  }

  get client(): Client {
    return (this.#client ??= connect(this.url));
  }

  get url(): string {
    return this.#nodes!.addresses[0]!;
  }

  get pid(): number {
    return this.#nodes!.pids[0]!;
  }

  get file(): string {
    return join(this.folder.path, 'n1', 'coterie.mdb');
  }

  get fileBytes(): number {
    return statSync(this.file).size;
  }

  /** Returns how many bytes the process has read from the device since it started. */
  get readBytes(): number {
    return Number(/^read_bytes: (\d+)/m.exec(readFileSync(`/proc/${this.pid}/io`, 'utf8'))![1]);
  }

  /** Returns how often the thread of the event loop has waited for a page. */
  get faults(): number {
    return diskReads([`${this.pid}/task/${this.pid}`]);
  }

  /** Stops the node, and drops its file from the page cache. */
  async evict(): Promise<void> {
    await this.#stop();
    execFileSync('dd', [`if=${this.file}`, 'iflag=nocache', 'count=0', 'status=none']);
  }

  async restart(): Promise<void> {
    await this.evict();
    await this.#start();
  }

  async #start(): Promise<void> {
    const { program, folder } = this;
    this.#nodes = await Nodes.start({ nodes: 1, program, dir: folder.path, flags: FLAGS });
  }

  async remove(): Promise<void> {
    await this.#stop();
    this.folder.remove();
  }

  async #stop(): Promise<void> {
    await this.#client?.close();
    this.#client = undefined;
    await this.#nodes?.stop();
  }

  async #untilIdle(): Promise<void> {
    for (let before = -Infinity; this.#nodes!.cpu.seconds - before > 0.4; await sleep(4000)) {
      before = this.#nodes!.cpu.seconds;
    }
  }
}
