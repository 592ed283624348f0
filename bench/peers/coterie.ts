/** Three nodes of this checkout, with default settings. */
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import { Nodes } from '../cluster/nodes.ts';
import { settingNow } from '../support/table.ts';
import type { System } from './system.ts';

type Quorum = { readonly w?: number; readonly dw?: number };

export class CoterieClient {
  readonly db: Client;
  /** Kept as text, because many small buffers that grow old cause full collections. */
  readonly #contexts = new Map<string, string>();

  constructor(addresses: readonly string[]) {
    this.db = connect(addresses);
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
