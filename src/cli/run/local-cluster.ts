/**
 * Runs the processes of `coterie cluster`: starts and watches them and, if faults are allowed,
 * kills, pauses, wipes and restarts them, and cuts sites off, at a node's request. It ends the
 * process of a node that has left the cluster.
 */
import { fork } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { COMMAND_PATH } from '../../adapters/command-path.ts';
import { holderOfDataDirectory, lockDataDirectory } from '../../adapters/data-lock.ts';
import { connect } from '../../client/index.ts';
import type { ProcessFault, ProcessState, SiteFault } from '../../inspector/data/records.ts';
import { removalOf } from '../admin/gone.ts';
import { freePorts, isFree } from './free-ports.ts';
import { NODE_FLAGS } from './node-flags.ts';

export type LocalClusterOptions = {
  /** Number of founders: n1, n2, … */
  readonly founders: number;
  /** The site of each founder; empty for a cluster that names none. */
  readonly sites: readonly string[];
  /** One way, between nodes of different sites. */
  readonly siteDelayMs: number;
  /** The strong prefixes of a new cluster, and their home site. */
  readonly strong: readonly string[];
  readonly strongSite: string | undefined;
  readonly data: string;
  /** Client port of the first node; 0 picks free ones. Admin ports are 100 higher, Redis ports 200. */
  readonly port: number;
  /** Of each node, as `coterie start` takes it. */
  readonly memory?: string | undefined;
  readonly defaults?: readonly string[] | undefined;
  readonly evictBytes?: string | undefined;
  readonly redisSentinel?: boolean | undefined;
  readonly logLevel: string;
  readonly faults: 'allowed' | 'refused';
  readonly values: 'shown' | 'hidden';
  readonly log: (node: string, line: string) => void;
  /** A running node has ended unasked. `args` are those with which `coterie` starts it again. */
  readonly exited: (node: string, args: readonly string[]) => void;
};

export type Seat = {
  readonly id: string;
  readonly url: string;
  readonly admin: number;
  /** `redis://host:port`. */
  readonly redis: string;
  process: ChildProcess | undefined;
  state: ProcessState['state'];
  /** The address of its inspector, once it listens. */
  inspector: string | undefined;
  /** Set when it is killed on purpose: what to do once the process is gone. */
  next: 'nothing' | 'start' | undefined;
  /** Its last line of text for people: if it ended, why. */
  said: string;
};

const HOST = '127.0.0.1';
const NODES_MAX = 64;
/** How often the directories of dead nodes are checked for a node that was started by hand. */
const LOOK_MS = 250;
/** How often the nodes are asked whether they have left. */
const ASK_MS = 1000;
/** A node that has left runs this much longer, so that `coterie transfers --watch` at it can end. */
const LINGER_MS = 3000;
/** This file in a node's directory says that the node has left. */
const LEFT_FILE = 'LEFT';

export class LocalCluster {
  readonly #options: LocalClusterOptions;
  readonly #seats: Seat[] = [];
  readonly #gone: (() => void)[] = [];
  readonly #cutSites = new Set<string>();
  #leaving = false;
  /** Faults are applied one by one: nodes expect the answers in order. */
  #applying = Promise.resolve();

  private constructor(options: LocalClusterOptions) {
    this.#options = options;
  }

  /** Starts the founders, and the nodes that joined them in an earlier run, unless they have left. */
  static async start(options: LocalClusterOptions): Promise<LocalCluster> {
    const cluster = new LocalCluster(options);
    for (let i = 1; i <= options.founders; i++) await cluster.#addSeat(`n${i}`);
    for (const id of joinedBefore(options)) await cluster.#addSeat(id);
    for (const seat of cluster.#present()) cluster.#spawn(seat);
    setInterval(() => cluster.#askWhoLeft(), ASK_MS).unref();
    if (options.faults === 'allowed') setInterval(() => cluster.#findExternal(), LOOK_MS).unref();
    return cluster;
  }

  get seats(): readonly Seat[] {
    return this.#seats;
  }

  get isLeaving(): boolean {
    return this.#leaving;
  }

  /** Whether all these processes listen themselves: others may hold their addresses. */
  get isListening(): boolean {
    return this.#present().every(({ state }) => state === 'running');
  }

  /** Drains every node; called again, kills those left. */
  leave(): void {
    const signal = this.#leaving ? 'SIGKILL' : 'SIGTERM';
    this.#leaving = true;
    for (const { process: child, state } of this.#seats) {
      // A paused process heeds SIGTERM only once it goes on.
      if (state === 'paused') child?.kill('SIGCONT');
      // On Windows every signal kills, but a running node also drains when its channel closes.
      if (signal === 'SIGTERM' && state === 'running' && child?.connected) child.disconnect();
      else child?.kill(signal);
    }
    this.#tellIfGone();
  }

  /** Resolves when no process is left and none is down on purpose. */
  ended(): Promise<void> {
    return new Promise((resolve) => {
      this.#gone.push(resolve);
      this.#tellIfGone();
    });
  }

  /** Rejects as soon as a node ends unasked, with the last thing it said. */
  failure(): Promise<never> {
    return new Promise((_, reject) => {
      for (const seat of this.#present()) {
        // Not 'exit': its last words may still be unread then.
        seat.process!.once('close', (code, signal) => {
          if (this.#leaving || seat.state === 'left') return;
          const end = code === null ? `was ended by ${signal}` : `ended with exit code ${code}`;
          const said = seat.said === '' ? '' : `: ${seat.said}`;
          reject(new Error(`node ${seat.id} ${end}${said}`));
        });
      }
    });
  }

  #present(): readonly Seat[] {
    return this.#seats.filter(({ state }) => state !== 'left');
  }

  async #addSeat(id: string): Promise<Seat> {
    const index = this.#seats.length;
    const { port } = this.#options;
    const own = port === 0 ? (await freePorts(1))[0]! : port + index;
    // Fixed, so that a restarted node is found where it was.
    const admin = port === 0 || own + 100 > 65535 ? (await freePorts(1))[0]! : own + 100;
    const hasRedisPort = port !== 0 && own + 200 <= 65535 && (await isFree(own + 200));
    const redis = `redis://${HOST}:${hasRedisPort ? own + 200 : (await freePorts(1))[0]!}`;
    const rest = { process: undefined, inspector: undefined, next: undefined, said: '' };
    const state = existsSync(join(this.#options.data, id, LEFT_FILE)) ? 'left' : 'dead';
    const seat: Seat = { id, url: `ws://${HOST}:${own}`, admin, redis, state, ...rest };
    this.#seats.push(seat);
    return seat;
  }

  #spawn(seat: Seat): void {
    const { data, logLevel, founders, sites, siteDelayMs, faults, values, log } = this.#options;
    const { id, url, admin, redis } = seat;
    const args = ['start', '--id', id, '--data', join(data, id), '--listen', url.slice(5)];
    args.push('--log-level', logLevel, '--admin', `${HOST}:${admin}`);
    args.push('--redis', new URL(redis).host);
    // An address from the environment would be the same for all nodes.
    if (this.#options.redisSentinel === true)
      args.push('--redis-sentinel', '--redis-advertise', new URL(redis).host);
    const ids = this.#seats.slice(0, founders).map((each) => each.id);
    const listed = ids.map((each, i) => (sites.length === 0 ? each : `${sites[i]}/${each}`));
    if (ids.includes(id)) args.push('--bootstrap', listed.join(','));
    const { strong, strongSite, memory } = this.#options;
    if (memory !== undefined) args.push('--memory', memory);
    for (const prefixes of strong) args.push('--strong', prefixes);
    if (strongSite !== undefined) args.push('--strong-site', strongSite);
    const { defaults = [], evictBytes } = this.#options;
    for (const each of defaults) args.push('--defaults', each);
    if (evictBytes !== undefined) args.push('--replica-evict-bytes', evictBytes);
    if (siteDelayMs > 0) args.push('--links-site-delay-ms', String(siteDelayMs));
    for (const each of this.#present()) if (each !== seat) args.push('--seed', each.url);
    if (faults === 'allowed') args.push('--allow-faults');
    if (values === 'shown') args.push('--show-values');
    const child = fork(COMMAND_PATH, args, {
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      execArgv: [...process.execArgv, ...NODE_FLAGS],
      // The holder of a directory would be another cluster, which is not about to stop.
      env: { ...process.env, COTERIE_LOCK_WAIT_MS: '0' },
      // In a process group of its own: Ctrl-C reaches only us, and we drain the nodes.
      detached: true,
    });
    seat.process = child;
    seat.next = undefined;
    this.#say(seat, 'starting');
    child.on('message', (message: Message) => {
      const { fault } = message;
      if (fault !== undefined) {
        this.#applying = this.#applying.then(() => this.#applyFor(child, fault));
      } else if (message.mayHaveLeft) void this.#endIfLeft(seat);
      else {
        seat.inspector = message.inspector;
        this.#say(seat, 'running');
      }
    });
    child.once('exit', () => {
      const isUnasked = seat.state === 'running' && seat.next === undefined && !this.#leaving;
      seat.process = undefined;
      if (seat.state !== 'left') this.#say(seat, 'dead');
      if (isUnasked) this.#options.exited(id, args);
      if (seat.next === 'start' && !this.#leaving) this.#spawn(seat);
      else this.#tellIfGone();
    });
    createInterface({ input: child.stderr! }).on('line', (line) => {
      if (!line.startsWith('{')) seat.said = line.replace(/^coterie: /, '');
      log(id, line);
    });
  }

  async #applyFor(asker: ChildProcess, fault: ProcessFault | SiteFault): Promise<void> {
    const refused = await this.#apply(fault).then(
      () => ({}),
      (error: Error) => ({ refusal: error.message }),
    );
    this.#send(asker, { processes: this.#states(), applied: true, ...refused });
  }

  #askWhoLeft(): void {
    for (const { process: child, state } of this.#seats) {
      if (state === 'running') this.#send(child, { asksIfLeft: true });
    }
  }

  /** Unless a member knows that the node has left, the cluster would wait for its return. */
  async #endIfLeft(seat: Seat): Promise<void> {
    const others = this.#seats.filter((each) => each !== seat && each.state === 'running');
    const known = await Promise.all(others.map(({ url }) => knowsAsLeft(url, seat.id)));
    if (!known.includes(true) || seat.state !== 'running' || seat.next !== undefined) return;
    this.#say(seat, 'left');
    try {
      writeFileSync(join(this.#options.data, seat.id, LEFT_FILE), '');
    } catch {
      // The next run then starts the node, and ends it again.
    }
    // It drains when its channel closes.
    setTimeout(() => seat.process?.connected && seat.process.disconnect(), LINGER_MS).unref();
  }

  /** Notices nodes that were started by hand in place of dead ones, and that they have ended. */
  #findExternal(): void {
    for (const seat of this.#present()) {
      if (seat.process !== undefined) continue;
      const state = this.#holderOf(seat) === undefined ? 'dead' : 'external';
      if (state !== seat.state) this.#say(seat, state);
    }
  }

  #holderOf({ id }: Seat): number | undefined {
    return holderOfDataDirectory(join(this.#options.data, id));
  }

  /** Applies a fault that a node's inspector asks for; ignores pointless ones. Rejects with why not. */
  async #apply(fault: ProcessFault | SiteFault): Promise<void> {
    if (this.#leaving || this.#options.faults === 'refused') return;
    if ('site' in fault) return this.#applyToSite(fault);
    const { type, node } = fault;
    const seat = this.#seats.find(({ id }) => id === node);
    if (seat?.state === 'left') throw new Error(`${node} has left the cluster, and cannot return`);
    const holder = seat && seat.process === undefined ? this.#holderOf(seat) : undefined;
    if (holder !== undefined) {
      throw new Error(
        `${node} was not started by coterie cluster: its directory is in use by process ${holder}. ` +
          'Stop that process first',
      );
    }
    if (type === 'add') return this.#add(node, seat);
    if (seat === undefined) return;
    switch (type) {
      case 'kill':
        return this.#end(seat, 'nothing');
      case 'restart':
        return this.#end(seat, 'start');
      case 'wipe':
        await this.#end(seat, 'nothing');
        wipe(join(this.#options.data, seat.id));
        return this.#end(seat, 'start');
      case 'pause':
        if (seat.state === 'running' && seat.process?.kill('SIGSTOP')) this.#say(seat, 'paused');
        return;
      case 'resume':
        if (seat.state === 'paused' && seat.process?.kill('SIGCONT')) this.#say(seat, 'running');
        return;
    }
  }

  #applyToSite({ type, site }: SiteFault): void {
    if (type === 'cut-site') this.#cutSites.add(site);
    else this.#cutSites.delete(site);
    this.#tellAll();
  }

  async #add(id: string, known: Seat | undefined): Promise<void> {
    if (known?.process !== undefined || !/^n\d{1,3}$/.test(id)) return;
    if (known === undefined && this.#seats.length >= NODES_MAX) return;
    this.#spawn(known ?? (await this.#addSeat(id)));
  }

  async #end(seat: Seat, next: 'nothing' | 'start'): Promise<void> {
    if (seat.process === undefined) {
      if (next === 'start' && !this.#leaving) this.#spawn(seat);
      return;
    }
    const gone = once(seat.process, 'exit');
    seat.next = next;
    seat.process.kill('SIGKILL');
    await gone;
  }

  #say(seat: Seat, state: ProcessState['state']): void {
    seat.state = state;
    this.#tellAll();
  }

  #tellAll(): void {
    const message = { processes: this.#states(), cutSites: [...this.#cutSites] };
    for (const { process: child } of this.#seats) this.#send(child, message);
  }

  #states(): readonly ProcessState[] {
    return this.#seats.map(({ id, state }) => ({ id, state }));
  }

  #send(child: ChildProcess | undefined, message: ClusterMessage): void {
    if (child?.connected === true) child.send(message, () => undefined);
  }

  #tellIfGone(): void {
    const alive = this.#seats.some(({ process: child }) => child !== undefined);
    const killed = this.#seats.some(({ next }) => next !== undefined);
    if (alive || (killed && !this.#leaving)) return;
    for (const tell of this.#gone) tell();
  }
}

/**
 * What a node is told of the processes. `applied`: the fault it asked for is in force, unless there
 * is a `refusal`. A node answers `asksIfLeft` only if it may have left.
 */
export type ClusterMessage = {
  readonly processes?: readonly ProcessState[];
  readonly cutSites?: readonly string[];
  readonly applied?: true;
  readonly refusal?: string;
  readonly asksIfLeft?: true;
};

type Message = {
  readonly inspector?: string;
  readonly fault?: ProcessFault | SiteFault;
  readonly mayHaveLeft?: true;
};

/** False also if the node at `url` does not answer in time, or is no member. */
const knowsAsLeft = async (url: string, node: string): Promise<boolean> => {
  const client = connect(url, { timeoutMs: ASK_MS });
  const removal = await removalOf(client, node).catch(() => undefined);
  await client.close();
  return removal === 'left';
};

/** Empties a data directory under its lock. Throws DataDirectoryError if it is in use. */
const wipe = (dataDir: string): void => {
  const unlock = lockDataDirectory(dataDir);
  try {
    for (const name of readdirSync(dataDir)) {
      if (name !== 'LOCK') rmSync(join(dataDir, name), { recursive: true, force: true });
    }
  } finally {
    unlock();
  }
};

/** Nodes that joined in an earlier run: they have folders, but are no founders. */
const joinedBefore = ({ data, founders }: LocalClusterOptions): readonly string[] => {
  if (!existsSync(data)) return [];
  const numbers = readdirSync(data).flatMap((name) => /^n(\d{1,3})$/.exec(name)?.[1] ?? []);
  return numbers
    .map(Number)
    .filter((number) => number > founders)
    .sort((a, b) => a - b)
    .map((number) => `n${number}`);
};
