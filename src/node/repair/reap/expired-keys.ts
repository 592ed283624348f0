/**
 * Deletes expired typed keys in batches (RULES A18). A renewal was acknowledged by W nodes of one
 * site, which may have been fallbacks. So every node is asked, and a key is deleted only if none
 * objects and fewer than W in each site have failed to confirm.
 */
import { Deadline } from '../../../core/base/deadline.ts';
import type { DeadlineClock } from '../../../core/base/deadline.ts';
import { sameBytes } from '../../../core/base/bytes.ts';
import { hexOf } from '../../../core/base/ids.ts';
import type { Key, NodeId, PartitionId, PutId } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import { removedState } from '../../../core/datatypes/expired.ts';
import { MissingSegment, orMissing } from '../../../core/datatypes/segments/segment.ts';
import { decodeRecord, encodeRecord, valueBytesIn } from '../../../core/record/record-bytes.ts';
import { EMPTY_RECORD, merge, sameRecord } from '../../../core/record/record.ts';
import type { RecordOfKey } from '../../../core/record/record.ts';
import { segmentBytesIn } from '../../../core/record/segment-list.ts';
import type { ExpiredEntry, ExpiryAnswer, ExpiryQuestion } from '../../../wire/expiry-messages.ts';
import type { DeskParts } from '../../requests/background/desk-parts.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { Nursery } from '../../requests/coordinator/nursery.ts';
import { defaultsOf } from '../../requests/coordinator/prefix-defaults.ts';
import type { PrefixDefaults } from '../../requests/coordinator/prefix-defaults.ts';
import type { Router } from '../../requests/coordinator/router.ts';
import type { ClusterMap } from '../../cluster/membership/cluster-map.ts';
import type { PeerClocks } from '../../cluster/peers/peer-clocks.ts';
import { nodesIn } from '../../runtime/ring/rings.ts';
import type { SiteRing } from '../../runtime/ring/rings.ts';
import { loadAhead, needsLoadAhead } from '../../storage/collections/load-ahead.ts';
import type { LoadAheadDependencies } from '../../storage/collections/load-ahead.ts';

export type ExpiredKeysDependencies = DeskParts &
  LoadAheadDependencies &
  Pick<NodeBasics, 'random' | 'trace' | 'send' | 'state'> & {
    readonly map: ClusterMap;
    readonly clocks: PeerClocks;
    readonly nursery: Nursery;
    readonly router: Pick<Router, 'shared'>;
    readonly stalls: DeadlineClock;
    readonly prefixDefaults: PrefixDefaults;
  };

type Candidate = ExpiredEntry & {
  readonly partition: PartitionId;
  readonly owners: readonly NodeId[];
  readonly segmentBytes: number;
  readonly confirmedBy: Set<NodeId>;
};

/** A batch ends at this many bytes of records, which each owner reads in one turn. */
const BATCH_BYTES = knob('expiry.batchBytes', 4 * 2 ** 20, [1, 500]);
const KEYS_PER_STEP = knob('expiry.stepKeys', 32, [1, 2]);
/** Each owner reads the segments that a removal replaces (L4), so a step also ends at this size. */
const SEGMENT_BYTES_PER_STEP = knob('expiry.stepSegmentBytes', 4 * 2 ** 20, [1]);

export class ExpiredKeys {
  readonly #dependencies: ExpiredKeysDependencies;
  readonly #batch = new Map<Key, Candidate>();
  readonly #nodesOfSite = new WeakMap<SiteRing, readonly NodeId[]>();
  #bytes = 0;
  /** The number of the open question. */
  #question: number | undefined;
  #removed = 0;
  #isLoading = false;

  constructor(dependencies: ExpiredKeysDependencies) {
    this.#dependencies = dependencies;
  }

  /** Keys that this node has deleted since it started. */
  get removed(): number {
    return this.#removed;
  }

  get isEmpty(): boolean {
    return this.#batch.size === 0;
  }

  get isFull(): boolean {
    const { batchMax } = this.#dependencies.config.reap;
    return !this.isEmpty && (this.#batch.size >= batchMax || this.#bytes >= BATCH_BYTES.value);
  }

  /** Takes a key into the batch, unless too many nodes are down to confirm it. */
  add(key: Key, partition: PartitionId, record: RecordOfKey, expiredAt: number): void {
    const { ring } = this.#dependencies;
    if (!this.#areEnough(key, partition, (node) => this.#mayAnswer(node))) return;
    const header = encodeRecord(record, 'header');
    this.#bytes =
      (this.isEmpty ? 0 : this.#bytes) + key.length + header.length + valueBytesIn(record);
    const owners = ring.ownersInAllSites(partition);
    const [segmentBytes, confirmedBy] = [segmentBytesIn(record), new Set<NodeId>()];
    this.#batch.set(key, { key, header, expiredAt, partition, owners, segmentBytes, confirmedBy });
  }

  /** Asks each node about the keys that it owns, or about the others. Returns the peers asked. */
  ask(whom: 'others' | 'owners'): readonly NodeId[] {
    const { self, ring, map, nextNumber, send } = this.#dependencies;
    const request = (this.#question = nextNumber());
    const asOwner = whom === 'owners';
    const history = map.historyDigest();
    const asked: NodeId[] = [];
    for (const node of new Set([...ring.nodes(), ...ring.leavers()])) {
      const entries = [...this.#batch.values()].filter(
        (it) => it.owners.includes(node) === asOwner,
      );
      if (entries.length === 0 || !this.#mayAnswer(node)) continue;
      const question = { type: 'expiry.ask', request, history, asOwner, entries } as const;
      if (node === self) this.answered(self, this.answerTo(question));
      else {
        send(node, question);
        asked.push(node);
      }
    }
    return asked;
  }

  answerTo({ request, history, asOwner, entries }: ExpiryQuestion): ExpiryAnswer {
    const { clocks, completeness, config, map, replica, ring } = this.#dependencies;
    const hasSameMembers = sameBytes(history, map.historyDigest());
    const confirmed: Key[] = [];
    const objected: Key[] = [];
    for (const { key, header, expiredAt } of entries) {
      const asked = decodeRecord(header);
      const merged = merge(asked, replica.read(key) ?? EMPTY_RECORD, config.replica.record);
      const { partition } = ring.placeOf(key);
      // A node whose clock has not reached the expiry could still renew the key.
      if (!hasSameMembers || !sameRecord(merged, asked) || clocks.nowMs() < expiredAt) {
        objected.push(key);
      } else if (!asOwner || (ring.isOwner(partition) && completeness.isComplete(partition))) {
        confirmed.push(key);
      }
    }
    return { type: 'expiry.answer', request, confirmed, objected };
  }

  /** Returns whether this answers the open question. An objection counts even if it is late. */
  answered(from: NodeId, { request, confirmed, objected }: ExpiryAnswer): boolean {
    for (const key of objected) this.#batch.delete(key);
    if (request !== this.#question) return false;
    for (const key of confirmed) this.#batch.get(key)?.confirmedBy.add(from);
    return true;
  }

  /** Takes some keys out of the batch, and deletes those that enough nodes have confirmed. */
  removeSome(): void {
    this.#question = undefined;
    let bytes = 0;
    for (const candidate of [...this.#batch.values()].slice(0, KEYS_PER_STEP.value)) {
      if (this.#isLoading) return;
      if (needsLoadAhead(candidate.segmentBytes)) this.#loadAndRemove(candidate);
      else this.#remove(candidate);
      bytes += candidate.segmentBytes;
      if (bytes >= SEGMENT_BYTES_PER_STEP.value) return;
    }
  }

  /** The key stays in the batch meanwhile, so that a late objection still counts. */
  #loadAndRemove(candidate: Candidate): void {
    const { replica, trace } = this.#dependencies;
    const { key } = candidate;
    const record = replica.read(key) ?? EMPTY_RECORD;
    const isWanted = (): boolean => this.#batch.get(key) === candidate;
    this.#isLoading = true;
    loadAhead(this.#dependencies, { key, record, isWanted }, (release) => {
      this.#isLoading = false;
      try {
        if (isWanted()) this.#remove(candidate);
      } catch (error) {
        trace.log('error', 'coordinator.crashed', { key, error: String(error) });
      }
      release();
    });
  }

  #remove({ key, header, partition, confirmedBy }: Candidate): void {
    const { config, nursery, random, replica, router, stalls, state, trace } = this.#dependencies;
    this.#batch.delete(key);
    if (!this.#areEnough(key, partition, (node) => confirmedBy.has(node))) return;
    // Half of the coordinators are left to clients.
    if (state() !== 'serving' || nursery.alive >= config.coordinatorsMax / 2) return;
    if (!sameRecord(replica.read(key) ?? EMPTY_RECORD, decodeRecord(header))) return;
    const putId = hexOf(random.bytes(8)) as PutId;
    const minted = orMissing(() => {
      const open = replica.openState(key, putId, EMPTY_RECORD);
      return open.mintNext(removedState(open.state, open.write));
    });
    if (minted instanceof MissingSegment || minted.type === 'refused') return;
    this.#removed += 1;
    trace.log('debug', 'delete.expired', { key });
    const deadline = new Deadline(stalls, config.requestTimeoutMs);
    const write = { key, putId, minted, w: 1, dw: 0, strict: false, deadline };
    router.shared.replicate(write, [], () => undefined);
  }

  /** Whether any W nodes of one site include one that `counts`. */
  #areEnough(key: Key, partition: PartitionId, counts: (node: NodeId) => boolean): boolean {
    const { config, prefixDefaults, ring } = this.#dependencies;
    const w = Math.min(config.defaultW, defaultsOf(prefixDefaults, key).w ?? Infinity);
    const isEnoughIn = (site: SiteRing): boolean => {
      if (!this.#nodesOfSite.has(site)) this.#nodesOfSite.set(site, nodesIn(site));
      const missing = this.#nodesOfSite.get(site)!.filter((node) => !counts(node));
      return missing.length < Math.min(w, site.table[partition]?.length || site.n);
    };
    return ring.sites().every(isEnoughIn) && ring.leavers().every(counts);
  }

  /** The health of a leaver that owns nothing is not judged. */
  #mayAnswer(node: NodeId): boolean {
    const { ring } = this.#dependencies;
    return ring.healthOf(node) !== 'down' || !ring.nodes().includes(node);
  }
}
