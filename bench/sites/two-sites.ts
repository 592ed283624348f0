/** Two sites of three real nodes each, and a load generator whose clients are in the first. */
import { connect } from '../../src/client/index.ts';
import type { Client } from '../../src/client/index.ts';
import type { Status } from '../../src/index.ts';
import { LoadGenerator } from '../cluster/load.ts';
import { Nodes } from '../cluster/nodes.ts';
import { sum } from '../support/numbers.ts';

export type Site = 'eu' | 'us';

const SITES: readonly Site[] = ['eu', 'eu', 'eu', 'us', 'us', 'us'];
const CONNECTIONS = 6;
/** The size of a record is the mean over the first rows of so many partitions. */
const SAMPLED_PARTITIONS = 16;

export class TwoSites implements AsyncDisposable {
  readonly nodes: Nodes;
  readonly generator = new LoadGenerator();

  private constructor(nodes: Nodes) {
    this.nodes = nodes;
  }

  /** `apartMs` is the round trip between the sites. */
  static async start(apartMs: number): Promise<TwoSites> {
    const settings = {
      COTERIE_LINKS_SITE_DELAY_MS: String(Math.round(apartMs / 2)),
      COTERIE_ALLOW_FAULTS: 'true',
    };
    const sites = new TwoSites(await Nodes.start({ nodes: SITES.length, sites: SITES, settings }));
    try {
      await sites.generator.open(sites.addressesOf('eu'), CONNECTIONS, 'owner');
    } catch (error) {
      await sites[Symbol.asyncDispose]();
      throw error;
    }
    return sites;
  }

  indicesOf(site: Site): readonly number[] {
    return SITES.flatMap((each, index) => (each === site ? [index] : []));
  }

  addressesOf(site: Site): readonly string[] {
    return this.indicesOf(site).map((index) => this.nodes.addresses[index]!);
  }

  /** What the nodes of `site` have sent to the other since their start. */
  async sentBytes(site: Site): Promise<number> {
    const all = await this.#askEach(
      site,
      async (client) => (await client.status()) as unknown as Status,
    );
    return sum(all.map(({ siteLinks }) => siteLinks[0]!.sentBytes));
  }

  /** The mean size of an encoded record, without its key. */
  async recordBytes(): Promise<number> {
    await using client = connect(this.nodes.addresses[0]!);
    const sizes: number[] = [];
    for (let partition = 0; partition < SAMPLED_PARTITIONS; partition++) {
      const { rows } = await client.admin('backup.read', { partition });
      for (const [, record] of rows as [unknown, Uint8Array][]) sizes.push(record.length);
    }
    return sum(sizes) / sizes.length;
  }

  /** Cuts or heals every link between the two sites. */
  async setLinks(type: 'cut' | 'heal'): Promise<void> {
    const faults = this.indicesOf('us').map((index) => ({ type, peer: `n${index + 1}` }));
    await this.#askEach('eu', (client) =>
      Promise.all(faults.map((fault) => client.admin('fault.apply', { fault }))),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.generator.close(), this.nodes.stop()]);
  }

  #askEach<T>(site: Site, ask: (client: Client) => Promise<T>): Promise<readonly T[]> {
    return Promise.all(
      this.addressesOf(site).map(async (address) => {
        await using client = connect(address, { addresses: 'given' });
        return await ask(client);
      }),
    );
  }
}
