/**
 * Finds out whether this data directory was wiped, or restored from a backup or an image (RULES
 * C7). The node counts its commits of records on disk and tells its peers, which remember the count
 * on theirs. If a peer remembers more than the directory has, acknowledged writes may be missing:
 * the node then refills all its partitions.
 *
 *   this node ──progress: life, commits────▶ a peer   in the frame that says that something is durable
 *                                                     here, first on a link, and in each gossip round
 *   this node ◀──remembered: life, commits── a peer   until this comes: the peer has it on disk
 *
 * A peer that remembers an earlier life of the node answers with that instead, and keeps it until
 * the node says that it has compared it (`after`), since frames may be lost or late.
 *
 * So a coordinator that counts an acknowledgement knows how far the disk behind it was, in memory
 * at once and on disk with its next flush. Of writes that a node coordinates itself it tells the
 * peers in the next round of gossip, or at once if they are strict. A backup from a moment of which
 * no peer has written anything down is not recognised.
 */
import { ByteReader } from '../../../core/base/byte-reader.ts';
import { ByteWriter } from '../../../core/base/byte-writer.ts';
import { isNodeId, isStartId } from '../../../core/base/ids.ts';
import type { NodeId, StartId } from '../../../core/base/ids.ts';
import type { Storage, StorageOp } from '../../../ports/storage.ts';
import type { Trace } from '../../../ports/trace.ts';
import { decodeCbor, encodeCbor } from '../../../wire/cbor.ts';
import type { DiskAge, DiskAgeGossip, PeerMessage } from '../../../wire/peer-messages.ts';
import { Lives } from './lives.ts';
import { META } from './meta-rows.ts';

export type WitnessParts = {
  readonly start: StartId;
  readonly storage: Storage;
  readonly trace: Trace;
  /** This directory lacks commits of an earlier life: no partition counts as complete. */
  readonly behind: () => void;
  /** Asks for a commit by the next flush. */
  readonly wantsCommit: () => void;
};

type Memories = ReadonlyMap<NodeId, DiskAge>;

/** Operations to add to a commit, and a function to call once it is durable. */
export type CountedCommit = { readonly ops: readonly StorageOp[]; readonly durable: () => void };

export class Witness {
  readonly #parts: WitnessParts;
  readonly #atStart: number;
  readonly #lives: Lives;
  /** The progress that each peer has told; `#kept` is as much of that as is on disk here. */
  readonly #remembered: Map<NodeId, DiskAge>;
  #kept: Memories;
  /** The progress of this life that each peer has on its disk. */
  readonly #confirmed = new Map<NodeId, number>();
  /** The earlier life that each peer remembered and this node has compared. */
  readonly #judged = new Map<NodeId, StartId>();
  /** The same, while it is not durable yet that something was lacking. */
  readonly #unsettled = new Map<NodeId, StartId>();
  #commits: number;
  #durable: number;
  #written: number;
  /** Whether this life is listed on disk: only then may peers hear of it. */
  #isNamed = false;
  #isBehind = false;
  #learned = false;

  constructor(parts: WitnessParts) {
    this.#parts = parts;
    const { storage, start } = parts;
    const bytes = storage.get('meta', META.progress);
    this.#atStart = bytes === undefined ? 0 : new ByteReader(bytes).varint();
    this.#commits = this.#durable = this.#written = this.#atStart;
    this.#lives = new Lives(storage, start, this.#atStart);
    this.#remembered = decodeMemories(storage.get('meta', META.remembered));
    this.#kept = new Map(this.#remembered);
  }

  /** Whether this life found its directory behind. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** Counts a commit that is about to begin; `records`: it carries records or hints. */
  commit(carries: 'records' | 'none'): CountedCommit {
    if (carries === 'records') this.#commits += 1;
    const commits = this.#commits;
    const ops: StorageOp[] = [...this.#lives.takeOps()];
    if (commits > this.#written) {
      const writer = new ByteWriter();
      writer.varint(commits);
      ops.push({ type: 'put', table: 'meta', key: META.progress, value: writer.take() });
      this.#written = commits;
    }
    const kept = this.#learned ? new Map(this.#remembered) : undefined;
    if (kept !== undefined) {
      ops.push({ type: 'put', table: 'meta', key: META.remembered, value: encodeMemories(kept) });
      this.#learned = false;
    }
    const settled = [...this.#unsettled];
    return {
      ops,
      durable: () => {
        this.#isNamed = true;
        this.#durable = Math.max(this.#durable, commits);
        this.#kept = kept ?? this.#kept;
        for (const [peer, life] of settled) {
          if (this.#unsettled.get(peer) === life) this.#unsettled.delete(peer);
          this.#judged.set(peer, life);
        }
      },
    };
  }

  /** A new link may lead to a new life of the peer, which may have lost what it had confirmed. */
  met(peer: NodeId): void {
    this.#confirmed.delete(peer);
  }

  /** For a new link: what this node remembers of the peer, and what the peer should remember. */
  greetingOf(peer: NodeId): readonly DiskAgeGossip[] {
    const memory = this.#remembered.get(peer);
    const words = memory === undefined ? [] : [{ type: 'remembered', ...memory } as const];
    return [...words, ...this.progressFor(peer)];
  }

  /** This node's progress, unless `peer` has it on disk. */
  progressFor(peer: NodeId): readonly DiskAgeGossip[] {
    if (this.#durable <= (this.#confirmed.get(peer) ?? 0)) return [];
    if (!this.#isNamed) {
      this.#parts.wantsCommit();
      return [];
    }
    const after = this.#judged.get(peer);
    const told = { type: 'progress', start: this.#parts.start, commits: this.#durable } as const;
    return [after === undefined ? told : { ...told, after }];
  }

  /** The progress that must go with `messages` if they tell a peer that something is durable here. */
  besides(peer: NodeId, messages: readonly PeerMessage[]): readonly DiskAgeGossip[] {
    return messages.some(saysDurable) ? this.progressFor(peer) : [];
  }

  /** Takes a peer's message and returns the answer, if any. */
  hear(from: NodeId, message: DiskAgeGossip): DiskAgeGossip | undefined {
    if (message.type === 'remembered') {
      this.#compare(from, message);
      return undefined;
    }
    const { start, commits, after } = message;
    const held = this.#remembered.get(from);
    const isAnother = held !== undefined && held.start !== start;
    // It has not compared yet what this node remembers of its earlier life.
    if (isAnother && held.start !== after) return { type: 'remembered', ...held };
    if (isAnother || held === undefined || held.commits < commits) {
      this.#remembered.set(from, { start, commits });
      this.#learned = true;
    }
    const kept = this.#kept.get(from);
    if (kept?.start === start && kept.commits >= commits) return { type: 'remembered', ...kept };
    // Not counted as progress, of which the peers would have to be told in turn.
    if (this.#learned) this.#parts.wantsCommit();
    return undefined;
  }

  #compare(from: NodeId, { start, commits }: DiskAge): void {
    if (start === this.#parts.start) {
      this.#confirmed.set(from, commits);
      return;
    }
    if (this.#lives.has(start, commits)) {
      if (!this.#unsettled.has(from)) this.#judged.set(from, start);
      return;
    }
    this.#lives.makeUpFor(start);
    this.#unsettled.set(from, start);
    // Stay ahead of what any peer remembers, also after the next start.
    this.#commits = Math.max(this.#commits, commits);
    this.#parts.wantsCommit();
    if (this.#isBehind) return;
    this.#isBehind = true;
    const facts = { peer: from, remembered: commits, found: this.#atStart };
    this.#parts.trace.log('warn', 'disk.behind', facts);
    this.#parts.behind();
  }
}

/** Whether `message` says that something is on this node's disk. */
const saysDurable = (message: PeerMessage): boolean =>
  DURABLE.has(message.type) || (message.type === 'written' && message.durable);

const DURABLE: ReadonlySet<PeerMessage['type']> = new Set([
  'delivered',
  'surrendered',
  'offer.answered',
  'compared',
  'fence.up',
  'strong.accepted',
]);

const encodeMemories = (memories: Memories): Uint8Array =>
  encodeCbor([...memories].map(([node, { start, commits }]) => [node, start, commits]));

export const decodeMemories = (bytes: Uint8Array | undefined): Map<NodeId, DiskAge> => {
  const memories = new Map<NodeId, DiskAge>();
  const rows = bytes === undefined ? [] : (decodeCbor(bytes) as readonly (readonly unknown[])[]);
  for (const [node, start, commits] of rows) {
    if (!isNodeId(node) || !isStartId(start) || typeof commits !== 'number') continue;
    memories.set(node, { start, commits });
  }
  return memories;
};
