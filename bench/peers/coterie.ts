/** Three nodes of this checkout, with default settings. */
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import { Nodes } from '../cluster/nodes.ts';
import { settingNow } from '../support/table.ts';
import type { System } from './system.ts';
import type { Watch } from './watchers.ts';

type Quorum = { readonly w?: number; readonly dw?: number };

export class CoterieClient {
  readonly db: Client;
  readonly #addresses: readonly string[];
  #watcher: Promise<Client> | undefined;
  /** Kept as text, because many small buffers that grow old cause full collections. */
  readonly #contexts = new Map<string, string>();

  constructor(addresses: readonly string[]) {
    this.db = connect(addresses);
    this.#addresses = addresses;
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
    const nodes = await Nodes.start({ nodes: 3 });
    const { addresses, pids } = nodes;
    return { version: `coterie ${settingNow().commit}`, addresses, pids, stop: () => nodes.stop() };
  },
  connect: (addresses) => new CoterieClient(addresses),
  preload: (client, key, value) => client.overwrite(key, value),
};
