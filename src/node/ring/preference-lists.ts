/**
 * Whom the requests of this node ask, by partition (paper § 4.3). Under load some peer of a large
 * cluster is late at nearly every look, so each part is kept as long as it holds:
 *
 *   the order of nodes ──▶ whom to ask ──────▶ whom first, by turns
 *   until the ring changes   … or a node's health   … or who is near
 */
import type { NodeId, PartitionId } from '../../core/base/ids.ts';
import {
  preferenceList,
  readersIn,
  scribesInTurn,
  turnOfRound,
  turnsFrom,
  writesIn,
} from '../../core/quorum/preference.ts';
import type { Member } from '../../core/ring/members.ts';
import type { OwnerTable } from '../../core/ring/placement.ts';
import type { PreferenceEntry } from '../../core/quorum/preference.ts';
import type { WritePlan } from '../../core/quorum/quorum.ts';
import type { Health, HealthTable } from '../../core/ring/suspicion.ts';

export type Asked = {
  /** Whom a read asks, in this order; owners come first. */
  readonly readers: readonly NodeId[];
  /** The owners among them. */
  readonly owners: readonly NodeId[];
  /** Where a put goes that is coordinated here. */
  readonly writes: WritePlan;
};

type Preference = Asked & {
  readonly list: readonly PreferenceEntry[];
  /** The turns of the nodes asked first, ascending: the order changes only after one of them. */
  readonly turns: readonly number[];
  /** The orders by turns: until the first of `turns` is over, until the second is … */
  readonly inTurn: (Asked | undefined)[];
};

/** A preference list without the health of its nodes. */
type Order = {
  readonly entries: readonly Omit<PreferenceEntry, 'health'>[];
  readonly newcomers: readonly NodeId[];
  preference: Preference | undefined;
};

/** The part of the ring that the lists depend on. */
type View = {
  readonly inForce: { readonly table: OwnerTable; readonly members: readonly Member[] };
  newcomersOf(partition: PartitionId): readonly NodeId[];
};

export class PreferenceLists {
  readonly #self: NodeId;
  readonly #view: View;
  readonly #known = new Map<PartitionId, Order>();
  /** In a small cluster many partitions have equal lists; shared, they stay in the processor's cache. */
  readonly #byNodes = new Map<string, Order>();
  #health: HealthTable = new Map();
  #near: ReadonlySet<NodeId> = new Set();
  #unready: ReadonlySet<NodeId> = new Set();
  /** All members, sorted. */
  #ids: readonly NodeId[] | undefined;

  constructor(self: NodeId, view: View) {
    this.#self = self;
    this.#view = view;
  }

  /** To be called when the ring changes. */
  clear(): void {
    this.#known.clear();
    this.#byNodes.clear();
    this.#ids = undefined;
  }

  replaceHealth(health: HealthTable, near: ReadonlySet<NodeId>): void {
    const isAsHealthy =
      health.size === this.#health.size &&
      [...health].every(([node, each]) => this.#health.get(node) === each);
    const isAsNear =
      near.size === this.#near.size && [...near].every((node) => this.#near.has(node));
    if (isAsHealthy && isAsNear) return;
    this.#health = health;
    this.#near = near;
    for (const order of this.#byNodes.values()) {
      if (isAsHealthy) order.preference?.inTurn.splice(0);
      else order.preference = undefined;
    }
  }

  replaceUnready(nodes: ReadonlySet<NodeId>): void {
    this.#unready = nodes;
    for (const order of this.#byNodes.values()) order.preference = undefined;
  }

  listedHealthOf(node: NodeId): Health {
    const health = this.healthOf(node);
    return health === 'healthy' && node !== this.#self && this.#unready.has(node)
      ? 'suspect'
      : health;
  }

  healthOf(node: NodeId): Health {
    return node === this.#self ? 'healthy' : (this.#health.get(node) ?? 'down');
  }

  isJudged(node: NodeId): boolean {
    return this.#health.has(node);
  }

  listOf(partition: PartitionId): readonly PreferenceEntry[] {
    return this.#at(partition).list;
  }

  /** In the same `turn` all nodes ask the same owner first, where any would do (preference.ts). */
  askedIn(partition: PartitionId, turn: number | undefined): Asked {
    const preference = this.#at(partition);
    if (turn === undefined) return preference;
    const { turns, inTurn } = preference;
    const now = turnOfRound(turn, this.#sortedIds());
    let next = 0;
    while (next < turns.length && turns[next]! < now) next++;
    return (inTurn[next] ??= this.#inTurn(preference, turn));
  }

  #inTurn({ list, readers, writes }: Preference, turn: number): Asked {
    const until = turnsFrom(turn, this.#sortedIds());
    const isNear = (node: NodeId): boolean =>
      node === this.#self || (this.#near.has(node) && this.listedHealthOf(node) === 'healthy');
    // Only owners, which stand first in the list, take turns: there may be hundreds of fallbacks.
    const owners = readersIn(list.slice(0, writes.slots.length), this.#self, until).map(nodeOf);
    return {
      readers: [...owners, ...readers.slice(owners.length)],
      owners,
      writes: { ...writes, scribes: scribesInTurn(writes.scribes, isNear, until) },
    };
  }

  #sortedIds(): readonly NodeId[] {
    return (this.#ids ??= this.#view.inForce.members.map(({ id }) => id).sort());
  }

  #at(partition: PartitionId): Preference {
    const order = this.#known.get(partition) ?? this.#orderOf(partition);
    return (order.preference ??= this.#preferenceOf(order));
  }

  #orderOf(partition: PartitionId): Order {
    const { table, members } = this.#view.inForce;
    const entries = preferenceList(table, partition, members, () => 'healthy');
    const newcomers = this.#view.newcomersOf(partition);
    const name = [table[partition], entries.map(nodeOf), newcomers].join(' ');
    const order = this.#byNodes.get(name) ?? { entries, newcomers, preference: undefined };
    this.#byNodes.set(name, order);
    this.#known.set(partition, order);
    return order;
  }

  #preferenceOf({ entries, newcomers }: Order): Preference {
    const list = entries.map(({ node, role }) => ({
      node,
      role,
      health: this.listedHealthOf(node),
    }));
    const readers = readersIn(list, this.#self);
    const asked = {
      readers: readers.map(nodeOf),
      owners: readers.filter(({ role }) => role === 'owner').map(nodeOf),
      writes: writesIn(list, newcomers, this.#self),
    };
    const { slots, scribes } = asked.writes;
    const turns = [...slots.map(({ owner }) => owner), ...scribes]
      .map(turnsFrom(0, this.#sortedIds()))
      .sort((a, b) => a - b);
    // Not `{ ...asked, list … }`: each such object has a hidden class of its own.
    return { list, turns, inTurn: [], ...asked };
  }
}

const nodeOf = ({ node }: PreferenceEntry): NodeId => node;
