/**
 * What this node knows of its cluster: the membership history, the members' addresses, the
 * registers of each site's partitions, and the ring that follows from them. It also takes this node's steps
 * in the registers (RULES C5).
 *
 *   history (gossip) ──┐
 *                      ├──▶ ring ──▶ RingView, read by everybody
 *   registers ─────────┘
 */
import { withBook } from '../../../core/ring/gossip.ts';
import type { Book, GossipMessage } from '../../../core/ring/gossip.ts';
import { hexOf, partitionId } from '../../../core/base/ids.ts';
import type { NodeId, PartitionId, StartId } from '../../../core/base/ids.ts';
import { SITES, enabledIn } from '../../../core/ring/features.ts';
import { foldHistory } from '../../../core/ring/history-fold.ts';
import { digestText, mergeHistories, namesSite } from '../../../core/ring/members.ts';
import type {
  Announcement,
  Farewell,
  MembershipChange,
  MembershipEvent,
  UnissuedEvent,
} from '../../../core/ring/members.ts';
import { bump, dropLeavers } from '../../../core/ring/registers.ts';
import type { Register } from '../../../core/ring/registers.ts';
import { DEFAULT_SITE } from '../../../core/ring/sites.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Digest } from '../../../ports/digest.ts';
import type { Storage } from '../../../ports/storage.ts';
import type { Trace } from '../../../ports/trace.ts';
import type { RegisterGossip } from '../../../wire/peer-messages.ts';
import { foundingBook, loadBook } from '../../storage/meta/book-store.ts';
import type { Founding } from '../../storage/meta/book-store.ts';
import { Placements } from '../../runtime/ring/placements.ts';
import { RegisterStore, messagesOf } from './register-store.ts';
import { RingView } from '../../runtime/ring/ring-view.ts';
import { ringOf } from '../../runtime/ring/rings.ts';
import type { Ring } from '../../runtime/ring/rings.ts';
import { refusalOf } from './void-changes.ts';

export type ClusterMapParts = {
  readonly self: NodeId;
  readonly start: StartId;
  readonly storage: Storage;
  readonly digest: Digest;
  readonly clock: Clock;
  readonly trace: Trace;
  readonly founding: Founding | undefined;
  /** Where this life of the node is reached. */
  readonly announcement: Announcement;
  /**
   * Peers know of a later life of this node than its directory does, which was wiped or restored.
   * The new announcement outranks theirs.
   */
  readonly outlived: (announcement: Announcement) => void;
  /** A peer sent an impossible register, which was ignored. */
  readonly ignored: (what: 'register') => void;
  /** The ring has changed. */
  readonly changed: () => void;
  /** Tells every linked node of a change of a register or of the membership made here. */
  readonly broadcast: (message: RegisterGossip | GossipMessage) => void;
  readonly failed: (reason: string) => void;
};

/** So many announcements against this life are not those of a former one. */
const TWIN_OUTBIDS = 5;
/** After so long without another the twin has stopped, ms. */
const TWIN_SILENT_MS = 10_000;

export class ClusterMap {
  readonly ring: RingView;
  readonly placements = new Placements();
  readonly #parts: ClusterMapParts;
  /** By the id of the site. */
  readonly #registers = new Map<string, RegisterStore>();
  #announcement: Announcement;
  #book: Book;
  /** Changes issued here that are not in force yet: the next one builds on them. */
  #issued: readonly Issued[] = [];
  /** How often this life was outbid, and last when and from where. */
  #outbid = { times: 0, atMs: 0, address: '' };
  #origin: Origin;
  #peerHistoryLengthMax = 0;

  constructor(parts: ClusterMapParts) {
    this.#parts = parts;
    const { self, storage, digest, founding, announcement } = parts;
    this.#announcement = announcement;
    const loaded = loadBook(storage);
    const known = loaded.history.length > 0 || founding === undefined;
    this.#book = withBook(known ? loaded : foundingBook(founding), [], [announcement]);
    this.ring = new RingView(self, digest, this.#ring());
    this.#origin = this.#originOf(this.#book);
  }

  get book(): Book {
    return this.#book;
  }

  /** Whether a peer's hello has shown that gossip still has membership changes to bring. */
  get isBehind(): boolean {
    return this.#book.history.length < this.#peerHistoryLengthMax;
  }

  heardOfHistory(length: number): void {
    this.#peerHistoryLengthMax = Math.max(this.#peerHistoryLengthMax, length);
  }

  /** Those of this node's site. */
  get registers(): RegisterStore {
    return this.#registersOf(this.ring.inForce.site.id);
  }

  /** Asks a peer whether its registers are the same, for each site. */
  comparisons(): readonly RegisterGossip[] {
    const { site, otherSites } = this.ring.inForce;
    const ids = [site.id, ...otherSites.map((other) => other.site.id)];
    return ids.map((id) => this.#registersOf(id).comparison());
  }

  /**
   * Takes in a peer's registers and returns the answers. Those of a site that this node does not
   * know yet come again by gossip. Throws RangeError on nonsense.
   */
  hearRegisters(message: RegisterGossip): readonly RegisterGossip[] {
    return this.#registers.get(message.site ?? DEFAULT_SITE)?.hear(message) ?? [];
  }

  /** Equal for all nodes of one founding; empty while this node does not know its cluster. */
  get cluster(): string {
    return this.#origin.cluster;
  }

  /** The address that `node` has announced; empty if it has none. */
  addressOf(node: NodeId): string {
    return this.#book.announcements.find((each) => each.node === node)?.address ?? '';
  }

  /**
   * Where another process runs under the id of this node. A former life is outbid after a few steps,
   * but two living ones outbid each other for ever.
   */
  get twinAddress(): string | undefined {
    const { times, atMs, address } = this.#outbid;
    const isLate = this.#parts.clock.monotonicMs() - atMs > TWIN_SILENT_MS;
    return times < TWIN_OUTBIDS || isLate ? undefined : address;
  }

  /** Removed nodes that may still come back: until they cannot, nothing is forgotten (A9, C8). */
  mayReturn(): readonly NodeId[] {
    const { removed } = this.ring.inForce;
    return removed.flatMap(({ id, how }) => (how === 'may-return' ? [id] : []));
  }

  /** Whether `node` has left, or was removed too long ago to come back: nothing is taken from it. */
  isTooLate(node: NodeId): boolean {
    return this.ring.isRemoved(node) && !this.mayReturn().includes(node);
  }

  /** Whether `node` was declared dead, rather than leaving by itself, and may not come back any more. */
  isRetired(node: NodeId): boolean {
    return this.isTooLate(node) && !this.ring.hasLeft(node);
  }

  /** A few bytes that are equal on all nodes that know the same history. */
  historyDigest(): Uint8Array {
    return this.#parts.digest.md5(utf8(digestText(this.#book.history, [])));
  }

  /** The secret that seals contexts (A3). */
  contextSecret(): Uint8Array {
    return this.#origin.contextSecret;
  }

  /** Puts a history into force that the membership actor has persisted. */
  publish(book: Book): void {
    this.#book = book;
    const inForce = this.#issued.filter(({ event }) => book.history.includes(event));
    const events = inForce.map(({ event }) => event);
    this.#issued = this.#issued.filter((each) => !inForce.includes(each));
    // At once: an operator who sees the change done here may stop this node for good.
    if (events.length > 0) this.#parts.broadcast({ type: 'gossip.events', events });
    if (this.#origin.cluster === '') this.#origin = this.#originOf(book);
    this.#refresh();
    this.#speakUp();
    for (const { awaited } of inForce) for (const tell of awaited) tell();
  }

  /** Numbers `change` as the next event of this node. */
  nextEvent(change: UnissuedEvent): MembershipEvent {
    const { self, start: life, clock } = this.#parts;
    const history = this.#historyWithIssued();
    const ours = history.filter((event) => event.issuer === self && event.life === life);
    return {
      ...change,
      issuer: self,
      life,
      lamport: 1 + Math.max(0, ...history.map(({ lamport }) => lamport)),
      sequence: 1 + Math.max(0, ...ours.map(({ sequence }) => sequence)),
      issuedAtMs: clock.wallMs(),
    };
  }

  /** Whether an event of this type was issued here and is not in force yet. */
  isIssuing(type: MembershipEvent['type']): boolean {
    return this.#issued.some(({ event }) => event.type === type);
  }

  /** A change as the next event of this node, or the reason why it would have no effect. */
  eventOf(change: MembershipChange | Farewell): MembershipEvent | string {
    const event = this.nextEvent(change);
    const before = foldHistory(this.#historyWithIssued());
    if (before === undefined) return 'this node does not know its cluster yet';
    if (namesSite(event) && !enabledIn(this.#book.history).includes(SITES)) {
      return `the cluster feature ${SITES} is not enabled yet. Run \`coterie features\` to see why`;
    }
    return refusalOf(before, event) ?? event;
  }

  /**
   * Records that an event of `eventOf` was issued, for the next change to build on. Calls `tell`
   * once it is in force.
   */
  noteIssued(event: MembershipEvent, tell?: () => void): void {
    this.#issued = [...this.#issued, { event, awaited: tell === undefined ? [] : [tell] }];
  }

  /** If this very change was issued here and is not in force yet, calls `tell` once it is. */
  awaitIssued(change: MembershipChange, tell: () => void): 'awaited' | 'not issued' {
    const fields = Object.entries(change);
    const issued = this.#issued.find(({ event }) =>
      fields.every(
        ([name, value]) =>
          JSON.stringify(event[name as keyof MembershipEvent]) === JSON.stringify(value),
      ),
    );
    issued?.awaited.push(tell);
    return issued === undefined ? 'not issued' : 'awaited';
  }

  /** C5: makes this newcomer, which is complete and next in turn, an owner of these partitions. */
  stepIn(partitions: readonly PartitionId[]): void {
    const { self, trace } = this.#parts;
    const { inForce: ring, nodeFacts } = this.ring;
    trace.log('info', 'partitions.arrived', { partitions: partitions.length });
    this.#set(
      partitions.map((partition) => [
        partition,
        bump(this.ring.registerOf(partition), self, ring.target[partition]!, nodeFacts),
      ]),
    );
  }

  /** C5: drops leavers that can be spared from partitions that await no newcomer. */
  dropLeavers(canBeSpared: (partition: PartitionId) => boolean): void {
    const { self } = this.#parts;
    const { table, target } = this.ring.inForce;
    const steps = table.flatMap((owners, index): (readonly [PartitionId, Register])[] => {
      const partition = partitionId(index);
      const wanted = target[index]!;
      const hasLeavers = owners.some((owner) => !wanted.includes(owner));
      if (!hasLeavers || !wanted.includes(self) || !canBeSpared(partition)) return [];
      if (this.ring.newcomersOf(partition).length > 0) return [];
      return [[partition, dropLeavers(this.ring.registerOf(partition), wanted)]];
    });
    if (steps.length > 0) this.#set(steps);
  }

  #historyWithIssued(): Book['history'] {
    const issued = this.#issued.map(({ event }) => event);
    return mergeHistories(this.#book.history, issued);
  }

  /** Announces this life anew if others know a later one, or another address. */
  #speakUp(): void {
    const { node, incarnation, address } = this.#announcement;
    const known = this.#book.announcements.find((each) => each.node === node);
    if (known === undefined || (known.incarnation <= incarnation && known.address === address))
      return;
    this.#announcement = { node, address, incarnation: known.incarnation + 1 };
    const [times, atMs] = [this.#outbid.times + 1, this.#parts.clock.monotonicMs()];
    this.#outbid = { times, atMs, address: known.address };
    this.#parts.outlived(this.#announcement);
  }

  #set(steps: readonly (readonly [PartitionId, Register])[]): void {
    const registers = new Map(steps);
    if (!this.registers.adopt(registers)) return;
    const messages = messagesOf(registers, 'no answer', this.ring.inForce.site.id);
    for (const message of messages) this.#parts.broadcast(message);
  }

  #registersOf(site: string): RegisterStore {
    const { storage, digest, failed, ignored } = this.#parts;
    const store =
      this.#registers.get(site) ??
      new RegisterStore({
        site,
        storage,
        digest,
        changed: () => this.#refresh(),
        isCredible: (partition, register) => {
          const isCredible = this.#mayBe(partition, register);
          if (!isCredible) ignored('register');
          return isCredible;
        },
        failed,
      });
    this.#registers.set(site, store);
    return store;
  }

  /** Whether the history knows the owners. A register that is ahead of it comes again by gossip. */
  #mayBe(partition: PartitionId, { owners }: Register): boolean {
    const { homes, table } = this.ring.inForce;
    return partition < table.length && owners.length > 0 && owners.every((id) => homes.has(id));
  }

  #refresh(): void {
    const { inForce: ring } = this.ring;
    const placed = this.placements.of(this.#book.history);
    // A new address changes no ring, and a new ring costs time for each partition.
    const isSame =
      placed?.history === ring.history &&
      [ring, ...ring.otherSites].every(
        ({ site, registers }) => this.#registersOf(site.id).registers === registers,
      );
    if (!isSame) this.ring.replaceRing(this.#ring());
    this.#parts.changed();
  }

  #ring(): Ring {
    const placed = this.placements.of(this.#book.history);
    return ringOf(placed, (site) => this.#registersOf(site).registers, this.#parts.self);
  }

  #originOf({ history }: Book): Origin {
    const { digest } = this.#parts;
    const created = history.find(({ type }) => type === 'create');
    const text = created === undefined ? '' : JSON.stringify(created) + digestText([created], []);
    return {
      cluster: created === undefined ? '' : hexOf(digest.md5(utf8(text))).slice(0, 16),
      contextSecret: digest.keyed(utf8('coterie context'), utf8(text)),
    };
  }
}

type Issued = { readonly event: MembershipEvent; readonly awaited: (() => void)[] };
type Origin = { readonly cluster: string; readonly contextSecret: Uint8Array };

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
