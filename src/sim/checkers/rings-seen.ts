/**
 * The rings that nodes have seen so far, and since when they agree. While partitions move, nodes
 * may see different owners: "the owners" of a promise are then those that every node sees, or any
 * list that some node saw.
 */
import { partitionId } from '../../core/base/ids.ts';
import type { NodeId, PartitionId } from '../../core/base/ids.ts';
import type { RingView } from '../../node/runtime/ring/ring-view.ts';
import type { Ring } from '../../node/runtime/ring/rings.ts';
import { servingHosts } from './checks.ts';
import type { Host, World } from '../world/world.ts';

export class RingsSeen {
  readonly #sites: ReadonlyMap<string, SiteRingsSeen>;

  constructor(world: World) {
    this.#sites = new Map(world.hosts.map(({ site }) => [site, new SiteRingsSeen(world, site)]));
  }

  /** When a partition last moved, or nodes last disagreed, in any site, virtual ms. */
  get restlessMs(): number {
    return Math.max(...[...this.#sites.values()].map(({ restlessMs }) => restlessMs));
  }

  /** How often a node's ring was found changed. */
  get changes(): number {
    return [...this.#sites.values()].reduce((sum, { changes }) => sum + changes, 0);
  }

  /** Call it often: a ring that comes and goes between two calls is missed. */
  look(): void {
    for (const site of this.#sites.values()) site.look();
  }

  /** The sites that have had a member. */
  sitesEver(): readonly string[] {
    return [...this.#sites].flatMap(([name, { changes }]) => (changes > 0 ? [name] : []));
  }

  /** What the nodes of one site have seen of it. */
  in(site: string): SiteRingsSeen {
    return this.#sites.get(site)!;
  }
}

class SiteRingsSeen {
  readonly #world: World;
  readonly #site: string;
  readonly #seen = new Map<Host, Ring>();
  readonly #texts = new Map<Host, string>();
  readonly #lastViews = new Map<Host, RingView>();
  /** Per partition, every list of owners that some node saw. */
  readonly #ever: Map<string, readonly NodeId[]>[] = [];
  /** Per partition, the owners that every node sees, and since when, virtual ms. */
  readonly #agreed: Map<NodeId, number>[] = [];
  /** Per node, the partitions that it owns and has complete, and since when, virtual ms. */
  readonly #readable = new Map<
    Host,
    { readonly life: number; readonly since: ReadonlyMap<PartitionId, number> }
  >();
  /** When a partition last moved, or nodes last disagreed, virtual ms. */
  restlessMs = 0;
  /** How often a node's ring was found changed. */
  changes = 0;

  constructor(world: World, site: string) {
    this.#world = world;
    this.#site = site;
  }

  look(): void {
    const { nowMs } = this.#world.clock;
    const hosts = this.#hosts();
    let isNew = false;
    for (const host of hosts) {
      const { inForce: ring } = host.node!.ringView;
      this.#lastViews.set(host, host.node!.ringView);
      this.#lookAtWholes(host, nowMs);
      if (this.#seen.get(host) === ring) continue;
      this.#seen.set(host, ring);
      const text = JSON.stringify([ring.table, ring.target, ring.otherSites.length]);
      if (this.#texts.get(host) === text) continue;
      this.#texts.set(host, text);
      this.changes += 1;
      isNew = true;
      for (const [partition, owners] of ring.table.entries()) {
        (this.#ever[partition] ??= new Map()).set(owners.join(), owners);
      }
    }
    if (isNew)
      this.#compare(
        hosts.map(({ node }) => node!.ringView.inForce),
        nowMs,
      );
    if (hosts.some(({ node }) => node!.ringView.moving().length > 0)) this.restlessMs = nowMs;
    else if (new Set(hosts.map((host) => this.#texts.get(host))).size > 1) this.restlessMs = nowMs;
  }

  /** Every list of owners of `key` that some node ever saw. */
  ownersEver(key: string): readonly (readonly NodeId[])[] {
    return [...(this.#ever[this.#world.partitionOf(key)] ?? new Map()).values()];
  }

  /** The owners of `key` by the newest register that a serving node has, or last had if none serves. */
  ownersNow(key: string): readonly NodeId[] {
    const partition = this.#world.partitionOf(key);
    const serving = this.#hosts().map(({ node }) => node!.ringView);
    const known = serving.length > 0 ? serving : [...this.#lastViews.values()];
    const views = known.filter(({ isSiteGone }) => !isSiteGone);
    const versions = views.map((view) => view.versionOf(partition));
    return views[versions.indexOf(Math.max(...versions))]?.inForce.table[partition] ?? [];
  }

  /** Whether only nodes that do not serve know of the last step of the partition of `key`. */
  isLastStepUnheard(key: string): boolean {
    const partition = this.#world.partitionOf(key);
    const isAhead = (last: RingView, view: RingView): boolean =>
      last.inForce.site.id === view.inForce.site.id &&
      last.versionOf(partition) > view.versionOf(partition);
    const views = this.#hosts().map(({ node }) => node!.ringView);
    return [...this.#lastViews.values()].some((last) => views.every((view) => isAhead(last, view)));
  }

  /** Since when every node has seen `host` among the owners of `key`; undefined if not all do. */
  ownerSinceMs(key: string, { id }: Host): number | undefined {
    return this.#agreed[this.#world.partitionOf(key)]?.get(id);
  }

  /** Since when `host` may answer reads of `key` from its own rows; undefined if it may not. */
  readableSinceMs(key: string, host: Host): number | undefined {
    const since = this.#readable.get(host)?.since.get(this.#world.partitionOf(key));
    const agreed = this.ownerSinceMs(key, host);
    return since === undefined || agreed === undefined ? undefined : Math.max(since, agreed);
  }

  #hosts(): readonly Host[] {
    return servingHosts(this.#world).filter(({ site }) => site === this.#site);
  }

  #lookAtWholes(host: Host, nowMs: number): void {
    const last = this.#readable.get(host);
    const before = last?.life === host.lives ? last.since : undefined;
    const missing = host.node!.incomplete();
    const { table } = host.node!.ringView.inForce;
    const now = new Map<PartitionId, number>();
    for (const [index, owners] of table.entries()) {
      const partition = partitionId(index);
      if (!owners.includes(host.id) || missing.includes(partition)) continue;
      now.set(partition, before?.get(partition) ?? nowMs);
    }
    this.#readable.set(host, { life: host.lives, since: now });
  }

  #compare(rings: readonly Ring[], nowMs: number): void {
    this.restlessMs = nowMs;
    for (const partition of rings[0]!.table.keys()) {
      const before = this.#agreed[partition] ?? new Map<NodeId, number>();
      const lists = rings.map(({ table }) => table[partition] ?? []);
      const all = lists[0]!.filter((owner) => lists.every((list) => list.includes(owner)));
      this.#agreed[partition] = new Map(all.map((id) => [id, before.get(id) ?? nowMs]));
    }
  }
}
