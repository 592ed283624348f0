/** A Valkey or Redis primary with two replicas. All three keep an append-only file. */
import { mkdirSync, realpathSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Redis } from 'ioredis';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { HOST, ServerProcesses, findProgram, howToGet } from './system.ts';
import type { Servers, System } from './system.ts';

const PROGRAMS = ['valkey-server', 'redis-server'];

/** No snapshots and no rewrites of the file: both fork a process, whose CPU would not be counted. */
const SETTINGS = Object.entries({
  bind: HOST,
  save: '',
  appendonly: 'yes',
  'auto-aof-rewrite-percentage': '0',
  'repl-diskless-sync-delay': '0',
}).flatMap(([name, value]) => [`--${name}`, value]);

/** A lost connection fails its commands, instead of being opened again. */
export const connectionTo = (address: string): Redis =>
  new Redis(address, { retryStrategy: () => null }).on('error', () => undefined);

export class ValkeyClient {
  readonly primary: Redis;
  readonly #addresses: readonly string[];
  readonly #servers: readonly Redis[];
  readonly #lanes: Redis[] = [];

  constructor(addresses: readonly string[]) {
    this.#addresses = addresses;
    this.#servers = addresses.map(connectionTo);
    this.primary = this.#servers[0]!;
  }

  /** WAIT and WAITAOF block their connection, so each request in flight needs its own. */
  connectionOf(lane: number): Redis {
    return (this.#lanes[lane] ??= connectionTo(this.#addresses[0]!));
  }

  /** Sends SET and the command that waits for it in one write. Returns the reply to the second. */
  async setAndWait(lane: number, key: string, value: Buffer, wait: string[]): Promise<unknown> {
    const [command, ...args] = wait;
    const pipeline = this.connectionOf(lane).pipeline().set(key, value).call(command!, args);
    const replies = (await pipeline.exec())!;
    for (const [error] of replies) if (error) throw error;
    return replies[1]![1];
  }

  async syncToDisk(when: 'always' | 'everysec'): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.config('SET', 'appendfsync', when)));
  }

  async hasCommand(name: string): Promise<boolean> {
    const [info] = (await this.primary.call('COMMAND', 'INFO', name)) as unknown[];
    return info !== null;
  }
}

const hasTwoReplicas = async (address: string): Promise<true | undefined> => {
  const primary = connectionTo(address);
  try {
    await primary.set('ready', 'yes');
    return (await primary.wait(2, 200)) === 2 || undefined;
  } finally {
    primary.disconnect();
  }
};

const start = async (): Promise<Servers> => {
  const program = findProgram(...PROGRAMS)!;
  const ports = await freePorts(3);
  const servers = new ServerProcesses(program);
  ports.forEach((port, i) => {
    const dir = join(servers.dir, `v${i}`);
    mkdirSync(dir);
    const role = i === 0 ? [] : ['--replicaof', HOST, `${ports[0]}`];
    servers.spawn(['--port', `${port}`, '--dir', dir, ...SETTINGS, ...role]);
  });
  const addresses = ports.map((port) => `redis://${HOST}:${port}`);
  await servers.ready(() => hasTwoReplicas(addresses[0]!));
  const product = basename(realpathSync(program)).startsWith('valkey') ? 'Valkey' : 'Redis';
  return {
    version: `${product} ${servers.release}`,
    addresses,
    pids: servers.pids,
    stop: () => servers.stop(),
  };
};

export const valkey: System<ValkeyClient> = {
  name: 'Valkey',
  missing: () =>
    findProgram(...PROGRAMS)
      ? undefined
      : howToGet('valkey-server or redis-server', 'redis-server', 'valkey-server'),
  start,
  connect: (addresses) => new ValkeyClient(addresses),
  preload: ({ primary }, key, value) => primary.set(key, value),
};
