/** This node as an acceptor: it applies `core/strong/acceptor.ts` to its disk (RULES S3, S6, S7). */
import type { Key } from '../../../core/base/ids.ts';
import {
  DAMAGED_ROW,
  accept,
  afterDamage,
  afterReaping,
  promise,
} from '../../../core/strong/acceptor.ts';
import type { Objection, Row } from '../../../core/strong/acceptor.ts';
import { NO_STAMP, compareStamps } from '../../../core/strong/ballots.ts';
import type { Stamp } from '../../../core/strong/ballots.ts';
import type { ShardId } from '../../../core/strong/epochs.ts';
import { withDropped } from '../../../core/strong/recent.ts';
import type { Round } from '../../../wire/peer-messages.ts';
import { decodeAs, decodeRegister, epoch, stateIn } from '../../../wire/strong-forms.ts';
import { SUCCESSOR } from '../../../wire/strong-messages.ts';
import type {
  AcceptorAnswer,
  AcceptorQuestion,
  Call,
  CallAnswer,
  InShard,
} from '../../../wire/strong-messages.ts';
import type { NodeBasics } from '../../runtime/capability/capability.ts';
import type { ReapRounds } from '../../requests/replica/reap-rounds.ts';
import type { RecordStore } from '../../storage/store/record-store.ts';
import type { Published } from './published.ts';
import type { Shards } from './shards.ts';
import type { StrongStore } from './strong-store.ts';

export type AcceptorDependencies = Pick<NodeBasics, 'trace'> & {
  readonly store: Pick<RecordStore, 'refusalOf'>;
  readonly rounds: Pick<ReapRounds, 'current'>;
  readonly rows: StrongStore;
  readonly shards: Shards;
  readonly published: Published;
};

const NO_VALUE = new Uint8Array(0);

export class AcceptorService {
  readonly #dependencies: AcceptorDependencies;
  /**
   * Keys whose rows may not be agreed, by shard and key. `lately` has those noted in this gossip
   * round, and `before` those of the previous round.
   */
  #unsettled = { lately: new Map<string, InShard>(), before: new Map<string, InShard>() };

  constructor(dependencies: AcceptorDependencies) {
    this.#dependencies = dependencies;
  }

  /** `reply` may be called within this call. Returns the objection, if that is the answer. */
  ask(question: AcceptorQuestion, reply: (answer: AcceptorAnswer) => void): Objection | undefined {
    const { rows, shards } = this.#dependencies;
    const { request, shard, key } = question;
    const standing = shards.standingIn(shard, question.epoch);
    const answer = standing === 'voting' ? this.#vote(question) : standing;
    if (typeof answer === 'object') {
      rows.whenDurable(shard, key, () => reply(answer));
      return undefined;
    }
    const promised = rows.votes.get(shard)?.promised.number ?? 0;
    reply({ type: 'strong.objected', request, shard, objection: answer, promised });
    return answer;
  }

  #vote(question: AcceptorQuestion): AcceptorAnswer | Objection {
    const { rows, store } = this.#dependencies;
    const { request, shard, key } = question;
    const row = this.rowOf(shard, key);
    const held = rows.votes.get(shard)!;
    if (question.type === 'strong.accept') {
      const { stamp, value } = question;
      if (!this.#hasRoomFor(key, value)) return 'full';
      const votes = accept(held, row, stamp);
      if (votes === 'preempted') return votes;
      rows.setVotes(shard, votes);
      rows.put(shard, key, { stamp, value, isDoubtful: false });
      this.unsettle(shard, key);
      return { type: 'strong.accepted', request };
    }
    if (row?.isDoubtful === true) return 'doubtful';
    const { stamp = NO_STAMP, value = NO_VALUE } = row ?? {};
    if (question.type === 'strong.read') {
      const state = question.wantsState ? stateIn(value) : undefined;
      return { type: 'strong.seen', request, stamp, state };
    }
    const votes = promise(held, question.ballot);
    if (votes === 'preempted') return votes;
    // A promise that cannot be saved would hold up this acceptor's answers to all reads.
    if (votes !== held && store.refusalOf('delete')?.code === 'INSUFFICIENT_STORAGE') return 'full';
    rows.setVotes(shard, votes);
    return { type: 'strong.promised', request, stamp, value, floor: votes.floor };
  }

  /** A14: a full disk still accepts deletes, and the proposal of the next epoch. */
  #hasRoomFor(key: Key, value: Uint8Array): boolean {
    const { store } = this.#dependencies;
    if (store.refusalOf('put') === undefined) return true;
    const addsValue = key !== SUCCESSOR && stateIn(value).value !== undefined;
    return !addsValue && store.refusalOf('delete') === undefined;
  }

  /**
   * Returns a key's row in a shard where this node votes. A damaged or lost row is replaced by a
   * doubtful one.
   */
  rowOf(shard: ShardId, key: Key): Row | undefined {
    const { rows, published, trace } = this.#dependencies;
    const row = rows.rowOf(shard, key);
    const votes = rows.votes.get(shard)!;
    const isLost = row === undefined && key !== SUCCESSOR && published.needsRow(key, votes.floor);
    if (row !== 'damaged' && !isLost) return row;
    trace.log('error', 'strong.damaged', { shard, key });
    rows.setVotes(shard, afterDamage(votes));
    rows.put(shard, key, DAMAGED_ROW);
    this.unsettle(shard, key);
    return DAMAGED_ROW;
  }

  /** Learns that the proposal `stamp` is agreed, and publishes it if this node has accepted it. */
  learn({ shard, key }: InShard, stamp: Stamp, round: Round): void {
    const { rows, shards, published } = this.#dependencies;
    const row = rows.rowOf(shard, key);
    if (!isOfStamp(row, stamp)) return;
    this.#unsettled.lately.delete(`${shard}\0${key}`);
    this.#unsettled.before.delete(`${shard}\0${key}`);
    const state = stateIn(row.value);
    if (key !== SUCCESSOR) published.store(key, state, round);
    else if (state.value) shards.announce([{ shard, epoch: decodeAs(epoch, state.value.bytes) }]);
  }

  tellStamps(
    { shard, epoch: asked, keys }: Extract<Call, { readonly type: 'stamps' }>,
    answer: (answer: CallAnswer) => void,
  ): void {
    const { rows, shards } = this.#dependencies;
    if (shards.standingIn(shard, asked) !== 'voting') return answer({ type: 'not now' });
    const stamps = keys.map((key) => {
      const row = this.rowOf(shard, key);
      return row?.isDoubtful === false ? row.stamp : NO_STAMP;
    });
    rows.whenAllDurable(() => answer({ type: 'stamps', stamps }), 'reply');
  }

  /** S7: purges a tombstone, once all acceptors are known to hold the delete `stamp`. */
  reap({ shard, key }: InShard, stamp: Stamp): void {
    const { rows, shards, published, rounds } = this.#dependencies;
    const row = rows.rowOf(shard, key);
    if (shards.standingIn(shard, stamp.epoch) !== 'voting' || !isOfStamp(row, stamp)) return;
    const { state, recent } = decodeRegister(row.value);
    if (published.isBehind(key, state)) published.store(key, state, rounds.current);
    const forgotten = withDropped(recent.forgotten, recent.writes);
    const floor = { stamp, version: state.version, forgotten };
    const votes = afterReaping(rows.votes.get(shard)!, floor);
    // Keep the row if the published record still needs it. A former replica no longer updates that
    // record, so the row would later seem lost.
    if (published.needsRow(key, votes.floor)) return;
    rows.setVotes(shard, votes);
    rows.put(shard, key, undefined);
  }

  /** Notes that `key` needs a write-back, unless this node hears soon that its row is agreed. */
  unsettle(shard: ShardId, key: Key): void {
    this.#unsettled.before.delete(`${shard}\0${key}`);
    this.#unsettled.lately.set(`${shard}\0${key}`, { shard, key });
  }

  /** Returns the keys that stayed unsettled for a whole gossip round. Call it once a round. */
  takeUnsettled(): readonly InShard[] {
    const { lately, before } = this.#unsettled;
    this.#unsettled = { lately: new Map(), before: lately };
    return [...before.values()];
  }
}

const isOfStamp = (row: Row | 'damaged' | undefined, stamp: Stamp): row is Row =>
  typeof row === 'object' && !row.isDoubtful && compareStamps(row.stamp, stamp) === 0;
