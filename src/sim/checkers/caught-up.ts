/**
 * Checks the word "safe" of `coterie status --wait` (RULES C11). A node that starts, or is found up
 * again, owes what its co-owners in all sites have on disk then, and they owe what it has. Whenever
 * the statuses add up to safe, all of that must be on the disks that owe it.
 */
import type { NodeId } from '../../core/base/ids.ts';
import { obstaclesAmong } from '../../node/clients/admin/safety.ts';
import type { Status } from '../../node/runtime/telemetry/status.ts';
import { demand } from '../runtime/invariants.ts';
import type { SimEvent } from '../world/events.ts';
import type { History } from '../world/history.ts';
import type { Host, World } from '../world/world.ts';
import { namesIn, servingHosts } from './checks.ts';
import type { Holdings } from './holdings.ts';

export type CaughtUpParts = {
  readonly world: World;
  readonly keys: readonly string[];
  readonly history: History;
  readonly holdings: Holdings;
};

/** The writes of each key that `source` held, and `owner` has to get. */
type Debt = {
  readonly owner: Host;
  readonly source: Host;
  readonly writes: Map<string, readonly string[]>;
};

const RECOVERED = /^(\S+) info peer\.recovered {"peer":"([^"]+)"/;

export class CaughtUpChecks {
  /** How often the statuses were safe while something was owed. */
  verdicts = 0;
  readonly #parts: CaughtUpParts;
  /** By owner and source. */
  readonly #debts = new Map<string, Debt>();

  constructor(parts: CaughtUpParts) {
    this.#parts = parts;
  }

  hear(event: SimEvent): void {
    const { world } = this.#parts;
    if (event.type === 'started') {
      for (const other of world.hosts) this.#owe(event.host, other);
    } else if (event.type === 'lost' && event.of === 'disk') {
      for (const [name, { source }] of this.#debts) {
        if (source.id === event.node) this.#debts.delete(name);
      }
    } else if (event.type === 'said') {
      const [, finder, found] = RECOVERED.exec(event.text) ?? [];
      if (found === undefined) return;
      const [one, other] = [world.hostOf(finder as NodeId), world.hostOf(found as NodeId)];
      this.#owe(one, other);
      this.#owe(other, one);
    }
  }

  /** Throws InvariantBroken. */
  check(): void {
    for (const [name, { owner, source, writes }] of this.#debts) {
      for (const key of writes.keys()) if (!this.#share(owner, source, key)) writes.delete(key);
      if (writes.size === 0) this.#debts.delete(name);
    }
    if (this.#debts.size === 0) return;
    const statuses = this.#statusesIfSafe();
    if (statuses === undefined) return;
    const members = new Set(statuses.map(({ node }) => node));
    const full = statuses.filter(({ diskFull }) => diskFull);
    this.verdicts += 1;
    for (const [name, debt] of this.#debts) {
      // A removed node that returns still takes itself for an owner.
      if (!members.has(debt.owner.id) || !members.has(debt.source.id)) continue;
      // Between sites a write passes through a first owner, whose disk may be the full one.
      const isExcused = ({ node, site }: Status): boolean =>
        node === debt.owner.id || (site === debt.owner.site && site !== debt.source.site);
      if (full.some(isExcused)) continue;
      this.#demandPaid(debt);
      this.#debts.delete(name);
    }
  }

  #owe(owner: Host, source: Host): void {
    const { history, holdings, keys } = this.#parts;
    if (owner === source || source.gone) return;
    const writes = keys
      .filter((key) => this.#share(owner, source, key))
      .map((key) => [key, namesIn([holdings.onPlatter(source, key)], history)] as const)
      .filter(([, names]) => names.length > 0);
    this.#debts.set(`${owner.id} ${source.id}`, { owner, source, writes: new Map(writes) });
  }

  /** Whether both own the key. A node that is dead is judged by the ring of one that serves. */
  #share(one: Host, other: Host, key: string): boolean {
    const { world } = this.#parts;
    return [one, other].every(({ id, node }) => {
      const view = (node ?? servingHosts(world)[0]?.node)?.ringView;
      return view?.ownersInAllSites(world.partitionOf(key)).includes(id) === true;
    });
  }

  /** Asks all nodes as the command does. */
  #statusesIfSafe(): readonly Status[] | undefined {
    const { world } = this.#parts;
    const asked = servingHosts(world)[0]?.node?.status();
    if (asked === undefined) return undefined;
    const hosts = asked.nodes
      .filter(({ state }) => state !== 'removed')
      .map(({ id }) => world.hostOf(id));
    if (hosts.some(({ node, clock }) => node === undefined || clock.pausedForMs > 0)) {
      return undefined;
    }
    const statuses = hosts.map(({ node }) => node!.status());
    return obstaclesAmong([asked, ...statuses]).length === 0 ? statuses : undefined;
  }

  #demandPaid({ owner, source, writes }: Debt): void {
    const { history, holdings } = this.#parts;
    for (const [key, names] of writes) {
      const there = namesIn([holdings.onPlatter(owner, key)], history);
      const lacking = names.find((name) => !history.isAccountedFor(history.get(name)!, there));
      demand(
        lacking === undefined,
        'safe means caught up',
        key,
        () => `the statuses are safe, and ${owner.id} lacks ${lacking}, which ${source.id} held`,
      );
    }
  }
}
