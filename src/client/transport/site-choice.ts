/**
 * Decides which site a client talks to. Sites rank in the order of the addresses that the client was
 * given, and it uses the first in which a node serves.
 *
 * To find that site, the client dials nodes of all sites at once, on connections that carry no
 * requests. It searches when its own site seems lost or refuses clients, when a node of another
 * site answers, and periodically while it is not in the first site. In a cluster without sites it
 * never searches.
 */
import { DEFAULT_SITE } from '../../core/ring/sites.ts';
import type { Timer } from '../../ports/clock.ts';
import type { WelcomeReply } from '../../wire/client-messages.ts';
import { NodeConnection, isAddress } from './node-connection.ts';
import type { ConnectionParts } from './node-connection.ts';

export type SiteChoiceParts = Omit<ConnectionParts, 'address' | 'ready' | 'leaving' | 'closed'> & {
  /** `given`: only the seeds are ever dialled. */
  readonly addresses?: 'learnt' | 'given' | undefined;
  readonly isConnected: () => boolean;
  /** Another site was chosen. A node of it has just answered at `address`, if there is one. */
  readonly chosen: (address: string | undefined) => void;
};

/** How long a site may stay silent before one that ranks lower is taken. */
const PATIENCE_MS = 1500;
/** How often a client that has failed over checks whether it can return to its first site. */
const RETURN_EVERY_MS = 30_000;
/** A search dials at most this many of the addresses that it has learnt for one site. */
const DIALS_MAX = 16;

type Search = {
  /** By address; undefined once the dial has ended. */
  readonly dials: Map<string, NodeConnection | undefined>;
  /** The sites that serve, each with an address that answered. */
  readonly serving: Map<string, string | undefined>;
  isLate: boolean;
};

export class SiteChoice {
  readonly #seeds: readonly string[];
  readonly #parts: SiteChoiceParts;
  readonly #siteOfSeed = new Map<string, string>();
  /** The addresses that each site's nodes have most recently advertised. */
  readonly #told = new Map<string | undefined, readonly string[]>();
  #site: string | undefined;
  /** Whether any node has named a site. */
  #hasSites = false;
  #search: Search | undefined;
  /** The timeout of the current search, or else the pause until the next search. */
  #timer: Timer | undefined;

  constructor(seeds: readonly string[], parts: SiteChoiceParts) {
    this.#seeds = seeds;
    this.#parts = parts;
  }

  /** The seeds that may be in the chosen site, and the addresses that its nodes advertised. */
  get addresses(): readonly string[] {
    const site = this.#site;
    const seeds = this.#seeds.filter((seed) => (this.#siteOfSeed.get(seed) ?? site) === site);
    const all = [...new Set([...seeds, ...(this.#told.get(site) ?? [])])];
    return all.length === 0 ? this.#seeds : all;
  }

  /** Whether requests may go to the node that sent `welcome`. */
  admits(address: string, welcome: WelcomeReply): boolean {
    // A node without a cluster does not know its site yet, and serves no requests.
    if (welcome.cluster === '') return true;
    const site = this.#heard(address, welcome);
    if (!this.#hasSites || this.#isOnly(site)) this.#site ??= site;
    if (site !== this.#site || welcome.refusing) this.#begin();
    this.#step(welcome, address);
    return site === this.#site;
  }

  /** Records the addresses that the sender of `welcome` advertises. */
  learn({ site = DEFAULT_SITE }: WelcomeReply, addresses: readonly string[]): void {
    for (const seed of this.#seeds) if (addresses.includes(seed)) this.#siteOfSeed.set(seed, site);
    // The holder of a signed token is told no addresses, and keeps those that it knows.
    if (this.#parts.addresses === 'given' || addresses.length === 0) return;
    this.#told.set(site, addresses.filter(isAddress));
  }

  /** Looks for the best site that serves, unless there is no choice. */
  search(): void {
    this.#begin();
    this.#step();
  }

  /** Ends a search without a result, and plans no other. */
  stop(): void {
    const dials = this.#search?.dials.values() ?? [];
    this.#search = undefined;
    if (this.#timer !== undefined) this.#parts.clock.clearTimeout(this.#timer);
    for (const dial of dials) dial?.close();
  }

  #isOnly(site: string | undefined): boolean {
    return this.#seeds.every((seed) => this.#siteOfSeed.get(seed) === site);
  }

  #heard(address: string, welcome: WelcomeReply): string {
    const { site = DEFAULT_SITE } = welcome;
    this.#hasSites ||= welcome.site !== undefined;
    if (this.#seeds.includes(address)) this.#siteOfSeed.set(address, site);
    this.learn(welcome, welcome.addresses);
    return site;
  }

  #begin(): void {
    if (this.#search !== undefined || !this.#hasSites || this.#isOnly(this.#site)) return;
    this.stop();
    const search: Search = { dials: new Map(), serving: new Map(), isLate: false };
    if (this.#parts.isConnected()) search.serving.set(this.#site ?? DEFAULT_SITE, undefined);
    this.#search = search;
    this.#timer = this.#parts.clock.setTimeout(() => {
      search.isLate = true;
      this.#step();
    }, PATIENCE_MS);
  }

  /**
   * Dials the sites that rank above every site known to serve. Ends the search once none of them
   * can still answer.
   */
  #step(welcome?: WelcomeReply, from?: string): void {
    const search = this.#search;
    if (search === undefined) return;
    const { dials, serving } = search;
    if (welcome && !welcome.refusing) serving.set(welcome.site ?? DEFAULT_SITE, from);
    let isWaiting = false;
    for (const seed of this.#seeds) {
      const site = this.#siteOfSeed.get(seed);
      if (site !== undefined && serving.has(site)) {
        if (!isWaiting || search.isLate) this.#end(site, serving.get(site));
        return;
      }
      const told = this.#told.get(site) ?? [];
      const stride = Math.ceil(told.length / DIALS_MAX);
      for (const address of [seed, ...told.filter((_, index) => index % stride === 0)]) {
        if (!dials.has(address)) dials.set(address, this.#dial(address, search));
        isWaiting ||= dials.get(address) !== undefined;
      }
    }
    if (!isWaiting) this.#end(this.#site ?? this.#firstKnown, undefined);
  }

  get #firstKnown(): string | undefined {
    return this.#seeds.map((seed) => this.#siteOfSeed.get(seed)).find(Boolean);
  }

  #dial(address: string, search: Search): NodeConnection {
    let welcome: WelcomeReply | undefined;
    const connection: NodeConnection = new NodeConnection({
      ...this.#parts,
      events: undefined,
      address,
      ready: (reply) => {
        this.#heard(address, reply);
        welcome = reply;
        connection.close();
      },
      leaving: () => undefined,
      closed: () => {
        search.dials.set(address, undefined);
        if (search === this.#search) this.#step(welcome, address);
      },
    });
    return connection;
  }

  #end(site: string | undefined, address: string | undefined): void {
    const { clock, events, chosen } = this.#parts;
    this.stop();
    const first = this.#siteOfSeed.get(this.#seeds[0]!);
    if (site !== first) this.#timer = clock.setTimeout(() => this.search(), RETURN_EVERY_MS);
    if (site === undefined || site === this.#site) return;
    const from = this.#site ?? first ?? site;
    this.#site = site;
    chosen(address);
    if (from !== site) events?.emit({ type: 'site-changed', site, from });
  }
}
