/**
 * The ring as this node sees it now: who owns each partition, who should (RULES C), and which nodes
 * are healthy. Owners are those of this node's site, unless a name says otherwise. A change of the membership or of a register replaces the ring as a whole.
 */
import type { StrictView } from '../../../../actors/put.ts';
import { ByteWriter } from '../../../core/base/byte-writer.ts';
import { uint64At } from '../../../core/base/bytes.ts';
import { partitionId } from '../../../core/base/ids.ts';
import type { Key, NodeId, PartitionId } from '../../../core/base/ids.ts';
import { fingerprintOf, needsPacking } from '../../../core/base/row-keys.ts';
import type { PreferenceEntry } from '../../../core/quorum/preference.ts';
import type { WritePlan } from '../../../core/quorum/quorum.ts';
import { partitionOf } from '../../../core/ring/ring.ts';
import { digestText } from '../../../core/ring/members.ts';
import type { History, Member } from '../../../core/ring/members.ts';
import { newcomersOf, nextOwners } from '../../../core/ring/registers.ts';
import type { NodeFacts, Register } from '../../../core/ring/registers.ts';
import { nameOfSite } from '../../../core/ring/sites.ts';
import type { Health, HealthTable } from '../../../core/ring/suspicion.ts';
import { positionOf } from '../../../core/ring/position.ts';
import type { Digest } from '../../../ports/digest.ts';
import { PreferenceLists } from './preference-lists.ts';
import { isMovingIn, nodesIn, versionIn } from './rings.ts';
import type { Ring, SiteRing } from './rings.ts';

/** Where a key lies: its partition and its 16-byte position on the ring. */
export type KeyPlace = {
  readonly partition: PartitionId;
  readonly position: Uint8Array;
  /** 16 bytes that tell it from other keys, even from the rows that share its position. */
  readonly fingerprint: Uint8Array;
};
type PlaceOfKey = KeyPlace & { readonly key: Key; readonly partitions: number };

/** Remembered places of keys: a request looks its own up again while some hundred others do. */
const PLACES = 1024;

const NOBODY: readonly NodeId[] = [];

type Lists = {
  members?: readonly Member[];
  nodes?: readonly NodeId[];
  nodesOfSite?: readonly NodeId[];
  isSiteUnfilled?: boolean;
  leavers?: readonly NodeId[];
  removed?: ReadonlySet<NodeId>;
  coOwners?: readonly NodeId[];
  moving?: readonly PartitionId[];
  isMoving?: readonly boolean[];
  owned?: readonly PartitionId[];
  arriving?: readonly PartitionId[];
  counts?: ReadonlyMap<NodeId, number>;
  readonly newcomers: Map<PartitionId, readonly NodeId[]>;
  readonly holders: Map<PartitionId, readonly NodeId[]>;
  readonly next: Map<PartitionId, readonly NodeId[]>;
  readonly seenAs: Map<PartitionId, bigint>;
  historyHash?: bigint;
};

const noLists = (): Lists => ({
  newcomers: new Map(),
  holders: new Map(),
  next: new Map(),
  seenAs: new Map(),
});

export class RingView {
  readonly #self: NodeId;
  readonly #digest: Digest;
  #ring: Ring;
  /** A request looks up the place of its key many times, and others do so in between. */
  readonly #places = new Array<PlaceOfKey | undefined>(PLACES).fill(undefined);
  /** Of their keys: they tell another key's place without a wait for its memory. */
  readonly #hashes = new Int32Array(PLACES);

  readonly #preferences: PreferenceLists;
  /** Lists that depend on the ring alone, kept until it changes: timers ask for them again and again. */
  #lists = noLists();

  constructor(self: NodeId, digest: Digest, ring: Ring) {
    this.#self = self;
    this.#digest = digest;
    this.#ring = ring;
    this.#preferences = new PreferenceLists(self, this);
  }

  get inForce(): Ring {
    return this.#ring;
  }

  replaceRing(ring: Ring): void {
    this.#ring = ring;
    this.#preferences.clear();
    this.#lists = noLists();
  }

  /** `near`: peers that answer about as soon as this node's own disk. */
  replaceHealth(health: HealthTable, near: ReadonlySet<NodeId>): void {
    this.#preferences.replaceHealth(health, near);
  }

  /** Requests ask these peers last, as they do suspects (RULES D3). */
  replaceUnready(nodes: ReadonlySet<NodeId>): void {
    this.#preferences.replaceUnready(nodes);
  }

  /** This node itself is always healthy; a peer that was not looked at yet is down. */
  healthOf(node: NodeId): Health {
    return this.#preferences.healthOf(node);
  }

  /** Whether the failure detector has looked at `node`. It looks only at the nodes of the ring. */
  isJudged(node: NodeId): boolean {
    return this.#preferences.isJudged(node);
  }

  /** The health by which requests choose: a peer that is not ready counts as a suspect. */
  listedHealthOf(node: NodeId): Health {
    return this.#preferences.listedHealthOf(node);
  }

  /** The partition of `key` and its position on the ring (paper § 4.1: MD5, 16 bytes). */
  placeOf(key: Key): KeyPlace {
    const { partitions } = this.#ring;
    const hash = hashOfEnd(key);
    const slot = hash & (PLACES - 1);
    const known = this.#hashes[slot] === hash ? this.#places[slot] : undefined;
    if (known?.key === key && known.partitions === partitions) return known;
    const position = positionOf(this.#digest.md5, key);
    const fingerprint = needsPacking(key) ? fingerprintOf(key) : position;
    const partition = partitionOf(position, partitions);
    const place = { key, partitions, partition, position, fingerprint };
    this.#places[slot] = place;
    this.#hashes[slot] = hash;
    return place;
  }

  /** This node's site, then the others. */
  sites(): readonly SiteRing[] {
    return [this.#ring, ...this.#ring.otherSites];
  }

  /** The members of all sites, in the same order on every node. */
  members(): readonly Member[] {
    const { members, otherSites } = this.#ring;
    if (otherSites.length === 0) return members;
    return (this.#lists.members ??= this.sites()
      .flatMap((site) => site.members)
      .toSorted((a, b) => (a.seat < b.seat ? -1 : 1)));
  }

  /** Members, and other nodes that still own a partition, in all sites. */
  nodes(): readonly NodeId[] {
    return (this.#lists.nodes ??= [...new Set(this.sites().flatMap(nodesIn))]);
  }

  /** Those of them in this node's site. */
  nodesOfSite(): readonly NodeId[] {
    return (this.#lists.nodesOfSite ??= nodesIn(this.#ring));
  }

  /** The name of the site that `node` was admitted to; undefined if it never was. */
  siteNameOf(node: NodeId): string | undefined {
    const home = this.#ring.homes.get(node);
    return home && nameOfSite(home);
  }

  /** The site of `node`, unless it has none or is in this node's. */
  otherSiteOf(node: NodeId): SiteRing | undefined {
    const { otherSites, homes } = this.#ring;
    return otherSites.find(({ site }) => site.id === homes.get(node));
  }

  /** E6: whether this node's site has left or was removed, so that its ring is another site's. */
  get isSiteGone(): boolean {
    const { homes, site } = this.#ring;
    return (homes.get(this.#self) ?? site.id) !== site.id;
  }

  /** Whether `node` was admitted to a site that has left or was removed. */
  isSiteGoneOf(node: NodeId): boolean {
    const home = this.#ring.homes.get(node);
    return home !== undefined && this.sites().every(({ site }) => site.id !== home);
  }

  /** E5: whether this is a new site in which some partition has no owner yet. */
  get isSiteUnfilled(): boolean {
    return (this.#lists.isSiteUnfilled ??= this.#ring.table.some(({ length }) => length === 0));
  }

  /** Whether this node is one of them, and was not removed: only those hear what is said to all. */
  isListed(): boolean {
    return this.nodes().includes(this.#self) && !this.isRemoved(this.#self);
  }

  /** All other nodes that hold a partition together with this one. */
  coOwners(): readonly NodeId[] {
    return (this.#lists.coOwners ??= this.#coOwners());
  }

  #coOwners(): readonly NodeId[] {
    const holders = new Set<NodeId>();
    for (const partition of this.#partitionsWhere((_, each) => this.isHolder(each))) {
      for (const holder of this.holdersOf(partition)) holders.add(holder);
    }
    holders.delete(this.#self);
    return [...holders];
  }

  /** Nodes on their way out, which may still hold records. */
  leavers(): readonly NodeId[] {
    return (this.#lists.leavers ??= this.#ring.retired.filter((node) => !this.isRemoved(node)));
  }

  isRemoved(node: NodeId): boolean {
    return (this.#lists.removed ??= new Set(this.#ring.removed.map(({ id }) => id))).has(node);
  }

  /** Whether `node` has left by itself, after giving away all it held. */
  hasLeft(node: NodeId): boolean {
    return this.#ring.removed.some(({ id, how }) => id === node && how === 'left');
  }

  /** The current owners of a partition: they answer reads and count for W. */
  ownersIn(partition: PartitionId): readonly NodeId[] {
    return this.#ring.table[partition] ?? NOBODY;
  }

  /** The owners of a partition as the placement wants them. */
  targetOf(partition: PartitionId): readonly NodeId[] {
    return this.#ring.target[partition] ?? NOBODY;
  }

  /** Target owners of a partition that are still filling themselves (C2), in the order of their turns. */
  newcomersOf(partition: PartitionId): readonly NodeId[] {
    if (!this.isMoving(partition)) return NOBODY;
    const known = this.#lists.newcomers.get(partition);
    if (known !== undefined) return known;
    const list = newcomersOf(this.ownersIn(partition), this.targetOf(partition));
    this.#lists.newcomers.set(partition, list);
    return list;
  }

  /** Whether this node is the newcomer that steps in before all others (C5). */
  isNext(partition: PartitionId): boolean {
    return this.newcomersOf(partition)[0] === this.#self;
  }

  /** C2: the owners after the next step of a partition; the present ones if it does not move. */
  nextOwnersOf(partition: PartitionId): readonly NodeId[] {
    const known = this.#lists.next.get(partition);
    if (known !== undefined) return known;
    const list = nextOwners(this.registerOf(partition), this.targetOf(partition), this.nodeFacts);
    this.#lists.next.set(partition, list);
    return list;
  }

  /** Owners and newcomers: all nodes that writes of a partition go to (C2). */
  holdersOf(partition: PartitionId): readonly NodeId[] {
    if (!this.isMoving(partition)) return this.ownersIn(partition);
    const known = this.#lists.holders.get(partition);
    if (known !== undefined) return known;
    const list = [...this.ownersIn(partition), ...this.newcomersOf(partition)];
    this.#lists.holders.set(partition, list);
    return list;
  }

  /** Whether this node is an owner or newcomer of a partition; if not, it keeps records for others. */
  isHolder(partition: PartitionId): boolean {
    return this.holdersOf(partition).includes(this.#self);
  }

  /** Whether no other node, in any site, holds a partition or is about to. */
  isSoleHolder(partition: PartitionId): boolean {
    const isAlone = this.holdersOf(partition).length === 1 && this.inForce.otherSites.length === 0;
    return isAlone && this.isOwner(partition);
  }

  /** Whether this node owns a partition. */
  isOwner(partition: PartitionId): boolean {
    return this.ownersIn(partition).includes(this.#self);
  }

  /** Whether this node is the first of a partition's owners, in the first site. */
  leads(partition: PartitionId): boolean {
    return this.#ring.isFirstSite && this.ownersIn(partition)[0] === this.#self;
  }

  moving(): readonly PartitionId[] {
    return (this.#lists.moving ??= this.#partitionsWhere((_, each) => this.isMoving(each)));
  }

  isMoving(partition: PartitionId): boolean {
    this.#lists.isMoving ??= this.#ring.table.map((_, each) =>
      isMovingIn(this.#ring, partitionId(each)),
    );
    return this.#lists.isMoving[partition] === true;
  }

  isMovingInAnySite(partition: PartitionId): boolean {
    return this.sites().some((site) => isMovingIn(site, partition));
  }

  /** The sum of the versions of a partition's registers, which grows with a step in any site. */
  versionInAllSites(partition: PartitionId): number {
    return this.sites().reduce((sum, site) => sum + versionIn(site, partition), 0);
  }

  ownersInAllSites(partition: PartitionId): readonly NodeId[] {
    return this.sites().flatMap(({ table }) => table[partition] ?? NOBODY);
  }

  /** Partitions this node owns. */
  owned(): readonly PartitionId[] {
    return (this.#lists.owned ??= this.#partitionsWhere((owners) => owners.includes(this.#self)));
  }

  /** Partitions this node is a newcomer of. */
  arriving(): readonly PartitionId[] {
    return (this.#lists.arriving ??= this.#partitionsWhere((_, partition) =>
      this.newcomersOf(partition).includes(this.#self),
    ));
  }

  /**
   * C2: whether the coordinator of a strict put sees the same owners of `key` as this node, now and
   * after the next step. The version of the register is not enough: two newcomers may take the same
   * step under different histories. Nor are the present owners: a coordinator that does not know
   * the next one could count an ack from a node that the newcomer has already copied. A put without
   * a register is not strict.
   */
  isSeenAs(key: Key, { register, next, owners }: Partial<StrictView>): boolean {
    if (register === undefined) return true;
    const { partition } = this.placeOf(key);
    if (register !== this.versionOf(partition)) return false;
    return isSame(next, this.nextOwnersOf(partition)) && isSame(owners, this.ownersIn(partition));
  }

  /**
   * A digest of a partition's registers in all sites and the membership history. A snapshot counts only while
   * both sides have the same digest (C3, C7). The owners alone are not enough: a target may change
   * and change back, with writes in between.
   */
  seenAs(partition: PartitionId): bigint {
    const { seenAs } = this.#lists;
    let known = seenAs.get(partition);
    if (known === undefined) seenAs.set(partition, (known = this.#seenAs(partition)));
    return known;
  }

  #seenAs(partition: PartitionId): bigint {
    const writer = new ByteWriter();
    writer.uint64((this.#lists.historyHash ??= this.#hashOf(this.#ring.history)));
    for (const site of this.sites().toSorted((a, b) => (a.site.id < b.site.id ? -1 : 1))) {
      writer.varint(versionIn(site, partition));
      for (const nodes of [site.table[partition] ?? NOBODY, site.target[partition] ?? NOBODY]) {
        writer.varint(nodes.length);
        for (const node of [...nodes].sort()) writer.text(node);
      }
    }
    return uint64At(writer.shown(this.#digest.md5), 0);
  }

  #hashOf(history: History): bigint {
    const writer = new ByteWriter();
    writer.text(digestText(history, []));
    return uint64At(writer.shown(this.#digest.md5), 0);
  }

  versionOf(partition: PartitionId): number {
    return versionIn(this.#ring, partition);
  }

  registerOf(partition: PartitionId): Register {
    return this.#ring.registers.get(partition) ?? { version: 0, owners: this.ownersIn(partition) };
  }

  /** What a step of a register has to know of the nodes. */
  readonly nodeFacts: NodeFacts = {
    isRemoved: (node) => this.isRemoved(node),
    zoneOf: (node) => this.#ring.members.find(({ id }) => id === node)?.zone,
  };

  ownersOf(key: Key): readonly NodeId[] {
    return this.ownersIn(this.placeOf(key).partition);
  }

  /** Owners in rank order, then the fallbacks, each with its health (paper § 4.3). */
  preferenceOf(key: Key): readonly PreferenceEntry[] {
    return this.#preferences.listOf(this.placeOf(key).partition);
  }

  /** Whom a read in `partition` asks, in this order; none of them is down. */
  readersIn(partition: PartitionId, whom: 'anyone' | 'owners', turn?: number): readonly NodeId[] {
    const { readers, owners } = this.#preferences.askedIn(partition, turn);
    return whom === 'anyone' ? readers : owners;
  }

  /** Where a put in `partition` that is coordinated here goes first. */
  writePlanIn(partition: PartitionId, turn?: number): WritePlan {
    return this.#preferences.askedIn(partition, turn).writes;
  }

  /** How many partitions `node` owns. */
  partitionsOf(node: NodeId): number {
    return (this.#lists.counts ??= this.#counts()).get(node) ?? 0;
  }

  #counts(): ReadonlyMap<NodeId, number> {
    const counts = new Map<NodeId, number>();
    for (const owners of this.sites().flatMap(({ table }) => table)) {
      for (const owner of owners) counts.set(owner, (counts.get(owner) ?? 0) + 1);
    }
    return counts;
  }

  #partitionsWhere(
    holds: (owners: readonly NodeId[], partition: PartitionId) => boolean,
  ): readonly PartitionId[] {
    return this.#ring.table.flatMap((owners, index) => {
      const partition = partitionId(index);
      return holds(owners, partition) ? [partition] : [];
    });
  }
}

/** Whether these are the same nodes, in any order. */
const isSame = (said: readonly NodeId[] | undefined, ours: readonly NodeId[]): boolean =>
  said?.length === ours.length && ours.every((node) => said.includes(node));

/** Takes the end of a key, where keys differ most. */
const hashOfEnd = (key: Key): number => {
  const { length } = key;
  let hash = length;
  for (let at = Math.max(0, length - 4); at < length; at++) hash = hash * 31 + key.charCodeAt(at);
  return hash;
};
