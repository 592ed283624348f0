/**
 * Keeps the acceptors of each shard in step with the ring (RULES S6).
 *
 *   voting, and the ring wants others ──▶ proposes the successor
 *   named in a new epoch ───────────────▶ copies the rows, then votes
 *   holds rows, and is named no more ───▶ deletes them once a majority votes in the new epoch
 *   an owner, and not named ────────────▶ reminds the acceptors to ask for its disk
 */
import type { NodeId } from '../../core/base/ids.ts';
import { homeOfShard, isAmong, nextAcceptors, successorOf } from '../../core/strong/epochs.ts';
import type { Acceptor, Epoch, ShardId } from '../../core/strong/epochs.ts';
import * as forms from '../../wire/strong-forms.ts';
import { SUCCESSOR } from '../../wire/strong-messages.ts';
import type { StalledCopy } from '../../wire/strong-messages.ts';
import type { NodeBasics } from '../capability/capability.ts';
import { ShardCopy } from './shard-copy.ts';
import type { CopyDependencies } from './shard-copy.ts';
import { clearShard } from './shard-rows.ts';
import type { StrongRequests } from './strong-requests.ts';

export type EpochChangesDependencies = CopyDependencies &
  Pick<NodeBasics, 'send' | 'trace'> & { readonly requests: StrongRequests };

/** A shard pauses from its seal until its rows are copied, so only a few are changed at a time. */
const PROPOSALS_MAX = 8;
const COPIES_MAX = 32;
const REQUEST_MS = 3000;
/** Gossip rounds between two reminders. Each makes the acceptors wait for their turns anew. */
const REMINDER_ROUNDS = 10;

export class EpochChanges {
  readonly #dependencies: EpochChangesDependencies;
  readonly #copied: (shard: ShardId) => void;
  /** The disk of each node, as told over its present link. An entry is empty until the answer comes. */
  readonly #disks = new Map<NodeId, { disk?: string }>();
  readonly #busy = new Map<ShardId, 'proposing' | 'copying' | 'leaving'>();
  /** Shards whose last step failed, and waits for the next gossip round. */
  readonly #resting = new Set<ShardId>();
  /** For how many gossip rounds each shard has needed other acceptors. */
  readonly #overdue = new Map<ShardId, number>();
  /** Shards that may have rows but no votes, after a crash or a new disk name. */
  #unchecked: Set<ShardId> | undefined;
  /** The copies whose last attempt found too few sources. */
  readonly #stalled = new Map<ShardId, StalledCopy & { readonly epoch: number }>();
  #roundsUnnamed = 0;
  #isDue = false;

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

  /** Whether its node has another disk by now. False until that node, which is asked, has told. */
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
    if (node === this.#dependencies.self) this.#unchecked = undefined;
  }

  /**
   * `node` has objected that the epoch of `shard` names another disk than its own. It does so for
   * every request, so its disk is asked for again only if this node has believed otherwise.
   */
  heardOfOtherDisk(node: NodeId, shard: ShardId): void {
    const disk = this.#disks.get(node)?.disk;
    const acceptors = this.#dependencies.shards.epochOf(shard)?.acceptors ?? [];
    if (disk !== undefined && isAmong(acceptors, { node, disk })) this.forgetDiskOf(node);
  }

  /** Call once each gossip round. */
  round(): void {
    this.#remindOfDisk();
    this.#resting.clear();
    for (const [shard, rounds] of this.#overdue) this.#overdue.set(shard, rounds + 1);
    this.#step();
  }

  /** Takes the next steps soon, since something has changed. */
  wake(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#dependencies.clock.setTimeout(() => {
      this.#isDue = false;
      this.#step();
    }, 0);
  }

  /** The message that told of this node's new disk name may have been lost on a link that held. */
  #remindOfDisk(): void {
    const { self, send, shards } = this.#dependencies;
    const unnamed = shards.withoutVote.filter((shard) => shards.standingIn(shard) === 'other-disk');
    if (unnamed.length === 0 || ++this.#roundsUnnamed % REMINDER_ROUNDS !== 0) return;
    for (const node of new Set(
      unnamed.flatMap((shard) => shards.inReach(shards.epochOf(shard)!)),
    )) {
      if (node !== self) send(node, { type: 'strong.renamed' });
    }
  }

  #step(): void {
    const { rows, shards, state } = this.#dependencies;
    if (state() === 'draining' || state() === 'stopped') return;
    this.#unchecked ??= new Set(rows.epochs.keys());
    for (const [shard, epoch] of rows.epochs) {
      if (this.#busy.has(shard) || this.#resting.has(shard)) continue;
      const standing = shards.standingIn(shard);
      if (standing === 'voting') this.#review(shard, epoch);
      else if (standing === 'copying') this.#copy(shard, epoch.number);
      else if (rows.votes.has(shard)) this.#leave(shard, epoch);
      else if (this.#unchecked.delete(shard)) this.#clear(shard);
    }
  }

  #review(shard: ShardId, epoch: Epoch): void {
    const { self, ring, shards } = this.#dependencies;
    const owners = shards
      .ownersOf(shard)
      .map((node) => ({ node, disk: this.#diskOf(node), isRemoved: ring.isRemoved(node) }));
    const acceptors = nextAcceptors(epoch, owners);
    if (acceptors === undefined) return void this.#overdue.delete(shard);
    const rounds = this.#overdue.get(shard) ?? 0;
    this.#overdue.set(shard, rounds);
    // The later acceptors give the first ones time.
    const isTurn = rounds >= shards.inReach(epoch).indexOf(self);
    if (!isTurn || this.#count('proposing') >= PROPOSALS_MAX) return;
    const bytes = forms.encodeAs(forms.epoch, successorOf(epoch, acceptors));
    const seen = { version: 0, hasValue: false };
    this.#ask(shard, 'proposing', { type: 'put', value: { bytes, isTyped: false }, seen }, () =>
      this.#end(shard, shards.epochOf(shard) !== epoch),
    );
  }

  #copy(shard: ShardId, epoch: number): void {
    // S2: no vote comes before the event that rules out other first epochs.
    const isFounded = this.#dependencies.strongKeys.prefixes.founded.has(homeOfShard(shard));
    if ((epoch === 1 && !isFounded) || this.#count('copying') >= COPIES_MAX) return;
    this.#busy.set(shard, 'copying');
    this.#overdue.delete(shard);
    new ShardCopy(this.#dependencies, shard, (isCopied, silent) => {
      if (silent === undefined) this.#stalled.delete(shard);
      else this.#stalled.set(shard, { shard, epoch, silent });
      if (isCopied) this.#copied(shard);
      else this.#unchecked?.add(shard);
      this.#end(shard, isCopied);
    }).start();
  }

  /** A read in the new epoch succeeds only if a majority has copied the rows. */
  #leave(shard: ShardId, epoch: Epoch): void {
    const { shards } = this.#dependencies;
    if (this.#count('leaving') >= PROPOSALS_MAX) return;
    this.#overdue.delete(shard);
    this.#ask(shard, 'leaving', { type: 'get' }, (isDecided) => {
      if (isDecided && shards.epochOf(shard) === epoch) this.#clear(shard);
      else this.#end(shard, false);
    });
  }

  #clear(shard: ShardId): void {
    this.#busy.set(shard, 'leaving');
    clearShard(this.#dependencies, shard, () => this.#end(shard, true));
  }

  #ask(
    shard: ShardId,
    what: 'proposing' | 'leaving',
    command: Parameters<StrongRequests['firstTry']>[1],
    then: (isDecided: boolean) => void,
  ): void {
    const { requests, shards } = this.#dependencies;
    this.#busy.set(shard, what);
    const asked = requests.firstTry({ shard, key: SUCCESSOR }, command);
    const epoch = shards.epochOf(shard)!.number;
    requests.ask({ ...asked, epoch }, REQUEST_MS, ({ type }) => then(type === 'decided'));
  }

  #end(shard: ShardId, hasSucceeded: boolean): void {
    this.#busy.delete(shard);
    if (!hasSucceeded) this.#resting.add(shard);
    this.wake();
  }

  #count(what: string): number {
    let count = 0;
    for (const each of this.#busy.values()) if (each === what) count += 1;
    return count;
  }

  /** Undefined while it is not known, or the node is out of reach. */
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
