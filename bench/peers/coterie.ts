/** Three nodes of this checkout, with default settings. */
import type { Redis } from 'ioredis';
import { freePorts } from '../../src/cli/run/free-ports.ts';
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import { Nodes } from '../cluster/nodes.ts';
import { settingNow } from '../support/table.ts';
import type { System } from './system.ts';
import { connectionTo } from './valkey.ts';
import type { Watch } from './watchers.ts';

type Quorum = { readonly w?: number; readonly dw?: number };

const COPIES_IN_FLIGHT = 64;
const HOT_KEY = 'hot';

export class CoterieClient {
  readonly db: Client;
  readonly #addresses: readonly string[];
  readonly #redisAddresses: readonly string[];
  readonly #lanes: Redis[] = [];
  readonly #copied = new Set<string>();
  #value: Buffer = Buffer.alloc(0);
  #increments = 0;
  #watcher: Promise<Client> | undefined;
  /** Kept as text, because many small buffers that grow old cause full collections. */
  readonly #contexts = new Map<string, string>();

  /** The addresses of both protocols. */
  constructor(addresses: readonly string[]) {
    this.#addresses = addresses.filter((address) => address.startsWith('ws:'));
    this.#redisAddresses = addresses.filter((address) => address.startsWith('redis:'));
    this.db = connect(this.#addresses);
  }

  /** A connection to a Redis port. Those of the lanes are spread over the nodes. */
  connectionOf(lane: number): Redis {
    const all = this.#redisAddresses;
    return (this.#lanes[lane] ??= connectionTo(all[lane % all.length]!));
  }

  /** Once for each `prefix`, writes all keys again behind it, for cases that write in another way. */
  async copyKeys(
    prefix: string,
    write: (key: string, value: Buffer) => Promise<unknown>,
  ): Promise<void> {
    if (this.#copied.has(prefix)) return;
    this.#copied.add(prefix);
    const keys = this.#contexts.keys();
    const copy = async (): Promise<void> => {
      for (const key of keys) await write(prefix + key, this.#value);
    };
    await Promise.all(Array.from({ length: COPIES_IN_FLIGHT }, copy));
  }

  async incrementHotKey(lane: number): Promise<void> {
    await this.connectionOf(lane).incr(HOT_KEY);
    this.#increments += 1;
  }

  /** Throws unless the hot key holds the number of increments that were acknowledged. */
  async checkHotKey(): Promise<void> {
    const total = await this.db.counterOf(HOT_KEY, { r: 3 }).read();
    if (total === this.#increments) return;
    throw new Error(`${this.#increments} increments were acknowledged, and the total is ${total}`);
  }

  /** Watches through another node than the one that takes the puts. */
  readonly watch: Watch = async (key, heard) => {
    const states = (await (this.#watcher ??= this.#otherClient())).watch(key);
    await states.next();
    void (async () => {
      for await (const { values } of states) for (const value of values) heard(value);
    })();
  };

  async #otherClient(): Promise<Client> {
    const [{ nodes }, { node }] = [await this.db.ring(), await this.db.status()];
    const own = nodes.find(({ id }) => id === node)?.address;
    const others = this.#addresses.filter((address) => address !== own);
    return connect(others, { addresses: 'given' });
  }

  /** Puts with the context of the key's last put, so that the value is replaced. */
  async overwrite(key: string, value: Buffer, { w, dw }: Quorum = {}): Promise<void> {
    this.#value = value;
    const known = this.#contexts.get(key);
    const context = known === undefined ? undefined : Buffer.from(known, 'latin1');
    const done = await this.db.put(key, value, { w, dw, context });
    this.#contexts.set(key, Buffer.from(done.context).toString('latin1'));
  }
}

export const coterie: System<CoterieClient> = {
  name: 'coterie',
  missing: () => undefined,
  start: async () => {
    const redisPorts = await freePorts(3);
    const nodes = await Nodes.start({ nodes: 3, redisPorts });
    const { pids } = nodes;
    const addresses = [...nodes.addresses, ...nodes.redisUrls];
    return { version: `coterie ${settingNow().commit}`, addresses, pids, stop: () => nodes.stop() };
  },
  connect: (addresses) => new CoterieClient(addresses),
  preload: (client, key, value) => client.overwrite(key, value),
};
