/** One long cut between two sites, and the checks that only two sites need. */
import { connect } from '../../src/client/index.ts';
import { untilCopiesAgree } from '../support/copies.ts';
import type { Network } from './network.ts';

/** `hosts` include those that may join; `urls` are those of the founders. */
export type Side = { readonly hosts: readonly string[]; readonly urls: readonly string[] };

/** Keys that each side writes once during the cut. No later write can take them across. */
const KEYS_WRITTEN_ONCE = 200;
const TIMEOUT_MS = 60_000;

export class SiteCut {
  readonly #network: Network;
  readonly #sides: readonly [Side, Side];
  readonly #keys: string[] = [];
  #beganMs: number | undefined;
  #seconds: number | undefined;

  constructor(network: Network, sides: readonly [Side, Side]) {
    this.#network = network;
    this.#sides = sides;
  }

  get hasBegun(): boolean {
    return this.#beganMs !== undefined;
  }

  /** How long it lasted; undefined until it has ended. */
  get seconds(): number | undefined {
    return this.#seconds;
  }

  begin(): void {
    this.#network.separate(this.#sides[0].hosts, this.#sides[1].hosts);
    this.#beganMs = performance.now();
  }

  /** Writes in both sites, then heals. Throws if a site takes no writes, or reaches the other. */
  async end(): Promise<void> {
    await Promise.all(this.#sides.map((side, index) => this.#writeIn(side, `cut${index}`)));
    this.#network.reunite(this.#sides[0].hosts, this.#sides[1].hosts);
    this.#seconds = Math.round((performance.now() - this.#beganMs!) / 1000);
  }

  /** Waits until all owners hold the same of `keys` and of those written here; throws if one is lost. */
  async converge(keys: readonly string[], timeoutMs: number): Promise<void> {
    const everyone = this.#sides.flatMap(({ urls }) => urls);
    await untilCopiesAgree(everyone, [...this.#keys, ...keys], timeoutMs);
    await using client = connect(everyone[0]!, { timeoutMs: TIMEOUT_MS });
    for (const key of this.#keys) {
      const { values } = await client.get(key);
      const shown = values.map((value) => Buffer.from(value).toString()).join();
      if (shown !== key) throw new Error(`${key}, written during the cut, holds "${shown}"`);
    }
  }

  async #writeIn({ urls }: Side, prefix: string): Promise<void> {
    await using client = connect(urls, { timeoutMs: TIMEOUT_MS });
    const keys = Array.from({ length: KEYS_WRITTEN_ONCE }, (_, i) => `${prefix}.${i}`);
    await Promise.all(keys.map((key) => client.put(key, key)));
    this.#keys.push(...keys);
    const { node, site, nodes } = await client.status();
    for (const { id, health, hints } of nodes.filter((each) => each.site !== site)) {
      if (health === 'healthy') throw new Error(`${node} reaches ${id} across the cut`);
      if (hints > 0) throw new Error(`${node} keeps hints for ${id}, which is in another site`);
    }
  }
}
