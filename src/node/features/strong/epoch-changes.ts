/**
 * Finds and makes the change that each shard needs, for `actors/epoch-changes.ts` (RULES S6).
 *
 *   voting, and the ring wants others ──▶ proposes the successor
 *   named in a new epoch ───────────────▶ copies the rows, then votes
 *   holds rows, and is named no more ───▶ deletes them once a majority votes in the new epoch
 *   an owner, and not named ────────────▶ reminds the acceptors to ask for its disk
 */
import type { EpochChangesPorts, Waits } from '../../../../actors/epoch-changes.ts';
import type { After, Change, Reply, ShardChangeEvent } from '../../../../actors/shard-change.ts';
import type { NodeId } from '../../../core/base/ids.ts';
import { knob } from '../../../core/base/knobs.ts';
import { homeOfShard, isAmong, nextAcceptors, successorOf } from '../../../core/strong/epochs.ts';
import type { Acceptor, Epoch, ShardId } from '../../../core/strong/epochs.ts';
import * as forms from '../../../wire/strong-forms.ts';
import { SUCCESSOR } from '../../../wire/strong-messages.ts';
import type { StalledCopy } from '../../../wire/strong-messages.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { Calls } from './calls.ts';
import { ShardCopy } from './shard-copy.ts';
import type { CopyDependencies } from './shard-copy.ts';
import { PAGE_ROWS } from './shard-rows.ts';
import type { StrongRequests } from './strong-requests.ts';

export type EpochChangesDependencies = CopyDependencies &
  Pick<NodeBasics, 'send' | 'tell'> & { readonly calls: Calls; readonly requests: StrongRequests };

/**
 * A shard is unavailable from its seal until a majority has copied its rows, and concurrent copies
 * slow each other down. So a node proposes a successor only while it takes part in fewer changes
 * than this.
 */
const CHANGES_MAX = knob('epochs.changes', 2, [1]);
/** The limit on concurrent changes of each of the kinds `copy`, `leave` and `clear`. */
const COPIES_MAX = knob('epochs.copies', 32, [1, 2]);
const REQUEST_MS = 3000;

export class EpochChanges implements EpochChangesPorts {
  readonly #dependencies: EpochChangesDependencies;
  readonly #copied: (shard: ShardId) => void;
  /**
   * The disk name that each node has reported over its current link. An entry is empty until the
   * answer arrives.
   */
  readonly #disks = new Map<NodeId, { disk?: string }>();
  /** Shards that may have rows but no votes, after a crash or a new disk name. */
  #unchecked: Set<ShardId> | undefined;
  /** The copies whose last attempt found too few sources. */
  readonly #stalled = new Map<ShardId, StalledCopy & { readonly epoch: number }>();

  constructor(dependencies: EpochChangesDependencies, copied: (shard: ShardId) => void) {
    this.#dependencies = dependencies;
    this.#copied = copied;
  }

  /** Whether no shard needs this node. */
  get isSpare(): boolean {
    const { self, rows } = this.#dependencies;
    const isNamed = ({ acceptors }: Epoch): boolean => acceptors.some(({ node }) => node === self);
    return rows.votes.size === 0 && ![...rows.epochs.values()].some(isNamed);
  }

  get stalled(): readonly StalledCopy[] {
    const { shards } = this.#dependencies;
    return [...this.#stalled.values()].filter(
      ({ shard, epoch }) => shards.standingIn(shard, epoch) === 'copying',
    );
  }

  /** Whether the acceptor's node has another disk now. False until that node has answered. */
  isLost({ node, disk }: Acceptor): boolean {
    return (this.#diskOf(node) ?? disk) !== disk;
  }

  /** The shards in which this node abstains on the next epoch. */
  get doubtful(): readonly ShardId[] {
    const { rows, shards } = this.#dependencies;
    return [...rows.votes.keys()].filter((shard) => {
      const row = shards.standingIn(shard) === 'voting' ? rows.rowOf(shard, SUCCESSOR) : undefined;
      return row === 'damaged' || row?.isDoubtful === true;
    });
  }

  /** `node` may have another disk by now. */
  forgetDiskOf(node: NodeId): void {
    this.#disks.delete(node);
    if (node === this.#dependencies.self) this.recheckRows();
  }

  /**
   * Handles the objection of `node` that the epoch of `shard` does not name its disk. The node
   * objects to every request, so it is asked for its disk name only if the cached name contradicts
   * the objection.
   */
  heardOfOtherDisk(node: NodeId, shard: ShardId): void {
    const disk = this.#disks.get(node)?.disk;
    const acceptors = this.#dependencies.shards.epochOf(shard)?.acceptors ?? [];
    if (disk !== undefined && isAmong(acceptors, { node, disk })) this.forgetDiskOf(node);
  }

  /** Schedules a review of the shards. */
  wake(): void {
    this.#dependencies.tell('epochChanges', { type: 'shards.changed' });
  }

  hasPrefixes(): boolean {
    return this.#dependencies.strongKeys.prefixes.declared.length > 0;
  }

  recheckRows(): void {
    this.#unchecked = undefined;
  }

  /** Announces this node's new disk name again, since a live link can also lose a message. */
  remindOfDisk(): void {
    const { self, send, shards } = this.#dependencies;
    const unnamed = shards.withoutVote.filter((shard) => shards.standingIn(shard) === 'other-disk');
    for (const node of new Set(
      unnamed.flatMap((shard) => shards.inReach(shards.epochOf(shard)!)),
    )) {
      if (node !== self) send(node, { type: 'strong.renamed' });
    }
  }

  review({ round, busy, failed, resting, overdue: before }: Waits): void {
    const { self, rows, shards, strongKeys, tell } = this.#dependencies;
    if (this.#isStopping) return;
    this.#unchecked ??= new Set(rows.epochs.keys());
    const skipped = new Set([...resting, ...busy.map(({ shard }) => shard)]);
    const overdue = { ...before };
    const [few, many] = [CHANGES_MAX.value, COPIES_MAX.value];
    const room = { propose: few, copy: many, leave: many, clear: many };
    for (const { kind } of busy) room[kind] -= 1;
    const changes: Change[] = [];
    const proposals: Change[] = [];
    const begin = (change: Change): void => {
      if (room[change.kind]-- <= 0) return;
      if (change.kind === 'clear') this.#unchecked?.delete(change.shard);
      changes.push(change);
    };
    for (const [shard, epoch] of rows.epochs) {
      if (skipped.has(shard)) continue;
      delete overdue[shard];
      const standing = shards.standingIn(shard);
      if (standing === 'voting') {
        const successor = this.#successorOf(shard, epoch);
        if (successor === undefined) continue;
        const since = (overdue[shard] = before[shard] ?? round);
        // Each acceptor waits one more round than the acceptor before it, so that proposals rarely
        // compete.
        const isTurn = round - since >= shards.inReach(epoch).indexOf(self);
        if (isTurn) proposals.push({ kind: 'propose', shard, epoch, successor });
      } else if (standing === 'copying') {
        // S2: do not vote before the event `strong-founded`, which rules out other first epochs.
        const isFounded = strongKeys.prefixes.founded.has(homeOfShard(shard));
        if (epoch.number > 1 || isFounded) begin({ kind: 'copy', shard, epoch });
      } else if (rows.votes.has(shard)) begin({ kind: 'leave', shard, epoch });
      else if (this.#unchecked?.has(shard)) begin({ kind: 'clear', shard, epoch });
    }
    // A shard that has failed before may lack its majority for long, and must not hold up the others.
    room.propose -= [...busy, ...changes].filter(
      ({ kind, shard }) => (kind === 'copy' || kind === 'leave') && !failed.includes(shard),
    ).length;
    // Shards that have never failed come first, and the others take turns.
    proposals.toSorted((a, b) => failed.indexOf(a.shard) - failed.indexOf(b.shard)).forEach(begin);
    if (changes.length + Object.keys({ ...before, ...overdue }).length === 0) return;
    tell('epochChanges', { type: 'shards.reviewed', changes, overdue });
  }

  copyFor(change: Change): ShardCopy {
    return new ShardCopy(this.#dependencies, change);
  }

  propose(change: Change, reply: Reply): void {
    const value = { bytes: forms.encodeAs(forms.epoch, change.successor!), isTyped: false };
    this.#ask(change, { type: 'put', value, seen: { version: 0, hasValue: false } }, (isLatest) =>
      reply({ type: isLatest ? 'change.failed' : 'change.done' }),
    );
  }

  /** A read in the new epoch succeeds only if a majority has copied the rows. */
  confirm(change: Change, reply: Reply): void {
    this.#ask(change, { type: 'get' }, (isLatest, isDecided) =>
      reply({ type: isLatest && isDecided ? 'majority.votes' : 'change.failed' }),
    );
  }

  dropVotes({ shard }: Change): void {
    this.#dependencies.rows.setVotes(shard, undefined);
  }

  awaitDurable(reply: Reply): void {
    this.#dependencies.rows.whenAllDurable(() => reply({ type: 'rows.durable' }), 'step');
  }

  deletePage({ shard }: Change, reply: Reply): void {
    const { rows } = this.#dependencies;
    if (this.#isStopping) return reply({ type: 'change.failed' });
    const stored = rows.page(shard, undefined, PAGE_ROWS.value);
    for (const each of stored) rows.remove(shard, each);
    reply({ type: stored.length === 0 ? 'rows.none' : 'rows.deleted' });
  }

  askPage({ shard, epoch }: Change, source: NodeId, after: After, reply: Reply): void {
    const call = { type: 'page', shard, epoch, after } as const;
    this.#dependencies.calls.ask(source, call, (page) => reply({ type: 'page.heard', page }));
  }

  end({ kind, shard, epoch }: Change, last: ShardChangeEvent): void {
    const hasFailed = last.type === 'change.failed';
    if (kind === 'copy') {
      if (!hasFailed || last.silent === undefined) this.#stalled.delete(shard);
      else this.#stalled.set(shard, { shard, epoch: epoch.number, silent: last.silent });
      if (hasFailed) this.#unchecked?.add(shard);
      else this.#copied(shard);
    }
    this.#dependencies.tell('epochChanges', { type: 'change.ended', shard, hasFailed });
  }

  get #isStopping(): boolean {
    return ['draining', 'stopped'].includes(this.#dependencies.state());
  }

  #successorOf(shard: ShardId, epoch: Epoch): Epoch | undefined {
    const { ring, shards } = this.#dependencies;
    const owners = shards
      .ownersOf(shard)
      .map((node) => ({ node, disk: this.#diskOf(node), isRemoved: ring.isRemoved(node) }));
    const acceptors = nextAcceptors(epoch, owners);
    return acceptors && successorOf(epoch, acceptors);
  }

  /**
   * Runs `command` on the register that holds the next epoch. `isLatest` is true if this node still
   * knows no later epoch when the answer arrives.
   */
  #ask(
    { shard, epoch }: Change,
    command: Parameters<StrongRequests['firstTry']>[1],
    then: (isLatest: boolean, isDecided: boolean) => void,
  ): void {
    const { requests, shards } = this.#dependencies;
    const asked = requests.firstTry({ shard, key: SUCCESSOR }, command);
    requests.ask({ ...asked, epoch: epoch.number }, REQUEST_MS, ({ type }) =>
      then(shards.epochOf(shard) === epoch, type === 'decided'),
    );
  }

  /** Returns the disk name of `node`, or undefined if it is unreachable or has yet to answer. */
  #diskOf(node: NodeId): string | undefined {
    const { calls, shards } = this.#dependencies;
    if (!shards.isInReach(node)) return undefined;
    const known = this.#disks.get(node);
    if (known !== undefined) return known.disk;
    const entry: { disk?: string } = {};
    this.#disks.set(node, entry);
    calls.ask(node, { type: 'survey' }, (answer) => {
      // The answer to a question from before `forgetDiskOf` may name the former disk.
      if (this.#disks.get(node) !== entry) return;
      if (answer.type !== 'survey') return void this.#disks.delete(node);
      entry.disk = answer.disk;
      this.wake();
    });
    return undefined;
  }
}
